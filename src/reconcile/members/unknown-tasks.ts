import { isNameTaskId } from '../../protocol/identifiers.ts';
import { seatsOf as allSeatsOf, type ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { OLD_DISKS_MAX } from '../../protocol/record/recovery.ts';
import { unknownOldData } from '../../protocol/record/seat.ts';
import { objectionToDestroying } from '../destruction.ts';
import type { Observation } from '../observation.ts';
import { block, kill, type Pass, wakeWithin } from '../pass.ts';
import { isEveryVoterHealthy } from '../quorum.ts';
import { setAside } from '../seats.ts';
import type { Membership } from './membership.ts';
import { seatOfMember } from './membership.ts';

/**
 * Removes this framework's tasks and reservations if they are missing from the cluster record. This happens only if the
 * record includes every member that etcd lists. Otherwise, an outdated record could cause live members to be removed.
 */
export function removeUnknown(pass: Pass, membership: Membership | null): void {
  const current = isRecordCurrent(pass, membership);
  const { strays } = pass.seen.mesos;
  for (const stray of current ? strays : []) {
    const { seat, slot, unread } = stray;
    if (unread !== undefined && pass.record.oldDisks.length < OLD_DISKS_MAX) {
      setAside(pass, { ...unread, oldData: unknownOldData() }, null);
      continue;
    }
    const refusal = objectionToDestroying(pass, membership, { kind: 'stray', stray });
    const reason = 'the reservation is not in the cluster record';
    if (refusal === null) pass.wants.push({ kind: 'release', seat, reason });
    else
      block(
        pass,
        refusal.code,
        slot,
        `reservation ${seat} is not in the cluster record, and is kept ${refusal.why}`,
      );
  }
  if (!current && strays.length > 0) {
    const names = strays.map(({ seat }) => seat).join(', ');
    const message =
      `the cluster record may be out of date ` +
      `because it lacks some of this framework's reservations: ${names}`;
    block(pass, 'unknown-reservations', null, message);
  }
  // Kill unknown member tasks only if the cluster record is up to date and every voter is healthy.
  const isFullyHealthy = current && membership !== null && isEveryVoterHealthy(membership.set);
  for (const { task, agentId } of unknownTasks(pass)) {
    // Killing a name task cannot harm a member, so the cluster does not need to be fully healthy.
    const mayKill = isNameTaskId(task) ? current : isFullyHealthy;
    if (!mayKill || agentId === null) {
      block(pass, 'unknown-tasks', null, `task ${task} is running but is not in the cluster record`);
      continue;
    }
    kill(pass, { task, agentId }, 'the task is not in the cluster record');
    wakeWithin(pass, 1000);
  }
}

/** Returns this framework's running or unreachable tasks that are missing from the cluster record. */
export function unknownTasks(
  { record, seen }: RecordAndSeen,
  kind: 'alive' | 'unreachable' = 'alive',
): readonly UnknownTask[] {
  const known = new Set(
    allSeatsOf(record).flatMap(({ task, nameTask }) => (nameTask === null ? [task] : [task, nameTask.task])),
  );
  return [...seen.mesos.tasks].flatMap(([task, evidence]) =>
    evidence.kind === kind && !known.has(task) ? [{ task, agentId: evidence.agentId }] : [],
  );
}

/** Leaves out the name tasks, which leave the record in every repair before they are killed, and the tasks of gone agents. */
export function unknownMemberTasks(
  state: RecordAndSeen,
  kind: 'alive' | 'unreachable' = 'alive',
): readonly UnknownTask[] {
  const { agentsGone } = state.seen.mesos;
  return unknownTasks(state, kind).filter(
    ({ task, agentId }) => !isNameTaskId(task) && !agentsGone.has(agentId ?? ''),
  );
}

interface RecordAndSeen {
  readonly record: ClusterRecord;
  readonly seen: Observation;
}

export interface UnknownTask {
  readonly task: string;
  readonly agentId: string | null;
}

/** Whether every member in etcd's member list has a seat in the cluster record. */
export function isRecordCurrent(pass: Pass, membership: Membership | null): boolean {
  // Before the cluster has formed, an unknown volume may hold an existing cluster's data that must be preserved.
  if (pass.record.epoch.phase !== 'formed') return false;
  if (membership === null) return false;
  return membership.members.every((member) => seatOfMember(pass, membership, member.id) !== undefined);
}
