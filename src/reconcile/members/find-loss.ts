import { excerpt } from '../../base/printable-text.ts';
import { isBeforeLastRelease } from '../../protocol/last-release.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { TaskEnd } from '../../protocol/record/seat.ts';
import type { Loss } from '../losses.ts';
import { type DraftSeat, evidenceOf, freshStatus, type Pass, viewOf } from '../pass.ts';
import { hasUnstartedDraft, showsEarlierEpoch } from './drafts.ts';
import { whyHostFails } from './failing-launches.ts';
import { whyUnrestartable } from './lost-files.ts';
import { hasTimedOut } from './timeouts.ts';

/**
 * A seat is lost if its agent or volume is gone, its data is unusable, or it has been unavailable for too long.
 * @param mayAbandon if `false`, the seat is reported as lost only if its agent or volume is permanently gone.
 * @returns the cause of the loss, or `null` if the seat is not lost.
 */
export function findLoss(pass: Pass, seat: DraftSeat, mayAbandon: boolean): Loss | null {
  const proven = provenLoss(pass, seat);
  if (proven !== null || !mayAbandon) return proven;
  return dataLoss(pass, seat) ?? lossByTimeout(pass, seat);
}

function provenLoss(pass: Pass, seat: DraftSeat): Loss | null {
  if (pass.seen.mesos.agentsGone.has(seat.agentId)) {
    return { cause: 'agent-gone', message: `agent ${seat.hostname} (${seat.agentId}) is permanently gone` };
  }
  if (seat.storage === 'sandbox' && seat.taskEnd?.standing === 'ended' && seat.data?.started === true) {
    return {
      cause: 'volume-gone',
      message: `the task on ${seat.hostname} terminated, and its sandbox data was lost: ${seat.taskEnd.message}`,
    };
  }
  const offered = pass.seen.mesos.offered.get(seat.id);
  if (seat.taskEnd !== null && offered !== undefined && !offered.volume) {
    return {
      cause: 'volume-gone',
      message: `the member’s volume is missing from the reserved resources that ${seat.hostname} offers`,
    };
  }
  return null;
}

function dataLoss(pass: Pass, seat: DraftSeat): Loss | null {
  const status = freshStatus(pass, seat);
  if (status === null || seat.data === null) return null;
  // Problems with the data of an earlier epoch do not matter if the volume is about to get new data.
  if (hasUnstartedDraft(pass, status) || (!seat.data.started && showsEarlierEpoch(seat, status))) return null;
  const problem = status.dataProblem;
  // Only a supported release is trusted to tell damage from a file that it does not know.
  if (problem === 'corrupt' && isBeforeLastRelease(status.build)) return null;
  if (problem !== null) {
    const cause = problem === 'data-foreign' ? 'foreign-data' : 'data';
    const message = status.problem ?? `volume problem: ${problem}`;
    // If the rolled-back data was detected while etcd was running, the end of etcd's log is definitely missing.
    const isTruncated = problem === 'data-rolled-back' && status.phase === 'running';
    if (!isTruncated) return { cause, message };
    return { cause, message: `its log lacks what its member had reported: ${message}`, proof: 'cut' };
  }
  const unrestartable = whyUnrestartable(status);
  if (unrestartable !== null) return { cause: 'data', message: unrestartable };
  if (status.phase === 'removed') {
    return {
      cause: 'data',
      message: 'etcd says that this member was removed from its cluster',
      proof: 'removed',
    };
  }
  // An empty volume on which etcd once ran has lost its data. It must not be reinitialized (invariant S5).
  if (isVolumeBlank(pass, seat)) {
    return { cause: 'data', message: 'the volume is empty although etcd has run on it before' };
  }
  return null;
}

export function isVolumeBlank(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  return seat.data?.started === true && status?.phase === 'idle' && status.identity === null;
}

/** Declares a seat lost when `--unreachable-timeout`, `--volume-timeout` or `--launch-timeout` expires. */
function lossByTimeout(pass: Pass, seat: DraftSeat): Loss | null {
  const { spec, record } = pass;
  const seconds = Math.round(seat.absentMs / 1000);
  const hasData = seat.data?.started === true;
  const failure = whyHostFails(pass, seat);
  if (failure !== null) return { cause: hasData ? 'task-gone' : 'never-launched', message: failure };
  if (!hasData) {
    // The seat has no data to lose, so replace it early if its supervisor does not start.
    const timeoutMs = seat.taskEnd === null ? spec.launchTimeoutMs : offerTimeoutMs(seat.taskEnd);
    const silentMs = seat.taskEnd === null ? silenceMs(pass, seat) : seat.absentMs;
    if (silentMs < timeoutMs) return null;
    if (seat.taskEnd?.standing === 'never-ran') {
      const message = `Mesos did not launch the task on ${seat.hostname}: ${excerpt(seat.taskEnd.message)}`;
      return { cause: 'never-launched', message };
    }
    return {
      cause: 'never-launched',
      message: `the supervisor on ${seat.hostname} did not start within ${Math.round(silentMs / 1000)} s`,
    };
  }
  if (record.epoch.phase !== 'formed' && seat.taskEnd === null) return null;
  if (evidenceOf(pass, seat.task)?.kind === 'alive' || !hasTimedOut(pass, seat)) return null;
  if (seat.taskEnd?.standing === 'ended' || seat.taskEnd?.standing === 'never-ran') {
    return {
      cause: 'task-gone',
      message: `the task terminated, and Mesos has not offered its volume for ${seconds} s`,
    };
  }
  return {
    cause: 'unreachable',
    message: `${seat.hostname} has been unreachable from the master for ${seconds} s`,
  };
}

/**
 * Returns how long to wait for Mesos to offer a seat without data after the seat's task has terminated. The timeout is
 * shorter if the task never ran, because the reservation may not exist. If the seat is offered after the timeout, the
 * scheduler releases it.
 */
function offerTimeoutMs({ standing }: TaskEnd): number {
  return standing === 'ended' ? 10_000 : 3_000;
}

function silenceMs(pass: Pass, seat: DraftSeat): number {
  const view = viewOf(pass, seat);
  if (view !== undefined && view.failingMs === 0 && view.status !== null) return 0;
  return Math.max(view?.failingMs ?? 0, seat.absentMs);
}

/** Whether a joined member's volume looks as it did before the first start. Nothing starts such a member. */
export function isRolledBackToEmpty({ record }: Pass, seat: DraftSeat, { phase }: MemberStatus): boolean {
  const { epoch, intent } = record;
  const isFounder = epoch.members.some((member) => member.seat === seat.id);
  return phase === 'prepared' && epoch.phase === 'formed' && !isFounder && intent?.add?.seat !== seat.id;
}
