import { assert } from '../../base/assert.ts';
import { countOf } from '../../base/quantities.ts';
import { clientUrlOf, peerUrlOf } from '../../protocol/launch.ts';
import type { OldSurvey, Rehearsal } from '../../protocol/record/move.ts';
import { setupDigestOf } from '../../protocol/record/move-setup.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type DataFile, TRIAL_SERVES } from '../../protocol/recovery/jobs.ts';
import { ETCD_TIMEOUT_MS } from '../../protocol/serving.ts';
import type { Facts, Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { type StepOutcome, stalled } from '../recovery-kinds.ts';
import { liveStatus } from './fates.ts';
import { runJob } from './jobs.ts';
import { jobIdOf, tookMsOf } from './lifecycle.ts';
import { coversUser, hazardsOf, hazardsOfAlarm, hazardsOfUsers, requestBytesMaxOf } from './move-hazards.ts';
import { latestAnswer } from './old-etcd.ts';
import { remarksOn } from './old-votes.ts';
import type { MovingProxy } from './requests.ts';
import { cancelled, recovering } from './situation.ts';

/* The last step of a rehearsal, in which the new cluster runs on trial, and how long its result holds (rule M8). */

/** What a cut-over takes beyond its rehearsal: the hold, the quiet and the fence. */
const FIXED_MS = 2_100;
const PROXIES_MS_MAX = 20_000;

export function runTrial(pass: Pass, recovery: Recovery): StepOutcome {
  const { move } = pass.record;
  const { file } = recovery;
  assert(move?.survey !== undefined && file !== null, 'a trial follows the survey and the build');
  const objection = objectionToData(pass, recovery, file);
  if (objection !== null) return cancelled(objection);
  const pending = awaitMembers(pass, recovery, file) ?? awaitProxies(pass, recovery);
  if (pending !== null) return pending;
  move.rehearsal = resultOf(pass, { recovery, file, survey: move.survey });
  pass.record.recovery = null;
  return recovering('the rehearsal has ended');
}

/** Holds for a rehearsal and a cut-over alike. */
export function objectionToData({ record, spec }: Pass, { founders }: Recovery, file: DataFile): Objection {
  if (file.origin === undefined) return 'the members’ supervisor is too old for a move';
  if (founders.length < record.size) return `only ${founders.length} of ${record.size} members have the data`;
  if (file.authentication && record.tls === undefined && spec.hasPassword !== true)
    return 'the data has authentication, so the new cluster needs TLS or --etcd-password-file';
  return null;
}

function awaitMembers(pass: Pass, recovery: Recovery, { sha256, sizeBytes }: DataFile): StepOutcome | null {
  const { seats } = pass.record;
  const members = seats.map((seat) => ({ name: seat.slot, peerUrl: peerUrlOf(seat) }));
  const job = { kind: 'trial', sha256, sizeBytes, token: recovery.token, members } as const;
  const outcomes = seats.map((seat) => runJob(pass, seat, jobIdOf(recovery, 'start'), job));
  const [problem] = outcomes.flatMap((outcome) => ('problem' in outcome ? outcome.problem : []));
  const serving = seats.filter(
    (seat) => liveStatus(pass, seat)?.recovery?.job?.progress?.step === TRIAL_SERVES,
  );
  if (problem === undefined && serving.length === seats.length) return null;
  recovery.waitedMs = 0;
  if (problem !== undefined) return stalled(problem);
  return recovering(`${serving.length} of ${seats.length} members have a quorum`);
}

function awaitProxies({ seen, record }: Pass, recovery: Recovery): StepOutcome | null {
  const { proxies } = seen.recovery;
  const unread = unreadOf(proxies, recovery.id);
  // A proxy that has just got its certificate reads before it has checked the members again. A cut-over needs both.
  const late = proxies.filter((proxy) => unread.includes(proxy) || proxy.obstacle === 'no-new-member');
  if (late.length === 0) return null;

  recovery.waitedMs += seen.elapsedMs;
  if (recovery.waitedMs < PROXIES_MS_MAX)
    return recovering(`${countOf(late.length, 'proxy has', 'proxies have')} not reached the members yet`);
  // The preview names an obstacle that lasts.
  if (unread[0] === undefined) return null;

  const ports = record.seats.map((seat) => new URL(clientUrlOf(seat)).host).join(', ');
  return cancelled(
    `the proxy on ${unread[0].address} cannot read from all new members, or cannot look up its rights. Its log has the error. A firewall may close the client ports ${ports}`,
  );
}

function unreadOf(proxies: readonly MovingProxy[], id: string): readonly MovingProxy[] {
  return proxies.filter(({ details }) => details?.read?.id !== id);
}

function weakerUsersOf(proxies: readonly MovingProxy[], id: string): readonly (string | null)[] {
  return proxies.flatMap(({ details }) =>
    details?.read?.id === id && !details.read.keepsRights ? [details.read.user] : [],
  );
}

interface Trial {
  readonly recovery: Recovery;
  readonly file: DataFile;
  readonly survey: OldSurvey;
}

function resultOf(pass: Pass, trial: Trial): Rehearsal {
  const { record, seen, spec } = pass;
  const { recovery, file, survey } = trial;
  const { sizeBytes, origin } = file;
  const old = latestAnswer(pass)?.state;
  const surveyMs = recovery.times.find(({ step }) => step === 'compare')?.tookMs ?? 0;
  // In a cut-over the old members hash while the new ones build.
  const pauseMs = FIXED_MS + Math.max(survey.tookMs, tookMsOf(pass, recovery) - surveyMs - recovery.waitedMs);
  return {
    id: recovery.id,
    atMs: seen.wallMs,
    pauseMs: Math.round(pauseMs),
    sizeBytes,
    leases: origin?.leases ?? [],
    hasElections: survey.hasElections,
    largestKey: origin?.largestKey,
    found: {
      setup: setupDigestOf(record),
      authRevision: file.authentication ? (origin?.authRevision ?? null) : null,
      hasRun: true,
      isCompacted: origin?.compactRevision !== '0',
      largestBytes: origin?.largestBytes,
      requestBytesMax: requestBytesMaxOf(spec.etcd),
      quotaBytes: spec.etcd.quotaBytes,
      hazards: [
        ...hazardsOf({ ...survey, ...origin, sizeBytes }, spec.etcd),
        ...hazardsOfUsers(weakerUsersOf(seen.recovery.proxies, recovery.id)),
        ...hazardsOfAlarm(old ? [old.version] : [], file.authentication),
      ],
      warnings: [...remarksOn(survey)],
      untested: untestedOf(trial, record.seats),
    },
  };
}

export function untestedOf({ survey }: Pick<Trial, 'survey'>, seats: readonly Seat[]): string[] {
  const untested = [
    'the old members’ flags, such as --max-request-bytes, --max-txn-ops and --auto-compaction-retention. Compare them with --etcd-flags and our options',
  ];
  if (survey.v2 === 'none')
    untested.push('hidden keys of the v2 API, whose names begin with _. They are not moved');
  if (seats.some(({ wal }) => wal !== null))
    untested.push('the volumes of --wal-disk, because a rehearsal keeps the log on the data volume');
  return untested;
}

/** Says why a rehearsal no longer allows a fence. */
export function objectionToRehearsal(
  { record, seen }: Pick<Facts, 'record' | 'seen'>,
  { id, found }: Rehearsal,
): Objection {
  if (found === undefined) return 'the rehearsal of an earlier release has not run the new cluster';
  if (found.setup !== setupDigestOf(record))
    return 'the members or the options have changed since the rehearsal';
  const [unread] = found.hasRun ? unreadOf(seen.recovery.proxies, id) : [];
  if (unread !== undefined) return `the proxy on ${unread.address} has not taken part in the rehearsal`;
  // A proxy that was silent when the rehearsal ended reports its read only afterwards.
  return weakerUsersOf(seen.recovery.proxies, id).every((user) => coversUser(found.hazards, user))
    ? null
    : 'a proxy has reported since the rehearsal that its clients would lose rights';
}

/** The waiting calls are those of this moment, because they come and go. */
export function expectedPauseMs({ pauseMs }: Rehearsal, proxies: readonly MovingProxy[]): number {
  return pauseMs + (proxies.some(({ details }) => (details?.waitingCalls ?? 0) > 0) ? ETCD_TIMEOUT_MS : 0);
}
