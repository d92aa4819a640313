import { access, constants } from 'node:fs/promises';
import { withDeadline } from '../../base/deadline.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { countOf } from '../../base/quantities.ts';
import { memorySharesOf } from '../../framework/tasks/member-task.ts';
import { type EtcdVersion, judgeVersion, readEtcdVersion, untestedOf } from '../../protocol/etcd-versions.ts';
import { FILE_KEYS } from '../../protocol/options/option-groups.ts';
import { formatSize } from '../../protocol/options/option-kinds.ts';
import { mistakesOf } from '../../protocol/options/option-mistakes.ts';
import { warningsOf } from '../../protocol/options/option-warnings.ts';
import type { OptionKey, SchedulerOptions } from '../../protocol/options/options.ts';
import { diskWarningsOf, observeBackupDisks } from '../../runtime/archive/backup-disks.ts';
import { countLaterDeltas } from '../../runtime/archive/foreign-backups.ts';
import { readManifest } from '../../runtime/artifact/manifest.ts';
import { findEtcdFor } from '../../runtime/artifact/member-artifact.ts';
import { checkGivenCa } from './check-authority.ts';
import { judgeChoices } from './check-choices.ts';
import { checkFiles } from './check-files.ts';
import { checkOf, type Judged, judged, linesAbout, type SetupCheck, TOPIC_MS_MAX } from './check-line.ts';
import { judgeMaster, judgePermissions, readMesos } from './check-master.ts';
import { checkOldCluster } from './check-old-cluster.ts';
import { checkProxies } from './check-proxies.ts';
import { judgeRoom } from './check-room.ts';
import { checkPlace, judgeState, readRecord } from './check-storage.ts';
import { checkUnit } from './check-unit.ts';
import { checkQuota, checkReleases, type Installed, judgeMoves, usersIn } from './check-update.ts';

/** The places wait for the record, and need some of their time for themselves. */
const STATE_MS_MAX = 20_000;

interface Circumstances {
  /** The options whose files the scheduler sees as this machine does. */
  readonly fileKeys?: readonly OptionKey[] | undefined;
  /** Whether a bare service is about to get a directory. */
  readonly isAdoption?: boolean;
  /** The directory that the options come from, if `start` may have installed it on this host. */
  readonly directory?: string | undefined;
}

/**
 * Observes whether a scheduler with these options could run a cluster. It ends within a bounded time, changes nothing on
 * Mesos, and leaves nothing behind. A problem is a line, not a rejection.
 */
export async function checkSetup(
  options: SchedulerOptions,
  clock: Clock,
  signal: AbortSignal,
  { fileKeys = FILE_KEYS, isAdoption = false, directory }: Circumstances = {},
): Promise<SetupCheck> {
  const bounded = <T>(work: (signal: AbortSignal) => Promise<T>, limitMs = TOPIC_MS_MAX): Promise<T> =>
    withDeadline(clock, limitMs, signal, work);
  const mesos = bounded((within) => readMesos(options, clock, within));
  const record = bounded(() => readRecord(options), STATE_MS_MAX);
  const place = (name: 'archive' | 'copy') =>
    bounded((within) => checkPlace(name, options, { mesos, record }, clock, within));
  const unseen = () => [judged('unknown', 'not observed, because the master could not be asked')];
  const state = record.then((stored) => [judgeState(options, stored)]);
  const stateOptions =
    options.zkState === null
      ? option('--state-dir')
      : sentences`${option('--zk-framework-persist')} and ${option('--zk-auth-file')}`;
  const etcd = bounded(() => findMembersEtcd(options));
  const version = etcd.then(
    (found) => found.version,
    () => null,
  );
  const installed = Promise.all([mesos.catch(() => null), record.catch(() => null)]).then(
    ([seen, stored]): Installed => ({ mesos: seen, record: stored }),
  );
  const check = await checkOf([
    linesAbout('options', 'the options', Promise.resolve(judgeOptions(options))),
    linesAbout(
      'options',
      'the options',
      installed.then((found) => judgeChoices(options, found)),
    ),
    linesAbout(
      'options',
      option('--quota-backend-bytes'),
      installed.then((found) => checkQuota(options, found, clock)),
    ),
    linesAbout(
      'options',
      option('--tls-ca-certificate-file'),
      bounded(() => checkGivenCa(options, record, clock)),
    ),
    linesAbout(
      'etcd',
      sentences`${option('--etcd-binary')} or ${option('--artifact-file')}`,
      etcd.then((found) => judgeEtcd(found, options)),
    ),
    linesAbout(
      'options',
      sentences`${option('--move-from')} and its files`,
      bounded(async (within) => checkOldCluster(options, { version: await version, fileKeys }, within)),
    ),
    linesAbout('master', sentences`${option('--master')}, and that the masters run`, mesos.then(judgeMaster)),
    linesAbout(
      'permissions',
      option('--principal'),
      mesos.then(async (seen) => judgePermissions(seen, usersIn(await installed)), unseen),
    ),
    linesAbout('agents', option('--placement'), mesos.then(judgeRoom, unseen)),
    linesAbout('agents', option('--placement'), installed.then(judgeMoves)),
    linesAbout('state', stateOptions, state),
    linesAbout(
      'state',
      'the members',
      installed.then((found) => checkReleases(options, { ...found, isAdoption }, clock)),
    ),
    linesAbout(
      'state',
      'the proxies',
      installed.then((found) => checkProxies(options, { ...found, isAdoption }, clock)),
    ),
    linesAbout('archive', option('--archive'), place('archive')),
    linesAbout('copy', option('--archive-copy'), place('copy')),
    // A location that cannot be read has its own line.
    linesAbout(
      'archive',
      option('--archive'),
      bounded(() => checkDisks(options)).catch(() => []),
    ),
    linesAbout(
      'options',
      option('--initial-snapshot'),
      bounded(() => checkDeltas(options)),
    ),
    linesAbout(
      'options',
      'the files',
      bounded(() => checkFiles(options, fileKeys.filter(hasNoTopic), clock)),
    ),
    linesAbout(
      'options',
      'systemd',
      bounded(async () => (directory === undefined ? [] : checkUnit(options.frameworkName, directory))),
    ),
  ]);
  signal.throwIfAborted();
  return check;
}

