import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import { isDenial } from './denials.ts';
import { isFailedOperation, type KnownAgent, type MesosView, type OperationResult } from './mesos-view.ts';

/** Pure functions that look up what Mesos has reported about the seats and tasks in the cluster record. */

/** The agents that were marked gone or were rebuilt at the same address. Their disks are permanently lost. */
export function agentsGoneOf(view: MesosView, record: ClusterRecord): ReadonlySet<string> {
  const gone = new Set(view.markedGone);
  const newest = new Map<string, KnownAgent>();
  for (const agent of view.agents.values()) newest.set(agent.address, agent);
  for (const { id, address } of view.agents.values()) if (newest.get(address)?.id !== id) gone.add(id);
  for (const seat of seatsOf(record)) {
    const address = view.agents.get(seat.agentId)?.address ?? seat.agentAddress;
    const current = address === undefined ? undefined : newest.get(address);
    if (current !== undefined && current.id !== seat.agentId) gone.add(seat.agentId);
  }
  return gone;
}

export interface RecordedTask {
  readonly task: string;
  readonly agentId: string;
}

/** Returns the tasks of all seats. For each seat, these are the member's latest task and its name task. */
export function tasksOf(record: ClusterRecord): readonly RecordedTask[] {
  return seatsOf(record).flatMap(({ task, nameTask, agentId }) =>
    nameTask === null
      ? [{ task, agentId }]
      : [
          { task, agentId },
          { task: nameTask.task, agentId },
        ],
  );
}

/** Returns the tasks in the cluster record that have had no status update since the scheduler last subscribed. */
export function unansweredTasks(view: MesosView, record: ClusterRecord): readonly RecordedTask[] {
  return tasksOf(record).filter(({ task }) => !view.answered.has(task));
}

/**
 * Returns the known state of each task. If a seat's RESERVE or CREATE operation fails, Mesos does not always send a
 * status update for the seat's task. This function therefore marks such a task as `never-ran`.
 */
export function taskEvidenceOf(
  view: MesosView,
  record: ClusterRecord,
  wallMs: number,
): ReadonlyMap<string, TaskEvidence> {
  const tasks = new Map(view.tasks);
  for (const seat of seatsOf(record)) {
    const reported = tasks.get(seat.task);
    const wasRejected = reported?.kind === 'over' && reported.end.standing === 'never-ran';
    if (seat.launches > 1 || (reported !== undefined && !wasRejected)) continue;
    for (const operationId of [reserveId(seat.id), createId(seat.id)]) {
      const result = view.operations.get(operationId);
      if (result === undefined || !isFailedOperation(result.state)) continue;
      // If an ACL denied the operation, report the denial. The task's own error says only that resources are missing.
      if (tasks.has(seat.task) && !isDenial(result.message)) continue;
      tasks.set(seat.task, {
        kind: 'over',
        agentId: seat.agentId,
        end: {
          standing: 'never-ran',
          state: result.state,
          source: 'SOURCE_MASTER',
          reason: operationId,
          message: result.message,
          atMs: wallMs,
        },
      });
    }
  }
  return tasks;
}

/** Returns the most recent result among the operations whose ID contains `idPart`. */
export function latestOperation(view: MesosView, idPart: string): OperationResult | undefined {
  return [...view.operations].findLast(([id]) => id.includes(idPart))?.[1];
}

export const reserveId = (seatId: string): string => `${seatId}:reserve`;
export const createId = (seatId: string): string => `${seatId}:create`;
export const destroyId = (seatId: string, attempt: string): string => `${seatId}:destroy:${attempt}`;
export const unreserveId = (seatId: string, attempt: string): string => `${seatId}:unreserve:${attempt}`;
