import { quote } from '../../base/shell-quote.ts';
import type { CommandInfo } from '../../mesos/wire.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { TASK_EXIT } from '../../protocol/task-exit.ts';
import { volumeCopyOf } from '../../reconcile/versions/volume-copy.ts';
import type { Artifact, ImageArtifact, TarballArtifact, VolumeCopy } from '../config.ts';
import { VOLUME_PATH } from './volume-paths.ts';

/*
 * Builds the shell script that verifies and starts a member's program. The program is unpacked once, onto the member's
 * volume. See `docs/contributing/decisions/0009-the-program-on-the-volume.md`.
 */

/** The file name of the downloaded tarball. `tar` detects whether the file is compressed. */
const TARBALL = 'etcd-mesos.tar';
/** The file name of a second tarball, from which only etcd is used. See {@link MixedArtifact}. */
const ETCD_TARBALL = 'etcd.tar';
const IN_SANDBOX = TARBALL_LAYOUT.directory;
const ON_VOLUME = `${VOLUME_PATH}/${TARBALL_LAYOUT.onVolume}`;
/** If a volume has its own disk and less free space than this, the tarball is unpacked into the sandbox instead. */
const FREE_BYTES_MIN = 512 * 1024 ** 2;
const HAS_FREE_SPACE = `free=$(stat -f -c '%a * %S' ${VOLUME_PATH}/) && [ $(($free)) -ge ${FREE_BYTES_MIN} ]`;
const SHARES_DISK = `[ "$(stat -c %d .)" = "$(stat -c %d ${VOLUME_PATH}/)" ]`;

/**
 * Prefers OpenSSL, which is four times as fast as sha256sum on some distributions. The two tools give identical output.
 */
const DEFINE_SUMS = 'sums() { openssl dgst -sha256 -r "$@" 2>/dev/null || sha256sum -b "$@"; }';
/** `test -x` is always false under the seccomp profile of DC/OS, which refuses `faccessat2`. */
const IS_ETCD_EXECUTABLE = `[ $((0$(stat -c %a ${ON_VOLUME}/${TARBALL_LAYOUT.etcd}) & 0100)) -ne 0 ]`;
/** Without these options, root's tar changes the mode of directories with `fchmodat2`, which that profile also refuses. */
const UNPACK = 'tar --no-same-owner --no-same-permissions';
/** Creates a link in the sandbox to the program on the volume. Fails if the volume is mounted with `noexec`. */
const LINK = `${IS_ETCD_EXECUTABLE} && ${ON_VOLUME}/${TARBALL_LAYOUT.node} --version >/dev/null && ln -s ${ON_VOLUME} ${IN_SANDBOX}`;
const UNPACK_IN_SANDBOX = `{ rm -rf ${ON_VOLUME}; ${UNPACK} -xf ${TARBALL}; } || exit ${TASK_EXIT.cannotUnpack}`;
/**
 * Deletes the sandbox's large files when the task terminates, because Mesos keeps old sandboxes for days. The cleanup
 * waits in the background on a pipe, which closes when the task's last process exits.
 */
const cleanUpAtTheEnd = (...downloads: readonly string[]): string =>
  `mkfifo .task && { (trap '' TERM; read -r end <.task; rm -rf .task ${IN_SANDBOX} ${downloads.join(' ')}) & exec 9>.task; }`;

/** A supervisor and an etcd that come from different artifacts. See `ArtifactPin.supervisor`. */
export interface MixedArtifact {
  readonly kind: 'mixed';
  readonly supervisor: Exclude<Artifact, ImageArtifact>;
  readonly etcd: Exclude<Artifact, ImageArtifact>;
}

export type Script = Pick<CommandInfo, 'uris'> & { readonly value: string };

export function tarballCommandOf(
  artifact: TarballArtifact | VolumeCopy,
  seat: Seat,
  nodeOptions: string,
): Script {
  const start = startSupervisor(artifact, nodeOptions);
  if (artifact.kind === 'volume') {
    const giveUp = `{ echo 'no usable program in ${ON_VOLUME}; the next task downloads it' >&2; exit ${TASK_EXIT.needsDownload}; }`;
    return { value: [DEFINE_SUMS, `${verifyFiles(artifact)} && ${LINK} || ${giveUp}`, start].join('\n') };
  }
  return {
    uris: [download(artifact, TARBALL)],
    value: [
      DEFINE_SUMS,
      verifyDownload(artifact, TARBALL),
      cleanUpAtTheEnd(TARBALL),
      volumeCopyOf(seat, seat.pinned) === null
        ? UNPACK_IN_SANDBOX
        : `${unpackOnVolume(seat)} || ${UNPACK_IN_SANDBOX}`,
      // Start `rm` from a subshell. Otherwise it would become a child of the supervisor, which would never reap it.
      `(rm -f ${TARBALL} &)`,
      start,
    ].join('\n'),
  };
}

