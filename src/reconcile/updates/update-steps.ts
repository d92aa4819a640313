import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { objectionToMove } from '../cluster/maintenance.ts';
import { activeStepOf, isBeingReplaced, isMovedByUpdate } from '../cluster/waiting-moves.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import type { Membership } from '../members/membership.ts';
import type { Draft, Pass } from '../pass.ts';
import { isEveryVoterHealthy, type Objection } from '../quorum.ts';
import { differenceOf } from './update-target.ts';

/* A step of a rollout restarts a member where it is, or moves it. Only a move needs room (rule H13). */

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

/** Finds a member that has failed or has maintenance ahead. It needs an agent more urgently than an update does. */
export function nextToLeave({ record, seen }: Pass): Seat | undefined {
  const mustLeave = (seat: Seat): boolean =>
    seen.mesos.maintenance.has(seat.agentId) || (seat.lost !== null && !isMovedByUpdate(seat));
  return record.seats.find((seat) => record.epoch.voters?.includes(seat.id) === true && mustLeave(seat));
}

/** Returns why the rollout must stop, if an alarm was raised after its step had changed something. */
export function failureByAlarm({ record }: Pass, step: Step, { target }: Rollout): string | null {
  const raised = alarmsIn(record).filter((alarm) => step.alarms?.includes(alarm) !== true);
  noteAlarms(record, step);

  const isPending = record.disruption?.kind === 'update' && !record.disruption.begun;
  if (isPending || activeStepOf(record) === null) return null;

  // A full database needs the rest of a rollout that raises the quota.
  const raisesQuota = record.seats.some(({ pinned }) => pinned.etcd.quotaBytes < target.etcd.quotaBytes);
  const alarm = raised.find((name) => name !== 'NOSPACE' || !raisesQuota);
  return alarm === undefined ? null : `etcd raised the alarm ${alarm} during the update of this member`;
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

export function obstacleToMove(pass: Pass, membership: Membership | null): Objection {
  const obstacle = authenticationObstacle(pass) ?? (membership && objectionToMove(pass, membership));
  const leaving = nextToLeave(pass);
  return (
    obstacle ?? (leaving === undefined ? null : `${leaving.slot} has to leave ${leaving.hostname} first`)
  );
}

/** Whether all members are healthy, and no change is in progress. A move or a scale-up may be waiting for room. */
export function isClusterHealthy(pass: Pass, membership: Membership | null): boolean {
  const { intent, disruption, seats, size } = pass.record;
  if (membership === null || intent !== null || disruption !== null) return false;
  const { voters } = membership.set;
  const kept = seats.filter(({ lost }) => lost === null);
  return (
    !seats.some(({ slot }) => isBeingReplaced(pass.record, slot)) &&
    kept.every(({ taskEnd, paused }) => taskEnd === null && paused === null) &&
    voters.size >= Math.min(size, new Set(seats.map(({ slot }) => slot)).size) &&
    membership.members.length === voters.size &&
    isEveryVoterHealthy(membership.set)
  );
}