/** The other files are opened for their topics, and a pipe can be read only once. */
const hasNoTopic = (key: OptionKey): boolean =>
  /^(api|orderKey|etcdPassword|etcdctl|initialSnapshot)|Command$/.test(key);

async function checkDisks(options: SchedulerOptions): Promise<readonly Judged[]> {
  const advice = 'Check the paths and the mounts. Until then, status does not call the data safe.';
  return diskWarningsOf(await observeBackupDisks(options)).map(({ message }) =>
    judged('warning', message, advice),
  );
}

async function checkDeltas({ initialSnapshot }: SchedulerOptions): Promise<readonly Judged[]> {
  const count = initialSnapshot === null ? 0 : await countLaterDeltas(initialSnapshot);
  if (count === 0) return [];

  const message = `--initial-snapshot lacks the later writes in ${countOf(count, 'delta file')} of Gardener’s beside it`;
  return [
    judged(
      'warning',
      message,
      'To keep them, run `etcdbrctl restore`, and use the member/snap/db that it writes.',
    ),
  ];
}

/** Sizes with which etcd cannot run are refused when the options are read. */
function judgeOptions(options: SchedulerOptions): readonly Judged[] {
  const { memMb, diskMb, quotaBytes } = options;
  const { etcdMb } = memorySharesOf(memMb);
  const sizes = `--disk ${diskMb} and --mem ${memMb} hold a database of ${formatSize(quotaBytes)}`;
  return [
    etcdMb * 1024 ** 2 >= quotaBytes
      ? judged('passed', sizes)
      : judged(
          'warning',
          `${sizes}, but cache at most ${etcdMb}MiB`,
          sentences`Raise ${option('--mem')}, or lower ${option('--quota-backend-bytes')}.`,
        ),
    ...mistakesOf(options).map(({ message, hint }) => judged('failed', message, hint)),
    ...warningsOf(options).map((text) => judged('warning', text)),
  ];
}

interface MembersEtcd {
  readonly name: string;
  readonly version: EtcdVersion | null;
}

async function findMembersEtcd(options: SchedulerOptions): Promise<MembersEtcd> {
  const { artifactEtcdVersion, artifactFile, artifactImage, etcdBinary } = options;
  // An image has the scheduler's etcd, and the scheduler usually runs from that image and not on this machine.
  const local = artifactImage !== null && etcdBinary === null ? null : await findEtcdFor(options);
  if (artifactFile !== null) await access(artifactFile, constants.R_OK);
  const packed = artifactFile === null ? null : (await readManifest(artifactFile)).etcdVersion;
  return {
    name: local?.path ?? 'etcd',
    version: readEtcdVersion(packed ?? local?.version ?? artifactEtcdVersion),
  };
}

function judgeEtcd(
  { name, version }: MembersEtcd,
  { allowDefectiveEtcd }: SchedulerOptions,
): readonly Judged[] {
  if (version === null)
    return [
      judged(
        'unknown',
        'the etcd version in the tarball or image was not read',
        sentences`Set ${option('--artifact-etcd-version')}.`,
      ),
    ];
  const { refusal, warnings } = judgeVersion(version);
  const [objection] = refusal === null ? warnings : [refusal];
  if (objection === undefined) return [judged('passed', `${name} ${version.text} has no known defect`)];
  const more = refusal === null && warnings.length > 1 ? `; and ${warnings.length - 1} more` : '';
  const isAllowed = refusal === null && allowDefectiveEtcd === 'true' && untestedOf(version.text) === null;
  return [
    judged(
      isAllowed ? 'warning' : 'failed',
      objection + more,
      'Use a release without defects: docs/reference/etcd-versions.md.',
    ),
  ];
}
