import { formatAge } from '../../base/duration.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Fate } from '../../protocol/recovery/outlook.ts';
import { consequencesOf } from '../losses.ts';
import { hasUnstartedDraft, showsEarlierEpoch } from '../members/drafts.ts';
import { isDisabled, isFailing, whyRenumbered } from '../members/failing-launches.ts';
import { hasRejectedData } from '../members/rejected-data.ts';
import { isLaunching } from '../members/timeouts.ts';
import type { MemberView } from '../observation.ts';
import { type DraftSeat, evidenceOf, freshStatus, type Pass, seatsOf, slotsOf, viewOf } from '../pass.ts';

/*
 * Determines the state ("fate") of each member while the cluster has no quorum. Three separate questions matter: does
 * Mesos report the member as stopped, has it really stopped, and can its disk still return?
 */

export interface MemberFate extends Verdict {
  readonly seat: DraftSeat;
  /** `null` if the supervisor does not respond. */
  readonly status: MemberStatus | null;
  /** Whether the supervisor responds and has data of the current epoch. */
  readonly hasDisk: boolean;
  /** Whether Mesos offers the disk at another address, where it can be read once the member is known to have stopped. */
  readonly isElsewhere: boolean;
}

interface Verdict {
  readonly fate: Fate;
  readonly evidence: string;
  /** Set if the member was given up only because its disk has been missing for too long. */
  readonly isPresumed?: true;
}

/** Returns the fate of every seat on which etcd has run in the current epoch. */
export function fatesOf(pass: Pass): readonly MemberFate[] {
  return pass.record.seats
    .filter(({ data }) => data?.started === true)
    .map((seat) => {
      const status = liveStatus(pass, seat);
      const hasDisk = status !== null && hasCurrentData(pass, status);
      const verdict = status === null ? fateWithoutStatus(pass, seat) : fateByStatus(pass, seat, status);
      return { seat, status, hasDisk, isElsewhere: newHostOf(pass, seat) !== null, ...verdict };
    });
}

/** Whether etcd has run on the volume in the current epoch. */
export function hasCurrentData({ record }: Pass, { identity }: MemberStatus): boolean {
  return identity?.started === true && identity.token === record.epoch.token;
}

/** Like `freshStatus`, but ignores the last status of a task that has just exited. */
export function liveStatus(pass: Pass, seat: DraftSeat): MemberStatus | null {
  return seat.taskEnd?.standing === 'ended' ? null : freshStatus(pass, seat);
}

function fateByStatus(pass: Pass, seat: DraftSeat, status: MemberStatus): Verdict {
  const { phase, dataProblem, identity } = status;
  if (hasUnstartedDraft(pass, status)) return { fate: 'present', evidence: 'etcd is about to start' };
  if (phase === 'removed') return { fate: 'broken', evidence: 'the member was removed from the cluster' };
  const renumbered = whyRenumbered(seat);
  if (renumbered !== null) return { fate: 'broken', evidence: renumbered };
  const { volumeTimeoutMs, recovery } = pass.spec;
  const problem = status.problem ?? `etcd cannot run (${phase})`;
  const damaged: Verdict = { fate: 'present', evidence: `its data is damaged: ${problem}` };
  const isDiskAway = identity === null || dataProblem === 'volume-missing';
  // Rely on `absentMs`, which keeps counting while a crash-looping etcd is briefly `running` after each start.
  if (isFailing(status) && seat.taskEnd === null && seat.absentMs >= volumeTimeoutMs)
    return { fate: 'broken', evidence: problem, ...(isDiskAway && { isPresumed: true }) };
  if (phase === 'running') {
    if (hasRejectedData(status)) return damaged;
    if (isStuck(pass, seat))
      return { fate: 'present', evidence: 'etcd names a leader but completes no read; its disk may hang' };
    const isLeaderless = status.probe?.leaderId === null;
    return { fate: 'present', evidence: `etcd is running${isLeaderless ? ' without a leader' : ''}` };
  }
  if (seat.lost !== null && isDataGone(seat)) return { fate: 'broken', evidence: seat.lost.message };
  const isLogGone = dataProblem === 'data-missing' && seat.wal === null;
  if (identity !== null && (isLogGone || dataProblem === 'data-rolled-back')) {
    return { fate: 'broken', evidence: problem };
  }
  if (identity === null || dataProblem !== null || showsEarlierEpoch(seat, status)) {
    // The right disk may not have been mounted yet. The wait begins when the host is back, however long it was away.
    const backMs = keepsFailing(seat) ? Infinity : Math.abs(pass.seen.wallMs - seat.launchedAtMs);
    const waitedMs = Math.min(pass.record.outage?.waitedMs ?? 0, backMs);
    const isAwaited = waitedMs < Math.min(volumeTimeoutMs, recovery.reseedTimeoutMs);
    const evidence = status.problem ?? 'the member’s data is not on its volume';
    return isAwaited ? { fate: 'ended', evidence } : { fate: 'broken', evidence, isPresumed: true };
  }
  if (seat.paused !== null) return { fate: 'present', evidence: `paused by ${seat.paused.by}` };
  if (hasRejectedData(status)) return damaged;
  return { fate: 'present', evidence: isDisabled(status) ? problem : 'etcd is stopped' };
}

