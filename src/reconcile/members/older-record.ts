import { slotOfTask } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { adoptingEpoch } from '../cluster/adopting.ts';
import { evidenceOf, freshStatus, type Pass } from '../pass.ts';
import { unknownMembers } from './unknown-tasks.ts';

/**
 * Corrects a cluster record that was restored from an old copy. Such a record may be wrong about the running tasks, the
 * generation or whether etcd has started. The record also looks outdated if another scheduler has taken over.
 * Correcting the record is harmless in that case, because this scheduler can no longer save any changes.
 */
export function correctOlderCopy(pass: Pass): void {
  correctTasks(pass);
  const statuses = pass.record.seats.flatMap((seat) => freshStatus(pass, seat) ?? []);
  raiseGeneration(pass, statuses);
  if (statuses.some((status) => isStartedSince(pass, status))) adoptAgain(pass, statuses);
}

/**
 * Updates a seat's task ID if the recorded task has terminated but the agent is running another task for that slot.
 * This happens if the cluster record missed a launch, or if a task was wrongly reported as lost. Picking the wrong task
 * is harmless, because a supervisor rejects requests that are meant for another seat.
 */
function correctTasks(pass: Pass): void {
  for (const { task, agentId } of unknownMembers(pass)) {
    const [seat, ...others] = pass.record.seats.filter(
      (one) => one.slot === slotOfTask(task) && one.agentId === agentId && one.lost === null,
    );
    if (seat === undefined || others.length > 0 || evidenceOf(pass, seat.task)?.kind !== 'over') continue;
    seat.task = task;
    seat.taskEnd = null;
    seat.absentMs = 0;
  }
}

/** Raises the record's generation if a supervisor has seen a higher one. Supervisors reject older generations. */
function raiseGeneration({ record }: Pass, statuses: readonly MemberStatus[]): void {
  const taken = statuses.map(({ fence }) => (fence.epoch === record.epoch.number ? fence.generation : 0));
  const highest = Math.max(0, ...taken);
  if (highest > record.generation) record.generation = highest + 1;
}

/**
 * Whether the member was started after the cluster record was written, which means that the record is stale. This is
 * detectable because the scheduler changes the stored phase to `go` before it starts any member (invariant S5).
 */
function isStartedSince({ record }: Pass, { identity }: MemberStatus): boolean {
  const { phase, number, attempt } = record.epoch;
  if (identity === null || !identity.started || identity.epoch < number) return false;
  if (identity.epoch > number) return phase !== 'adopting';
  return phase === 'preparing' ? identity.attempt >= attempt : phase === 'go' && identity.attempt > attempt;
}

/** Starts to rebuild the cluster record from the members' volumes, as if the record had been lost. */
function adoptAgain({ record }: Pass, statuses: readonly MemberStatus[]): void {
  const epochs = [record.epoch.number, ...statuses.map(({ identity }) => identity?.epoch ?? 0)];
  record.epoch = adoptingEpoch(epochs, record.epoch.openedAtMs);
  for (const seat of record.seats) seat.data = null;
  Object.assign(record, { intent: null, outage: null, recovery: null });
}
