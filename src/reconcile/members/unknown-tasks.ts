import { isNameTaskId } from '../../protocol/identifiers.ts';
import { seatsOf as allSeatsOf } from '../../protocol/record/cluster-record.ts';
import { block, evidenceOf, type Pass, seatsOf, slotsOf, wakeWithin } from '../pass.ts';
import { isEveryVoterHealthy } from '../quorum.ts';
import type { Membership } from './membership.ts';
import { isServing, memberOf } from './membership.ts';

/**
 * Removes this framework's tasks and reservations if they are missing from the cluster record. This happens only if the
 * record includes every member that etcd lists. Otherwise, an outdated record could cause live members to be removed.
 */
export function removeUnknown(pass: Pass, membership: Membership | null): void {
  const current = isRecordCurrent(pass, membership);
  const { strays } = pass.seen.mesos;
  const idle = strays.filter(({ slot }) => current && isReplaced(pass, membership, slot));
  const reason = 'the reservation is not in the cluster record';
  for (const { seat } of idle) pass.wants.push({ kind: 'release', seat, reason });
  for (const { seat, slot } of current ? strays.filter((stray) => !idle.includes(stray)) : []) {
    const message =
      `reservation ${seat} is not in the cluster record ` +
      `and will be released once ${slot} has a healthy voter`;
    block(pass, 'volume-may-be-needed', slot, message);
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
    const { killGraceMs: graceMs } = pass.spec;
    const reason = 'the task is not in the cluster record';
    pass.actions.push({ kind: 'kill', task, agentId, graceMs, reason });
    wakeWithin(pass, 1000);
  }
}

export function unknownMembers(pass: Pass): readonly UnknownTask[] {
  return unknownTasks(pass).filter(({ task }) => !isNameTaskId(task));
}

/** Returns this framework's running tasks that are missing from the cluster record. */
export function unknownTasks(pass: Pass): readonly UnknownTask[] {
  const known = new Set(
    allSeatsOf(pass.record).flatMap(({ task, nameTask }) =>
      nameTask === null ? [task] : [task, nameTask.task],
    ),
  );
  return [...pass.seen.mesos.tasks.keys()].flatMap((task) => {
    const evidence = evidenceOf(pass, task);
    return evidence?.kind === 'alive' && !known.has(task) ? [{ task, agentId: evidence.agentId }] : [];
  });
}

interface UnknownTask {
  readonly task: string;
  readonly agentId: string | null;
}

/**
 * Whether it is safe to destroy a volume that the cluster record does not list (invariant S8). The volume's slot must
 * have a healthy voter on another volume. If a scale-down removed that slot, all remaining voters must be healthy
 * instead.
 */
function isReplaced(pass: Pass, membership: Membership | null, slot: string): boolean {
  if (membership === null) return pass.record.epoch.phase !== 'formed';
  const isWanted = slotsOf(pass.record.size).includes(slot);
  if (!isWanted) return isEveryVoterHealthy(membership.set);
  return seatsOf(pass, slot).some((seat) => isServing(membership, seat));
}

/** Whether every member in etcd's member list has a seat in the cluster record. */
function isRecordCurrent(pass: Pass, membership: Membership | null): boolean {
  // Before the cluster has formed, an unknown volume may hold an existing cluster's data that must be preserved.
  if (pass.record.epoch.phase !== 'formed') return false;
  if (membership === null) return false;
  return membership.members.every((member) =>
    pass.record.seats.some((seat) => memberOf(membership, seat)?.id === member.id),
  );
}
