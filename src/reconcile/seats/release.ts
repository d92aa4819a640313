import type { Leaving } from '../../protocol/record/seat.ts';
import type { Want } from '../decision.ts';
import { holdsEvidence, objectionToDestroying } from '../destruction.ts';
import { consequencesOf } from '../losses.ts';
import type { Membership } from '../members/membership.ts';
import { isNameTaskOver } from '../members/name-tasks.ts';
import { relaunchWaitMs } from '../members/timeouts.ts';
import { block, type Draft, type DraftSeat, evidenceOf, kill, type Pass, wakeWithin } from '../pass.ts';
import { closeAsLastCopy } from '../recovery/old-disks.ts';
import { hasLeftThisEpoch, possibleSourcesOf } from '../recovery/old-sources.ts';
import { keepOutvoted } from '../recovery/outvoted-volumes.ts';
import { removeSeat, setAside } from '../seats.ts';
import { withCurrentSupervisor } from '../versions/older-supervisors.ts';

/**
 * Kills the tasks on seats that are queued for release, and releases each seat once Mesos offers its resources. A seat
 * whose data must be kept gives up everything but its volume when a slot is waiting for room.
 */
export function releaseLeavingSeats(pass: Pass, membership: Membership | null): void {
  const { agentsGone } = pass.seen.mesos;
  for (const leaving of pass.record.leaving)
    if (agentsGone.has(leaving.seat.agentId) || hasNothingReserved(pass, leaving))
      removeSeat(pass, leaving.seat);
  for (const leaving of pass.record.leaving) release(pass, membership, leaving);
  const sources = possibleSourcesOf(pass);
  for (const { seat, state } of pass.record.oldDisks) {
    if (state !== 'unread' && !sources.includes(seat.id)) makeRoom(pass, seat);
  }
}

function release(pass: Pass, membership: Membership | null, { seat, reason }: Draft<Leaving>): void {
  const refusal = objectionToDestroying(pass, membership, { kind: 'volume', seat });
  const mayBeNeeded = refusal?.code === 'volume-may-be-needed' || refusal?.code === 'surplus-kept';
  if (refusal !== null && holdsEvidence(seat)) {
    keepOutvoted(pass, seat);
    return;
  }
  const isOld = refusal?.code === 'old-data-kept' || refusal?.code === 'old-disk-kept';
  if (isOld || (mayBeNeeded && closeAsLastCopy(pass, seat))) {
    setAside(pass, seat, null);
    return;
  }
  const evidence = evidenceOf(pass, seat.task);
  const offered = pass.seen.mesos.offered.get(seat.id);
  // Killing a task destroys its sandbox.
  if (evidence?.kind === 'alive' && (refusal === null || seat.storage === 'persistent'))
    endTask(pass, seat, reason);
  else if (refusal !== null) {
    block(
      pass,
      refusal.code,
      seat.slot,
      `the volume ${seat.volumeId} on ${seat.hostname} is kept ${refusal.why}`,
    );
    makeRoom(pass, seat);
  } else if (offered !== undefined && isNameTaskOver(pass, seat)) {
    // A newly launched task has no status yet, but uses part of the reservation. Releasing the seat now would leave
    // that part reserved.
    if (evidence !== undefined || offered.complete)
      pass.wants.push({ kind: 'release', seat: seat.id, reason });
  }
}

function makeRoom(pass: Pass, seat: DraftSeat): void {
  const waiting = pass.wants.find((want) => want.kind === 'seat');
  if (waiting === undefined || seat.storage === 'sandbox') return;
  const reason = `${waiting.slot} is waiting for room; the volume is kept`;
  if (evidenceOf(pass, seat.task)?.kind === 'alive') endTask(pass, seat, reason);
  else if (seat.taskEnd !== null)
    pass.wants.push({ kind: 'vacate', seat: seat.id, ...takeOverOf(pass, seat, waiting), reason });
}

/** An agent may have no disk space for a second volume. A seat that left for another reason than its host is not used. */
function takeOverOf(
  pass: Pass,
  seat: DraftSeat,
  { slot, run }: Want & { kind: 'seat' },
): Pick<Want & { kind: 'vacate' }, 'takeOver'> {
  const isOldDisk = pass.record.oldDisks.some((disk) => disk.seat === seat);
  const wasAway =
    seat.lost === null || seat.lost.cause === 'unreachable' || consequencesOf(seat)?.shunsAgent === true;
  if (!isOldDisk || !wasAway || hasLeftThisEpoch(pass, seat) || relaunchWaitMs(pass, seat, true) > 0)
    return {};
  // Older supervisors refuse a volume that another slot has used.
  const current = withCurrentSupervisor(pass, { ...seat, pinned: run });
  return 'objection' in current ? {} : { takeOver: { slot, run: { ...run, artifact: current.artifact } } };
}

function endTask(pass: Pass, seat: DraftSeat, reason: string): void {
  wakeWithin(pass, 1000);
  kill(pass, seat, reason);
}

/** Whether the seat uses sandbox storage and its tasks have terminated, so that there is nothing left to release. */
function hasNothingReserved(pass: Pass, { seat, sinceMs }: Leaving): boolean {
  if (seat.storage !== 'sandbox') return false;
  // Keep a failed seat in the record for another pass, so that placement sees the failure and avoids the agent.
  if (consequencesOf(seat)?.shunsAgent === true && sinceMs === pass.seen.wallMs) return false;
  return evidenceOf(pass, seat.task)?.kind === 'over' && isNameTaskOver(pass, seat);
}

/** Lets an uninstall go on without releasing the seat. */
export function skipSeat(pass: Pass, seat: DraftSeat, why: string): void {
  pass.record.uninstall?.skipped.push(`${seat.id} on ${seat.hostname} (${seat.agentId}): ${why}`);
  removeSeat(pass, seat);
}
