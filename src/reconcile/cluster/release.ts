import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Leaving } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../losses.ts';
import type { Membership } from '../members/membership.ts';
import { isNameTaskOver } from '../members/name-tasks.ts';
import { block, evidenceOf, type Pass, wakeWithin } from '../pass.ts';
import { mayDestroyVolume } from './scaling.ts';

/** Kills the tasks on seats that are queued for release. Releases each seat once Mesos offers its resources. */
export function releaseLeavingSeats(pass: Pass, membership: Membership | null): void {
  const { agentsGone, offered } = pass.seen.mesos;
  pass.record.leaving = pass.record.leaving.filter(
    (leaving) => !agentsGone.has(leaving.seat.agentId) && !hasNothingReserved(pass, leaving),
  );
  for (const { seat, reason } of pass.record.leaving) {
    const evidence = evidenceOf(pass, seat.task);
    if (evidence?.kind === 'alive') {
      wakeWithin(pass, 1000);
      const { killGraceMs: graceMs } = pass.spec;
      pass.actions.push({ kind: 'kill', task: seat.task, agentId: seat.agentId, graceMs, reason });
    } else if (consequencesOf(seat)?.keepsVolume === true && !isUninstalling(pass.record)) {
      const message =
        `the volume ${seat.volumeId} on ${seat.hostname} is kept ` +
        `because it holds unexpected data: ${seat.lost?.message ?? reason}`;
      block(pass, 'foreign-volume', seat.slot, message);
    } else if (!mayDestroyVolume(membership, seat) && !isUninstalling(pass.record)) {
      const message =
        `volume ${seat.volumeId} on ${seat.hostname} is no longer used (${reason}), ` +
        `but is kept until all members are healthy`;
      block(pass, 'surplus-kept', seat.slot, message);
    } else if (offered.has(seat.id) && isNameTaskOver(pass, seat)) {
      // A newly launched task has no status yet, but uses part of the reservation. Releasing the seat now would leave
      // that part reserved.
      if (evidence === undefined && offered.get(seat.id)?.complete === false) continue;
      pass.wants.push({ kind: 'release', seat: seat.id, reason });
    }
  }
}

/** Whether the seat uses sandbox storage and its tasks have terminated, so that there is nothing left to release. */
function hasNothingReserved(pass: Pass, { seat, sinceMs }: Leaving): boolean {
  if (seat.storage !== 'sandbox') return false;
  // Keep a failed seat in the record for another pass, so that placement sees the failure and avoids the agent.
  if (consequencesOf(seat)?.shunsAgent === true && sinceMs === pass.seen.wallMs) return false;
  return evidenceOf(pass, seat.task)?.kind === 'over' && isNameTaskOver(pass, seat);
}
