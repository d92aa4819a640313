import type { Call } from '../../../mesos/wire.ts';
import type { Framework, Master } from '../state/master-state.ts';
import { type MasterStatus, sendOperationStatus, sendTaskUpdate } from '../state/sending.ts';

type TaskQuery = Extract<Call, { type: 'RECONCILE' }>['reconcile']['tasks'][number];
type OperationQuery = Extract<
  Call,
  { type: 'RECONCILE_OPERATIONS' }
>['reconcile_operations']['operations'][number];

/** Sends the state of each requested task, or of all known tasks if the list is empty. */
export function reconcileTasks(master: Master, framework: Framework, queries: readonly TaskQuery[]): void {
  const all = [...framework.tasks.keys()].map((value) => ({ task_id: { value } }));
  for (const query of queries.length > 0 ? queries : all) reconcileTask(master, framework, query);
}

/** Sends the state of one task. The master also uses this to respond to a KILL for an unknown task. */
export function reconcileTask(master: Master, framework: Framework, query: TaskQuery): void {
  const taskId = query.task_id.value;
  const known = framework.tasks.get(taskId);
  if (known !== undefined) {
    sendTaskUpdate(master, framework, taskId, {
      state: known.updateState ?? known.state,
      reason: 'REASON_RECONCILIATION',
      message: 'Reconciliation: Latest task state',
      agentId: known.agentId,
      latest: known.statuses.at(-1),
    });
    return;
  }
  const agentId = query.agent_id?.value ?? framework.unreachableTasks.get(taskId)?.agentId;
  // After a failover, the task could be on an agent that has not re-registered yet. In that case, do not respond.
  const isRecovering =
    agentId === undefined ? master.recoveredAgents.size > 0 : master.recoveredAgents.has(agentId);
  if (!isRecovering) sendTaskUpdate(master, framework, taskId, statusOfUnknownTask(master, agentId));
}

function statusOfUnknownTask(master: Master, agentId: string | undefined): MasterStatus {
  const common = { reason: 'REASON_RECONCILIATION', agentId } as const;
  const unreachable = master.unreachableAgents.get(agentId ?? '');
  if (unreachable !== undefined) {
    const message = 'Reconciliation: Task is unreachable';
    return { ...common, state: 'TASK_UNREACHABLE', message, unreachableWallMs: unreachable.sinceWallMs };
  }
  if (master.agents.has(agentId ?? '')) {
    return { ...common, state: 'TASK_GONE', message: 'Reconciliation: Task is unknown to the agent' };
  }
  if (master.goneAgents.has(agentId ?? '')) {
    return { ...common, state: 'TASK_GONE_BY_OPERATOR', message: 'Reconciliation: Task is gone' };
  }
  return { ...common, state: 'TASK_UNKNOWN', message: 'Reconciliation: Task is unknown' };
}

/** Sends the state of each requested operation. An empty list requests all known operations that have an ID. */
export function reconcileOperations(
  master: Master,
  framework: Framework,
  queries: readonly OperationQuery[],
): void {
  const known = [...master.operations.values()].filter(({ frameworkId }) => frameworkId === framework.id);
  const all: readonly OperationQuery[] = known.flatMap(({ operation: { id } }) =>
    id === undefined ? [] : [{ operation_id: id }],
  );
  for (const query of queries.length > 0 ? queries : all) {
    const { operation_id: id, agent_id: agent } = query;
    const record = known.find(({ operation }) => operation.id?.value === id.value);
    if (record === undefined) {
      const status = statusOfUnknownOperation(master, agent?.value);
      sendOperationStatus(master, framework, {
        operation_id: id,
        ...status,
        ...(agent && { agent_id: agent }),
      });
      continue;
    }
    const message = record.outcome?.message ?? null;
    sendOperationStatus(master, framework, {
      operation_id: id,
      state: record.outcome?.state ?? 'OPERATION_PENDING',
      ...(message === null ? {} : { message }),
      agent_id: { value: record.agentId },
    });
  }
}

function statusOfUnknownOperation(
  master: Master,
  agentId: string | undefined,
): { readonly state: string; readonly message: string } {
  if (agentId === undefined) {
    const message = "Reconciliation: Operation is unknown and no 'agent_id' was provided";
    return { state: 'OPERATION_UNKNOWN', message };
  }
  if (master.recoveredAgents.has(agentId)) {
    const message = 'Reconciliation: Agent is recovered but has not re-registered';
    return { state: 'OPERATION_RECOVERING', message };
  }
  return { state: 'OPERATION_UNKNOWN', message: 'Reconciliation: Operation is unknown' };
}
