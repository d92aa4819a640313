import { slotOfTask } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { newEpoch } from '../../protocol/record/cluster-record.ts';
import { evidenceOf, freshStatus, type Pass } from '../pass.ts';
import { unknownMembers } from './unknown-tasks.ts';

/**
 * Corrects a cluster record that was restored from an old copy. Such a record may lack running tasks, have an outdated
 * generation or miss that etcd was started. A takeover by another scheduler has the same symptoms. That case is safe,
 * because this scheduler can then no longer store the record.
 */
export function correctOlderCopy(pass: Pass): void {
  correctTasks(pass);
  const statuses = pass.record.seats.flatMap((seat) => freshStatus(pass, seat) ?? []);
  raiseGeneration(pass, statuses);
  if (statuses.some((status) => isStartedSince(pass, status))) adoptAgain(pass);
}

/**
 * Replaces a terminated task in the record with a running task of the same slot on the same agent. The record may have
 * missed the last launch, or the running task may have been wrongly reported as lost. Choosing the wrong task is
 * harmless, because a supervisor rejects requests that are meant for another seat.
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
 * Whether the member was started after this copy of the record was written. The scheduler stores phase `go` before
 * starting any member (invariant S5). If the record still says `preparing`, a started member proves that it is stale.
 */
function isStartedSince({ record }: Pass, { identity }: MemberStatus): boolean {
  const { phase, number, attempt } = record.epoch;
  if (identity === null || !identity.started || identity.epoch !== number) return false;
  return phase === 'preparing' ? identity.attempt >= attempt : phase === 'go' && identity.attempt > attempt;
}

/** Rebuilds the state from the volumes, as if the cluster record had been lost. */
function adoptAgain({ record }: Pass): void {
  const { number, openedAtMs } = record.epoch;
  Object.assign(record.epoch, newEpoch({ number, attempt: 1, token: 'not-read-yet', openedAtMs }), {
    source: { kind: 'adopted' },
    phase: 'adopting',
  });
  for (const seat of record.seats) seat.data = null;
}
