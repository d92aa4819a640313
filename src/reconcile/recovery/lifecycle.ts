import type { Message } from '../../base/message.ts';
import {
  REPORTS_MAX,
  type Recovery,
  type RecoveryReport,
  type RecoveryStep,
} from '../../protocol/record/recovery.ts';
import { tokenOf } from '../cluster/formation.ts';
import { seatlessVotersOf } from '../cluster/voters.ts';
import { isLaunching } from '../members/timeouts.ts';
import type { Pass } from '../pass.ts';
import { rulesOf } from '../recovery-kinds.ts';
import { withBadDisks } from './bad-disks.ts';
import type { MemberFate } from './fates.ts';
import { PROBLEM_LENGTH_MAX } from './jobs.ts';
import { newRecovery } from './new-recovery.ts';
import { rejectsData } from './waiting.ts';

/* Opens, advances and closes `record.recovery`. */

type Request = Pick<Recovery, 'kind' | 'by'> &
  Partial<Pick<Recovery, 'choice' | 'point' | 'maxLossMs' | 'mayDropAuthentication'>>;

export function openRecovery(pass: Pass, fates: readonly MemberFate[], request: Request): Recovery {
  const { record } = pass;
  const { freshId, wallMs } = pass.seen;
  const detectMs = Math.max(0, wallMs - (record.outage?.openedAtMs ?? wallMs));
  // Of two disks with equal logs, the one listed first is the source. One that etcd rejects may have unseen damage too.
  const listed = fates.toSorted((one, other) => Number(rejectsData(one)) - Number(rejectsData(other)));

  record.recovery = {
    ...newRecovery({ ...request, cluster: record.cluster, epoch: nextEpochOf(pass), freshId, wallMs }),
    ...request,
    step: rulesOf(request).steps[0],
    times: request.kind === 'quorum-loss' ? [{ step: 'detect', tookMs: detectMs }] : [],
    members: listed.map(({ seat: { id, slot, hostname }, hasDisk, isElsewhere, fate, evidence }) => ({
      slot,
      seat: id,
      hostname,
      missing: !hasDisk && !isElsewhere && fate !== 'silent',
      evidence: evidence.slice(0, PROBLEM_LENGTH_MAX),
      log: null,
    })),
  };
  return record.recovery;
}

/**
 * Returns the epoch that a recovery will start. With another cluster's data, this is the first epoch, which has not been
 * used yet.
 */
export function nextEpochOf({ record: { epoch } }: Pass): number {
  return epoch.phase === 'formed' ? epoch.number + 1 : epoch.number;
}

export function enterStep({ seen }: Pass, recovery: Recovery, step: RecoveryStep): void {
  recovery.times = timesOf(recovery, seen.wallMs);
  recovery.step = step;
  recovery.stepStartedAtMs = seen.wallMs;
  recovery.stalledMs = 0;
}

/** Returns the time spent in each step, summed over all attempts. The step in progress is included. */
function timesOf({ times, step, stepStartedAtMs }: Recovery, wallMs: number): Recovery['times'] {
  const tookMs = Math.max(0, wallMs - stepStartedAtMs);
  if (times.every((one) => one.step !== step)) return [...times, { step, tookMs }];
  return times.map((one) => (one.step === step ? { step, tookMs: one.tookMs + tookMs } : one));
}

export function tookMsOf({ seen }: Pass, recovery: Recovery): number {
  return timesOf(recovery, seen.wallMs).reduce((sum, { tookMs }) => sum + tookMs, 0);
}

/**
 * Starts a new attempt, which reuses neither the data file nor the drafts. A new cluster token ensures that etcd never
 * starts on an old draft (invariant S5).
 */
export function startNextAttempt(pass: Pass, recovery: Recovery): void {
  recovery.attempt += 1;
  recovery.token = tokenOf(pass.record.cluster, nextEpochOf(pass), recovery.attempt, pass.seen.freshId);
  recovery.builder = null;
  recovery.file = null;
  recovery.founders = [];
  recovery.waitedMs = 0;
  enterStep(pass, recovery, 'build');
}

/** Cancels a recovery. Any members that were stopped for it are then restarted with their unchanged data. */
export function cancelRecovery(pass: Pass, recovery: Recovery, reason: Message): void {
  closeRecovery(pass, recovery, { reason: String(reason), result: null });
  // The scheduler would not notice if such a voter started again, so its confirmation ends with the recovery.
  for (const { id } of seatlessVotersOf(pass)) delete pass.record.outage?.stopped?.[id];
}

/** Replaces the recovery with its report. Call this while the record still has the old epoch. */
export function closeRecovery(
  { record, seen }: Pass,
  recovery: Recovery,
  { reason, result }: Pick<RecoveryReport, 'reason' | 'result'>,
): void {
  const { id, kind, by, openedAtMs, members } = recovery;
  const { number, clusterId } = record.epoch;
  if (record.recoveries.length >= REPORTS_MAX) {
    // Drop a cancelled recovery first. The other reports are needed to examine disks that return.
    const cancelled = record.recoveries.findIndex(({ state }) => state === 'cancelled');
    record.recoveries.splice(Math.max(0, cancelled), 1);
  }
  record.recoveries.push({
    id,
    kind,
    by,
    state: result === null ? 'cancelled' : 'starting',
    openedAtMs,
    decidedAtMs: seen.wallMs,
    reason: withBadDisks(reason, recovery),
    oldEpoch: clusterId === null ? null : { number, clusterId },
    members,
    times: timesOf(recovery, seen.wallMs),
    result,
    lateDisks: [],
  });
  record.recovery = null;
}

/** The lower limit for a step's stall timeout. It is long enough to relaunch a killed supervisor. */
const STALL_MS_MIN = 60_000;

/**
 * Adds the time since the last pass to `stalledMs`, and returns whether the current step has stalled for too long. The
 * launch of a member that the recovery cannot do without does not count, because `--launch-timeout` limits it.
 */
export function countStall(pass: Pass, recovery: Recovery): boolean {
  const { record } = pass;
  const hasSurvivor = recovery.members.some(({ missing }) => !missing);
  const needed = record.seats.filter(({ data }) => data?.started === true || !hasSurvivor);
  if (!needed.some((seat) => isLaunching(pass, seat))) recovery.stalledMs += countedMsOf(pass, recovery);
  return hasStalled(pass, recovery);
}

export function hasStalled({ spec }: Pass, recovery: Recovery): boolean {
  return recovery.stalledMs >= Math.max(STALL_MS_MIN, spec.recovery.prepareTimeoutMs);
}

/** The time since the last pass. Without a master it counts only if the members must not stay stopped. */
export function countedMsOf({ seen }: Pass, recovery: Recovery): number {
  return seen.mesos.subscribed || rulesOf(recovery).onStall === 'cancel' ? seen.elapsedMs : 0;
}

/** A job's ID depends on the attempt, so that the result of an earlier attempt is never used. */
export function jobIdOf({ id, attempt }: Recovery, step: RecoveryStep): string {
  return `${id}/${attempt}/${step}`;
}
