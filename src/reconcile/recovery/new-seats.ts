import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import { abandonSeat, consequencesOf } from '../losses.ts';
import { type DraftSeat, type Pass, seatsOf, slotsOf } from '../pass.ts';
import { liveStatus, type MemberFate } from './fates.ts';

/* Chooses the seats for the members of the new epoch. */

/** Abandons the old seats that cannot take part, so that their slots get new seats. Their data is kept. */
export function replaceUnusableSeats(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): void {
  for (const { seat, status, fate, evidence: message } of fates) {
    if (seat.lost !== null || !recovery.members.some((member) => member.seat === seat.id && member.missing))
      continue;
    if (status === null) {
      const isOffered = pass.seen.mesos.offered.get(seat.id)?.volume === true;
      if (fate !== 'silent' && !isOffered) abandonSeat(seat, { cause: 'unreachable', message });
    } else if (!hasUsableVolume(status)) {
      abandonSeat(seat, { cause: status.dataProblem === 'data-foreign' ? 'foreign-data' : 'data', message });
    }
  }
}

/** Returns at most one seat for each slot that is ready to receive the recovered data. */
export function candidatesOf(pass: Pass): readonly DraftSeat[] {
  const isReady = (seat: DraftSeat): boolean => {
    const status = seat.taskEnd === null ? liveStatus(pass, seat) : null;
    return status !== null && hasUsableVolume(status) && (status.portsTaken ?? []).length === 0;
  };
  // A member that was about to be moved can found the new epoch and move afterwards.
  const isMoving = (seat: DraftSeat): boolean =>
    consequencesOf(seat)?.mayServe === true && seat.lost?.cause !== 'surplus';
  return slotsOf(pass.record.size).flatMap((slot) => {
    const ready = seatsOf(pass, slot).filter(isReady);
    return ready.find(({ lost }) => lost === null) ?? ready.find(isMoving) ?? [];
  });
}

function hasUsableVolume({ dataProblem }: MemberStatus): boolean {
  return dataProblem === null || dataProblem === 'data-missing' || dataProblem === 'data-rolled-back';
}