/**
 * Unpacks a mixed artifact into the sandbox. The volume is not used, because the files there must all come from the
 * same tarball.
 */
export function mixedCommandOf({ supervisor, etcd }: MixedArtifact, nodeOptions: string): Script {
  // The etcd binary from the second tarball overwrites the one from the first tarball.
  const tarballs = [
    ...(supervisor.kind === 'uri' ? [{ tarball: supervisor, name: TARBALL, path: IN_SANDBOX }] : []),
    ...(etcd.kind === 'uri'
      ? [{ tarball: etcd, name: ETCD_TARBALL, path: `${IN_SANDBOX}/${TARBALL_LAYOUT.etcd}` }]
      : []),
  ];
  return {
    uris: tarballs.map(({ tarball, name }) => download(tarball, name)),
    value: [
      DEFINE_SUMS,
      cleanUpAtTheEnd(TARBALL, ETCD_TARBALL),
      ...tarballs.flatMap(({ tarball, name, path }) => [
        verifyDownload(tarball, name),
        `${UNPACK} -xf ${name} ${path} && rm ${name} || exit ${TASK_EXIT.cannotUnpack}`,
      ]),
      startSupervisor(supervisor, nodeOptions),
    ].join('\n'),
  };
}

/** Starts Node.js through the seccomp shim, unless the artifact comes from a release that has none. */
export function startSupervisor(
  artifact: MixedArtifact['supervisor'] | VolumeCopy,
  nodeOptions: string,
): string {
  const { node, entry, shim } = programsOf(artifact);
  return [
    `set -- ${node} ${nodeOptions} ${entry} run-member`,
    `shim=${shim}`,
    'if [ -f "$shim" ]; then exec "$shim" "$1" "$@"; else exec "$@"; fi',
  ].join('\n');
}

/** Returns each path as one word for the shell. */
function programsOf(
  artifact: MixedArtifact['supervisor'] | VolumeCopy,
): Readonly<Record<'node' | 'entry' | 'shim', string>> {
  if (artifact.kind === 'checkout') {
    const shim = `${quote(artifact.entry.replace(/[^/]*$/, 'seccomp-shim-'))}$(uname -m)`;
    return { node: quote(artifact.node), entry: quote(artifact.entry), shim };
  }
  const { node, entry, shim } = TARBALL_LAYOUT;
  return {
    node: `./${IN_SANDBOX}/${node}`,
    entry: `./${IN_SANDBOX}/${entry}`,
    shim: `./${IN_SANDBOX}/${shim}`,
  };
}

function download({ uri }: TarballArtifact, name: string): NonNullable<CommandInfo['uris']>[number] {
  // The script unpacks the tarball itself, so that it can verify the checksum first.
  return { value: uri, extract: false, cache: false, output_file: name };
}

function verifyDownload({ sha256 }: TarballArtifact, name: string): string {
  const reject = `{ echo '${name}: checksum mismatch' >&2; rm -f ${name}; exit ${TASK_EXIT.wrongChecksum}; }`;
  return `[ "$(sums ${name})" = '${sha256} *${name}' ] || ${reject}`;
}

/** Fails if a file was changed, removed or added. Hidden files are skipped, because Node.js keeps a cache there. */
function verifyFiles({ filesSha256 }: VolumeCopy): string {
  const list = 'set --; for file in * */* */*/*; do [ ! -f "$file" ] || set -- "$@" "$file"; done';
  return `[ "$(cd ./${ON_VOLUME} && { ${list}; sums "$@" </dev/null; } | LC_ALL=C sort | sha256sum)" = '${filesSha256}  -' ]`;
}

function unpackOnVolume({ data }: Seat): string {
  return [
    // If a previously used volume now looks empty, its disk is probably not mounted. Do not write to it.
    ...(data === null ? [] : [`[ -f ${VOLUME_PATH}/volume.json ]`]),
    `rm -rf ${ON_VOLUME}`,
    `{ ${SHARES_DISK} || { ${HAS_FREE_SPACE}; }; }`,
    `mkdir ${ON_VOLUME}`,
    // -b makes tar copy 1 MiB at a time instead of 10 KiB.
    `${UNPACK} -b 2048 -xf ${TARBALL} -C ${ON_VOLUME} --strip-components=1`,
    LINK,
  ].join(' && ');
}