function fateWithoutStatus(pass: Pass, seat: DraftSeat): Verdict {
  const { taskEnd, lost, absentMs } = seat;
  const newHost = newHostOf(pass, seat);
  if (newHost !== null) {
    const offer = `Mesos offers its volume at the new address ${newHost}`;
    return hasStopped(pass, seat)
      ? { fate: 'ended', evidence: offer }
      : { fate: 'unreachable', evidence: `${offer}, but the member may still be running at ${seat.host}` };
  }
  const voucher = voucherOf(pass, seat);
  if (voucher !== null) return { fate: 'gone', evidence: voucher };
  if (hasEnded(pass, seat)) {
    if (lost !== null && isDataGone(seat)) return { fate: 'gone', evidence: lost.message };
    const evidence = `the task has terminated, and Mesos has not offered its volume for ${formatAge(absentMs)}`;
    if (absentMs >= pass.spec.volumeTimeoutMs) return { fate: 'gone', evidence, isPresumed: true };
    if (keepsFailing(seat) && (pass.record.outage?.waitedMs ?? 0) >= pass.spec.volumeTimeoutMs) {
      return { fate: 'gone', evidence: `every launch fails: ${taskEnd?.message}`, isPresumed: true };
    }
    return { fate: 'ended', evidence: 'the task has terminated, and its volume may return' };
  }
  const { outage } = pass.record;
  const stop = outage?.stopped?.[seat.id];
  if (outage === null || stop?.kind !== 'off') {
    const report = absenceReportOf(pass, seat);
    const power = describePower(pass, seat);
    return report === null
      ? { fate: 'silent', evidence: `the supervisor is not responding${describeWait(pass, seat)}${power}` }
      : { fate: 'unreachable', evidence: `${report}, but the member may still be running${power}` };
  }
  // The host may only be rebooting.
  const offMs = Math.min(outage.waitedMs, pass.seen.wallMs - stop.atMs);
  return {
    fate: offMs < pass.spec.recovery.reseedTimeoutMs ? 'ended' : 'gone',
    evidence: 'the power check has confirmed that the host is off',
  };
}

/**
 * Returns `null` while the member's host is known to be up. Mesos can be slow to say otherwise: a new master is silent
 * about a missing agent for ten minutes, and a master may limit how many agents it gives up per hour.
 */
function absenceReportOf(pass: Pass, seat: DraftSeat): string | null {
  const { seen } = pass;
  const reported = evidenceOf(pass, seat.task);
  const state = reported?.kind === 'unreachable' ? reported.state : seat.taskEnd?.state;
  if (state !== undefined) return `Mesos reports ${state}`;
  if (seen.mesos.unanswered.has(seat.task) && wasAsked(viewOf(pass, seat)))
    return 'Mesos has no news of the task';
  return waitLeftMsOf(pass, seat) === 0
    ? 'Mesos has not lost the task yet, and the member is out of reach'
    : null;
}

/**
 * Returns what is left of `--reseed-timeout` for a member that is out of reach, or `null` if that wait does not apply. Only
 * the time counts in which this scheduler ran and asked (rule E8), so no clock on the wall tells when it ends.
 */
function waitLeftMsOf(pass: Pass, seat: DraftSeat): number | null {
  const address = pass.seen.recovery.addresses.get(seat.id);
  if ((address !== 'unknown' && address !== 'listens') || isLaunching(pass, seat)) return null;

  const silentMs = Math.min(viewOf(pass, seat)?.failingMs ?? 0, pass.record.outage?.waitedMs ?? 0);
  return Math.max(0, pass.spec.recovery.reseedTimeoutMs - silentMs);
}

function describeWait(pass: Pass, seat: DraftSeat): string {
  const leftMs = waitLeftMsOf(pass, seat);
  if (leftMs === null) return '';
  return `, and counts as unreachable once this scheduler has watched that for ${formatAge(Math.ceil(leftMs / 1000) * 1000)} more`;
}

