import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { waitsForRoom } from '../cluster/waiting-moves.ts';
import { abandonSeat } from '../losses.ts';
import type { Draft, DraftSeat, Pass } from '../pass.ts';
import { differenceOf } from './update-target.ts';

/* A step of a rollout restarts a member where it is, or moves it. Only a move needs room (rule H13). */

const MOVE_REASON = 'the member cannot be updated in place on ';

type Step = NonNullable<Draft<Rollout>['step']>;

export function newStep(record: ClusterRecord, { slot, id }: Seat): Step {
  const step: Step = { slot, seat: id, waitedMs: 0 };
  noteAlarms(record, step);
  return step;
}

export function isPinnedBehind(seat: Seat, { target, scope }: Rollout): boolean {
  const { artifact, options } = differenceOf(seat, target);
  return options || (artifact && scope === 'all');
}

/** Whether the member lacks more than what its agent has no room for. */
export function lacksWhatFits(seat: Seat, rollout: Rollout): boolean {
  const { share } = differenceOf(seat, rollout.target);
  return isPinnedBehind(seat, rollout) || (share && !rollout.noRoom.includes(seat.id));
}

/** Never true with sandbox storage, where a restart destroys the data. */
export function gainsByRestart(seat: Seat, rollout: Rollout): boolean {
  return seat.storage === 'persistent' && lacksWhatFits(seat, rollout);
}

export function moveForUpdate(seat: DraftSeat): void {
  abandonSeat(seat, { cause: 'moved', message: MOVE_REASON + seat.hostname });
}

/** An operator's `pod replace` has the same cause, and a rollout must not take that back. */
export function isMovedByUpdate({ lost }: Seat): boolean {
  return lost?.cause === 'moved' && lost.message.startsWith(MOVE_REASON);
}

/** Finds a member that has failed or has maintenance ahead. It needs an agent more urgently than an update does. */
export function nextToLeave({ record, seen }: Pass): Seat | undefined {
  const mustLeave = (seat: Seat): boolean =>
    seen.mesos.maintenance.has(seat.agentId) || (seat.lost !== null && !isMovedByUpdate(seat));
  return record.seats.find((seat) => record.epoch.voters?.includes(seat.id) === true && mustLeave(seat));
}

/** A move that has just begun gets a few seconds to find room, before it counts as waiting for that. */
export function delayNextStep({ record: { rollout } }: Pass): void {
  if (rollout !== null) rollout.steadyMs = 0;
}

/** Returns the rollout's step, unless it is a move that waits for room. Such a step disturbs nothing. */
export function activeStepOf(record: ClusterRecord): Rollout['step'] {
  const step = record.rollout?.step ?? null;
  const seat = record.seats.find(({ id }) => id === step?.seat);
  return seat !== undefined && isMovedByUpdate(seat) && waitsForRoom(record, seat) ? null : step;
}

/** Fails the rollout at an alarm that was raised after its step had changed something. */
export function stopAtAlarm({ record, seen }: Pass, rollout: Draft<Rollout>): void {
  const { step, target } = rollout;
  if (step === null) return;

  const raised = alarmsIn(record).filter((alarm) => step.alarms?.includes(alarm) !== true);
  noteAlarms(record, step);

  const isPending = record.disruption?.kind === 'update' && !record.disruption.begun;
  if (isPending || activeStepOf(record) === null) return;

  // A full database needs the rest of a rollout that raises the quota.
  const raisesQuota = record.seats.some(({ pinned }) => pinned.etcd.quotaBytes < target.etcd.quotaBytes);
  const alarm = raised.find((name) => name !== 'NOSPACE' || !raisesQuota);
  if (alarm === undefined) return;

  const message = `etcd raised the alarm ${alarm} during the update of this member`;
  rollout.failed ??= { slot: step.slot, message, atMs: seen.wallMs };
}

/** The record remembers an alarm also while no member answers. */
function alarmsIn({ space }: ClusterRecord): NonNullable<Step['alarms']> {
  const alarms: Step['alarms'] = [];
  if (space?.relief != null) alarms.push('NOSPACE');
  if (space?.doubt !== undefined && space.doubt.alarms.length > 0) alarms.push('CORRUPT');
  return alarms;
}

function noteAlarms(record: ClusterRecord, step: Step): void {
  const alarms = alarmsIn(record);
  if (alarms.length > 0) step.alarms = alarms;
  else delete step.alarms;
}
