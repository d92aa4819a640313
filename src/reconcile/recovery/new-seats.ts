import { readPin } from '../../protocol/artifact-pin.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import { abandonSeat, consequencesOf } from '../losses.ts';
import { isLaunching } from '../members/timeouts.ts';
import { type DraftSeat, type Pass, seatsOf, slotsOf } from '../pass.ts';
import { retire } from '../seats.ts';
import { isSamePinned } from '../versions/artifacts.ts';
import { isMinorUpgrade } from '../versions/etcd-upgrades.ts';
import { isAboutToReturn, keepsFailing, liveStatus, type MemberFate } from './fates.ts';
import { startNextAttempt } from './lifecycle.ts';

/* Chooses the seats for the members of the new epoch. */

/**
 * Abandons the old seats that cannot take part in the recovery, so that their slots get new seats. Their data is kept.
 */
export function replaceUnusableSeats(pass: Pass, { members }: Recovery, fates: readonly MemberFate[]): void {
  for (const { seat, status, fate, evidence: message } of fates) {
    const isMissing = members.some((member) => member.seat === seat.id && member.missing);
    if (seat.lost !== null) {
      // If no member survived, the recovery needs a new seat. Release this reservation to make room for that seat.
      const isInTheWay = seat.lost.cause === 'volume-gone' && members.every(({ missing }) => missing);
      if (isInTheWay && seat.taskEnd?.standing === 'ended') retire(pass, seat, message);
    } else if (status === null) {
      if (!isMissing || fate === 'silent' || isAboutToReturn(pass, seat)) continue;
      abandonSeat(seat, { cause: keepsFailing(seat) ? 'task-gone' : 'unreachable', message });
    } else if (!hasUsableVolume(status)) {
      abandonSeat(seat, { cause: status.dataProblem === 'data-foreign' ? 'foreign-data' : 'data', message });
    } else if (!hasFreePorts(status)) abandonSeat(seat, { cause: 'task-gone', message });
  }
}

/** Only a recovery that creates the whole cluster can replace its seats. */
export function replaceOutdatedSeats(pass: Pass, recovery: Recovery): void {
  if (recovery.members.length > 0 || !retireOutdatedSeats(pass)) return;
  recovery.rejected = [];
  startNextAttempt(pass, recovery);
}

/**
 * Before the first start, retires the seats that differ from the configured version or etcd options or have less memory,
 * and returns whether there were any. The operator may have changed those because the data needs it, and no update can run
 * yet.
 */
export function retireOutdatedSeats(pass: Pass): boolean {
  const { spec, record } = pass;
  const isBlank = (seat: DraftSeat): boolean => {
    const status = liveStatus(pass, seat);
    return seat.data === null && status?.identity === null && status.dataProblem === null;
  };
  // Replace all seats at once, because a new seat takes its version from the others.
  if (!record.seats.every(isBlank)) return false;
  const outdated = record.seats.filter(
    ({ pinned, resources }) =>
      !isSamePinned(pinned, spec) || resources.memMb < Math.floor(spec.resources.memMb),
  );
  for (const seat of outdated) retire(pass, seat, 'the configuration has changed before the first start');
  return outdated.length > 0;
}

/** Returns the seats that are ready to receive the recovered data, at most one per slot. */
export function candidatesOf(pass: Pass): readonly DraftSeat[] {
  const isReady = (seat: DraftSeat): boolean => {
    const status = seat.taskEnd === null ? liveStatus(pass, seat) : null;
    return status !== null && canHoldMember(status) && mayFound(seat);
  };
  return slotsOf(pass.record).flatMap((slot) => {
    const ready = seatsOf(pass, slot).filter(isReady);
    return ready.find(({ lost }) => lost === null) ?? ready[0] ?? [];
  });
}

/** Whether a slot that is not among `ready` has a seat that may still get ready, or may still find one. */
export function mayAnotherFound(pass: Pass, ready: readonly DraftSeat[]): boolean {
  const candidates = candidatesOf(pass);
  const isOnItsWay = (seat: DraftSeat): boolean =>
    seat.lost === null || candidates.includes(seat) || (mayFound(seat) && isLaunching(pass, seat));
  const mayFindSeat = (slot: string): boolean =>
    pass.spec.recovery.awaitsNewAgents === true || pass.seen.mesos.refused?.has(slot) !== true;
  return slotsOf(pass.record)
    .filter((slot) => ready.every((seat) => seat.slot !== slot))
    .some((slot) => seatsOf(pass, slot).some(isOnItsWay) || mayFindSeat(slot));
}

/** Whether the seat may hold a founder of the new epoch. Only permanently abandoned seats are excluded. */
export function mayFound(seat: DraftSeat): boolean {
  return consequencesOf(seat)?.takenBackOn !== null;
}

/**
 * Whether the seat's etcd is a minor version behind all members of the current epoch, which would not let it join. This
 * happens if only upgraded members survive during an upgrade.
 */
export function isTooOldToJoin({ record }: Pass, seat: DraftSeat): boolean {
  const versionOf = ({ pinned }: DraftSeat): string | null => readPin(pinned.artifact).etcd;
  const members = record.seats.filter(
    ({ data }) => data?.started === true && data.epoch === record.epoch.number,
  );
  return members.length > 0 && members.every((member) => isMinorUpgrade(versionOf(seat), versionOf(member)));
}

export function canHoldMember(status: MemberStatus): boolean {
  return hasUsableVolume(status) && hasFreePorts(status);
}

function hasUsableVolume({ dataProblem }: MemberStatus): boolean {
  return dataProblem === null || dataProblem === 'data-missing' || dataProblem === 'data-rolled-back';
}

function hasFreePorts({ portsTaken = [] }: MemberStatus): boolean {
  return portsTaken.length === 0;
}