function describePower({ seen }: Pass, { id }: DraftSeat): string {
  const power = seen.recovery.power.get(id);
  if (power === undefined) return '';
  return `; the power check ${power.problem === undefined ? `says ${power.answer}` : `failed: ${power.problem}`}`;
}

/** Whether etcd names a leader without making progress. One whose disk hangs keeps naming its last leader. */
export function isStuck(pass: Pass, seat: DraftSeat): boolean {
  const view = viewOf(pass, seat);
  return view?.serving?.isStuck === true && view.status?.probe?.leaderId != null;
}

/** Whether this scheduler has tried to reach the supervisor yet. */
export function wasAsked(view: MemberView | undefined): boolean {
  return view !== undefined && (view.status !== null || view.failingMs > 0);
}

/** Whether the current master has reported the task as alive. What an earlier master said does not count. */
export function isReportedAlive(pass: Pass, { task }: DraftSeat): boolean {
  return evidenceOf(pass, task)?.kind === 'alive' && !pass.seen.mesos.unanswered.has(task);
}

/** Whether the task is known to have ended, or somebody has vouched that its host is off. */
export function hasStopped(pass: Pass, seat: DraftSeat): boolean {
  return voucherOf(pass, seat) !== null || hasEnded(pass, seat);
}

const FAILED_LAUNCHES_MAX = 4;

export function keepsFailing({ quickEnds }: DraftSeat): boolean {
  return quickEnds >= FAILED_LAUNCHES_MAX;
}

/** Whether Mesos is offering the seat, so that its supervisor will be relaunched in a moment. */
export function isAboutToReturn(pass: Pass, seat: DraftSeat): boolean {
  if (newHostOf(pass, seat) !== null) return true;
  return pass.seen.mesos.offered.get(seat.id)?.complete === true && !keepsFailing(seat) && !isDataGone(seat);
}

/** Returns the other address at which a silent member's volume is offered in an outage, or `null` if there is none. */
export function newHostOf(pass: Pass, seat: DraftSeat): string | null {
  const host = pass.seen.mesos.offered.get(seat.id)?.elsewhere;
  if (host === undefined || pass.record.outage === null || seat.data?.started !== true) return null;
  if (liveStatus(pass, seat) !== null || isReportedAlive(pass, seat)) return null;
  const isReplaced = seatsOf(pass, seat.slot).some((other) => other !== seat && other.data?.started === true);
  return !isDataGone(seat) || (seat.lost?.cause === 'agent-gone' && !isReplaced) ? host : null;
}

function isDataGone(seat: DraftSeat): boolean {
  return consequencesOf(seat)?.mayStartAgain === false;
}

/** Describes who has vouched that the seat's host is off, or returns `null` if nobody has. */
function voucherOf({ seen, record }: Pass, seat: DraftSeat): string | null {
  const isMarked =
    seen.mesos.markedGone.has(seat.agentId) ||
    (seat.lost !== null && seat.taskEnd?.state === 'TASK_GONE_BY_OPERATOR');
  if (isMarked) return 'the agent was marked gone in Mesos';
  const vouched = record.outage?.vouched.find(({ task }) => task === seat.task);
  return vouched === undefined ? null : `${vouched.by} has confirmed that the host is off`;
}

/**
 * Whether the member has certainly stopped. This is so if its executor saw it exit, or if its host is back in Mesos and
 * the member's ports are closed. Closed ports alone prove nothing, because a firewall can refuse connections too.
 */
function hasEnded({ seen }: Pass, { id, taskEnd, lost }: DraftSeat): boolean {
  if (taskEnd?.standing === 'ended') return true;
  const isHostBack =
    lost?.cause === 'agent-gone' ||
    lost?.cause === 'volume-gone' ||
    taskEnd?.standing === 'never-ran' ||
    taskEnd?.source === 'SOURCE_AGENT';
  return isHostBack && seen.recovery.addresses.get(id) === 'closed';
}

/** Whether the member may still be running out of the scheduler's reach. */
export function mayRunUnseen({ fate }: MemberFate): boolean {
  return fate === 'silent' || fate === 'unreachable';
}

export function seatIdsOf(fates: readonly MemberFate[]): readonly string[] {
  return fates.map(({ seat }) => seat.id);
}

/** Nothing is known of these members of an adopted cluster, not even their hosts. */
export function listSlotsNotFound({ record }: Pass, fates: readonly MemberFate[]): readonly string[] {
  if (record.epoch.source.kind !== 'adopted') return [];
  return slotsOf(record).filter((slot) => fates.every(({ seat }) => seat.slot !== slot));
}
