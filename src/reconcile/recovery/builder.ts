import type { Recovery } from '../../protocol/record/recovery.ts';
import type { Situation } from '../../protocol/recovery/outlook.ts';
import type { DraftSeat, Pass } from '../pass.ts';
import { rulesOf } from '../recovery-kinds.ts';
import { hasBadDisk, withBadDisks } from './bad-disks.ts';
import { hasStalled } from './lifecycle.ts';
import { candidatesOf } from './new-seats.ts';
import { sourceOf } from './old-source-choice.ts';

/* Chooses the member that builds the data file, and gives up on one whose disk is bad. */

/** A supervisor that restarts loses its job, so the first attempts may fail through nobody's fault. */
export const FORGIVEN_ATTEMPTS = 3;

function soundCandidates(pass: Pass, recovery: Recovery): readonly DraftSeat[] {
  return candidatesOf(pass).filter(({ id }) => !hasBadDisk(recovery, id));
}

/**
 * Picks the builder for a source that every member can read. Each attempt picks another, in case the previous one caused
 * the failure. A bad disk gets a turn only if no other is left.
 */
export function chooseBuilder(pass: Pass, recovery: Recovery): Recovery['builder'] {
  const sound = soundCandidates(pass, recovery);
  const candidates = sound.length > 0 ? sound : candidatesOf(pass);
  const seat = candidates[(recovery.attempt - 1) % candidates.length];
  return seat === undefined ? null : { seat: seat.id, fromDisk: false };
}

export function hasBetterBuilder(pass: Pass, recovery: Recovery, seat: DraftSeat): boolean {
  return hasBadDisk(recovery, seat.id) && soundCandidates(pass, recovery).length > 0;
}

/** Whether the seat's disk has altered a finished file, and several attempts have not got past that. */
export function keepsAltering(recovery: Recovery, seat: string): boolean {
  return (
    hasBadDisk(recovery, seat) && recovery.failedSeats.includes(seat) && recovery.attempt >= FORGIVEN_ATTEMPTS
  );
}

/**
 * Tells the operator if only a bad disk can build the data file. The recovery keeps trying meanwhile, so it goes on by
 * itself once a disk is repaired.
 */
export function explainBadBuilder(pass: Pass, situation: Situation): Situation {
  const { recovery } = pass.record;
  // Any other kind of recovery is cancelled instead.
  if (recovery === null || situation.state !== 'recovering' || rulesOf(recovery).onStall !== 'wait')
    return situation;
  // Between two attempts, the record names no builder.
  const builder = recovery.builder ?? sourceOf(pass, recovery)?.builder ?? chooseBuilder(pass, recovery);
  if (builder === null || !hasBadDisk(recovery, builder.seat)) return situation;

  const hasFailedOften = recovery.attempt >= FORGIVEN_ATTEMPTS || hasStalled(pass, recovery);
  const keepsFailing = recovery.step === 'build' && hasFailedOften;
  if (!keepsFailing && !keepsAltering(recovery, builder.seat)) return situation;

  if (builder.fromDisk || builder.earlierEpoch !== undefined) {
    const message = 'the member with the best data cannot build the data file';
    return { state: 'asking', message: withBadDisks(message, recovery) };
  }
  if (soundCandidates(pass, recovery).length > 0) return situation;
  const message =
    'no member can build the data file. The recovery goes on once one of their disks is repaired';
  return { state: 'stuck', message: withBadDisks(message, recovery) };
}
