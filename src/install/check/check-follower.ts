import type { Archive } from '../../backup/log/archive.ts';
import { withDeadline } from '../../base/deadline.ts';
import { type Message, option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { knownArchiveOf, openFollowedArchive } from '../../follower/followed-archive.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import type { ResolvedFollowOptions } from '../../protocol/options/follower-rules.ts';
import { findForgotten } from '../../protocol/options/forgotten-locations.ts';
import { isCopyKeyUnchosen, UNCHOSEN_COPY_KEY } from '../../protocol/options/unchosen.ts';
import type { PlacePrefix } from '../../protocol/stores/place-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { assertMayCreateKeyFiles } from '../../runtime/archive/new-archive-key.ts';
import { assertApart } from '../../runtime/archive/scheduler-archive.ts';
import { openerOf, placeOf } from '../../runtime/archive/scheduler-places.ts';
import { openFollowerSecurity } from '../../runtime/follower/follower-server.ts';
import { readFollowerState, usedLocationsIn } from '../../runtime/follower/follower-state.ts';
import { admitArchive } from '../../runtime/follower/new-archive.ts';
import { probeEtcd } from '../../runtime/http/etcd-probe.ts';
import { openExternalEtcd } from '../../runtime/http/external-etcd.ts';
import { plainArchiveWarnings } from '../../runtime/open-defaults.ts';
import { admitDoubts } from '../../runtime/option-doubts.ts';
import {
  type CheckLine,
  checkOf,
  type Judged,
  judged,
  linesAbout,
  type SetupCheck,
  TOPIC_MS_MAX,
} from './check-line.ts';
import { SILENT } from './check-master.ts';
import { judgeOmission, judgeWritable } from './check-storage.ts';

/**
 * Opens what a follower with these options would open. It takes no lock and no port, so it works beside a follower that
 * runs. Throws an `OptionsError` like a follower. Any other problem is a line.
 */
export async function checkFollower(
  { options, warnings, doubts }: ResolvedFollowOptions,
  clock: Clock,
): Promise<SetupCheck> {
  const remarks = [...warnings, ...admitDoubts(doubts)];
  const never = new AbortController().signal;
  const about = (
    topic: CheckLine['topic'],
    subject: Message,
    observe: (signal: AbortSignal) => Promise<readonly Judged[]>,
  ): Promise<readonly CheckLine[]> =>
    linesAbout(topic, subject, withDeadline(clock, TOPIC_MS_MAX, never, observe));

  return await checkOf([
    about('options', 'the files of the API', () => checkOptions(options, remarks, clock)),
    about('etcd', option('--endpoints'), (signal) => checkEtcd(options, clock, signal)),
    about('state', option('--state-dir'), () => checkState(options)),
    about('archive', option('--archive'), (signal) => checkArchive(options, clock, signal)),
    about('copy', option('--archive-copy'), (signal) => checkCopy(options, clock, signal)),
  ]);
}

async function checkOptions(
  options: FollowOptions,
  remarks: readonly string[],
  clock: Clock,
): Promise<readonly Judged[]> {
  const security = await openFollowerSecurity(options, { clock, log: SILENT });
  const findings = [...plainArchiveWarnings(options), ...security.warnings()];
  await security.close();

  const warnings = [...remarks, ...findings.map(({ message }) => message)];
  return [judged('passed', 'this release accepts them'), ...warnings.map((text) => judged('warning', text))];
}

async function checkEtcd(
  options: FollowOptions,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Judged[]> {
  const etcd = await openExternalEtcd(options, clock, SILENT);
  const found = await probeEtcd(etcd, clock, signal).finally(() => etcd.close());
  if (found.kind === 'away')
    return [judged('failed', found.reason, sentences`Check ${option('--endpoints')}, and that etcd runs.`)];

  const urls = found.members.map(({ url }) => url).join(', ');
  return [judged('passed', `the cluster ${found.clusterId} has a quorum, and can be read at ${urls}`)];
}

async function checkArchive(
  options: FollowOptions,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Judged[]> {
  const location = placeOf(options.archive, options);
  const archive = await readLocation('archive', location, options, clock, signal);

  return [await judgeWritable(location, describeContent(location, archive), signal)];
}

async function checkCopy(
  options: FollowOptions,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Judged[]> {
  if (options.archiveCopy === null) {
    // A state that cannot be read has its own line.
    const state = await readFollowerState(options.stateDir).catch(() => null);
    return judgeOmission('archiveCopy', findForgotten(options, usedLocationsIn(state, options)));
  }

  const location = placeOf(options.archiveCopy, options, 'archiveCopy');
  const copy = await readLocation('archiveCopy', location, options, clock, signal);

  const ofFirst = placeOf(options.archive, options);
  // The first location's failure has its own line.
  const first = await readLocation('archive', ofFirst, options, clock, signal).catch(() => copy);

  const holds = describeContent(location, copy);
  if (copy === null && isCopyKeyUnchosen(options))
    return [judged('warning', `${holds}, and ${UNCHOSEN_COPY_KEY.message}`, UNCHOSEN_COPY_KEY.hint)];
  if (copy === null || copy.id === first?.id) return [await judgeWritable(location, holds, signal)];

  const advice =
    'Name another location. If the first is lost, see docs/any-etcd.md#if-only-the-second-location-is-left.';
  return [judged('failed', `${holds}, which is not that of the first location`, advice)];
}

function describeContent(location: ArchiveLocation, archive: Archive | null): string {
  return `${location.archive} holds ${archive === null ? 'no archive yet' : `the archive ${archive.id}`}`;
}

async function checkState({ stateDir }: FollowOptions): Promise<readonly Judged[]> {
  const state = await readFollowerState(stateDir);
  return [judged('passed', `${stateDir} holds ${state === null ? 'no' : 'a'} follower’s state`)];
}

/** Returns `null` if the location is empty, and may get a new archive. */
async function readLocation(
  of: PlacePrefix,
  location: ArchiveLocation,
  options: FollowOptions,
  clock: Clock,
  signal: AbortSignal,
): Promise<Archive | null> {
  assertApart(options);
  const newKeyFiles = await admitArchive(options, clock);
  await assertMayCreateKeyFiles(newKeyFiles, options, clock);
  if (newKeyFiles.length > 0) return null;

  // A state that cannot be read has its own line.
  const state = await readFollowerState(options.stateDir).catch(() => null);
  const wanted = { location: location.archive, givenUp: options.archiveGivenUp };
  // The second location may be empty, also if it used to be the first.
  const known = of === 'archive' ? knownArchiveOf(state?.archive ?? null, wanted) : null;

  const opener = await openerOf(location, of, clock);
  return await openFollowedArchive(await opener.openToRead(signal), known, signal);
}
