import { slotOfTask } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { newEpoch } from '../../protocol/record/cluster-record.ts';
import { evidenceOf, freshStatus, type Pass } from '../pass.ts';
import { unknownMembers } from './unknown-tasks.ts';

/**
 * Detects and corrects a cluster record that was restored from an older copy. The signs are unknown running tasks, or
 * supervisors that report a later generation or an unrecorded etcd start. If the real cause is that another scheduler
 * has taken over, storing the corrected record fails.
 */
export function correctOlderCopy(pass: Pass): void {
  correctTasks(pass);
  const statuses = pass.record.seats.flatMap((seat) => freshStatus(pass, seat) ?? []);
  raiseGeneration(pass, statuses);
  if (statuses.some((status) => isStartedSince(pass, status))) adoptAgain(pass);
}

/**
 * If a seat's recorded task has terminated, adopts a running task of the same slot on the same agent. The record may
 * have missed the last launch, or the running task may have been wrongly presumed gone. A wrong match is harmless,
 * because a supervisor rejects requests that are meant for another seat.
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

/** Raises the generation if a supervisor has accepted a higher one, because it would reject our orders otherwise. */
function raiseGeneration({ record }: Pass, statuses: readonly MemberStatus[]): void {
  const taken = statuses.map(({ fence }) => (fence.epoch === record.epoch.number ? fence.generation : 0));
  const highest = Math.max(0, ...taken);
  if (highest > record.generation) record.generation = highest + 1;
}

/**
 * Whether the member was started after this copy of the record was written. Members start only after phase `go` is
 * stored (S5), so a started member proves that a record in phase `preparing` is stale.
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
