import type { CommandInfo } from '../../mesos/wire.ts';
import { hasRoomForProgram } from '../../protocol/options/disk-and-memory.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { exitStatusIn, TASK_EXIT } from '../../protocol/task-exit.ts';
import { isFailedDownload } from '../../reconcile/members/failing-launches.ts';
import type { Artifact, TarballArtifact } from '../config.ts';
import { VOLUME_PATH } from './volume-paths.ts';

/*
 * Builds the shell script that verifies and starts a member's program. The program is unpacked once, onto the member's
 * volume. See `docs/contributing/decisions/0009-the-program-on-the-volume.md`.
 */

/** The task that a relaunch replaces. */
export interface PreviousTask {
  readonly artifact: Artifact;
  readonly end: Seat['taskEnd'];
}

/** The name of the download. tar detects whether it is compressed. */
const TARBALL = 'etcd-mesos.tar';
const IN_SANDBOX = TARBALL_LAYOUT.directory;
const ON_VOLUME = `${VOLUME_PATH}/${TARBALL_LAYOUT.onVolume}`;
/** A volume with less free space is left to etcd. */
const FREE_BYTES_MIN = 512 * 1024 ** 2;

/** Both programs print the same lines, but OpenSSL is four times as fast on some distributions. */
const DEFINE_SUMS = 'sums() { openssl dgst -sha256 -r "$@" 2>/dev/null || sha256sum -b "$@"; }';
/** Links the volume's program into the sandbox. Fails if the volume is mounted with `noexec`. */
const LINK = `[ -x ${ON_VOLUME}/${TARBALL_LAYOUT.etcd} ] && ${ON_VOLUME}/${TARBALL_LAYOUT.node} --version >/dev/null && ln -s ${ON_VOLUME} ${IN_SANDBOX}`;
const UNPACK_IN_SANDBOX = `{ rm -rf ${ON_VOLUME}; tar -xf ${TARBALL}; } || exit ${TASK_EXIT.cannotUnpack}`;
/**
 * Deletes the sandbox's large files when the task terminates, because Mesos keeps old sandboxes for days. The cleanup
 * waits in the background on a pipe, which closes when the task's last process exits.
 */
const CLEAN_UP_AT_THE_END = `mkfifo .task && { (trap '' TERM; read -r end <.task; rm -rf .task ${IN_SANDBOX} ${TARBALL}) & exec 9>.task; }`;

export function tarballCommandOf(
  artifact: TarballArtifact,
  { seat, previous }: { readonly seat: Seat; readonly previous?: PreviousTask | undefined },
  nodeOptions: string,
): Pick<CommandInfo, 'uris' | 'value'> {
  const start = `exec ./${IN_SANDBOX}/${TARBALL_LAYOUT.node} ${nodeOptions} ./${IN_SANDBOX}/${TARBALL_LAYOUT.entry} run-member`;
  const filesSha256 = keepsProgram(seat) ? artifact.filesSha256 : undefined;
  if (filesSha256 !== undefined && seat.data !== null && hasUnpacked(previous, artifact)) {
    const giveUp = `{ echo '${ON_VOLUME} is missing or damaged' >&2; exit ${TASK_EXIT.needsDownload}; }`;
    return { value: [DEFINE_SUMS, `${verifyFiles(filesSha256)} && ${LINK} || ${giveUp}`, start].join('\n') };
  }
  const reject = `{ echo '${TARBALL}: FAILED the checksum test' >&2; rm -f ${TARBALL}; exit ${TASK_EXIT.wrongChecksum}; }`;
  return {
    // The script unpacks the tarball itself, so that it can verify the checksum first.
    uris: [{ value: artifact.uri, extract: false, cache: false, output_file: TARBALL }],
    value: [
      DEFINE_SUMS,
      `[ "$(sums ${TARBALL})" = '${artifact.sha256} *${TARBALL}' ] || ${reject}`,
      CLEAN_UP_AT_THE_END,
      filesSha256 === undefined ? UNPACK_IN_SANDBOX : `${unpackOnVolume(seat)} || ${UNPACK_IN_SANDBOX}`,
      // The subshell keeps the background process from becoming a zombie of the supervisor.
      `(rm -f ${TARBALL} &)`,
      start,
    ].join('\n'),
  };
}

function keepsProgram({ storage, resources, wal, pinned }: Seat): boolean {
  const disks = { diskMb: resources.diskMb, walDiskMb: wal?.diskMb ?? null };
  return storage === 'persistent' && hasRoomForProgram(disks, pinned.etcd.quotaBytes);
}

/** Whether the previous task probably left this tarball's files on the volume. A wrong guess costs one launch. */
function hasUnpacked(previous: PreviousTask | undefined, { sha256 }: TarballArtifact): boolean {
  if (previous?.artifact.kind !== 'uri' || previous.artifact.sha256 !== sha256) return false;
  if (previous.end === null || isFailedDownload(previous.end)) return false;
  const status = exitStatusIn(previous.end.message);
  return [TASK_EXIT.needsDownload, TASK_EXIT.wrongChecksum, TASK_EXIT.cannotUnpack].every(
    (failure) => failure !== status,
  );
}

/** Fails if a file was changed, removed or added. Hidden files are skipped, because Node.js keeps a cache there. */
function verifyFiles(filesSha256: string): string {
  const list = 'set --; for file in * */* */*/*; do [ ! -f "$file" ] || set -- "$@" "$file"; done';
  return `[ "$(cd ./${ON_VOLUME} && { ${list}; sums "$@" </dev/null; } | LC_ALL=C sort | sha256sum)" = '${filesSha256}  -' ]`;
}

function unpackOnVolume({ data }: Seat): string {
  return [
    // If a used volume looks empty, its disk is probably not mounted.
    ...(data === null ? [] : [`[ -f ${VOLUME_PATH}/volume.json ]`]),
    `rm -rf ${ON_VOLUME}`,
    `free=$(stat -f -c '%a * %S' ${VOLUME_PATH}/)`,
    `[ $(($free)) -ge ${FREE_BYTES_MIN} ]`,
    `mkdir ${ON_VOLUME}`,
    `tar -b 2048 -xf ${TARBALL} -C ${ON_VOLUME} --strip-components=1`,
    LINK,
  ].join(' && ');
}
