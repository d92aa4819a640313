import { isTerminal } from '../../../mesos/terminal-states.ts';
import type { Call } from '../../../mesos/wire.ts';
import { registrationRefusal } from '../access/authorization.ts';
import { acceptOffers, declineOffers } from '../offers/accept.ts';
import { answerInverseOffers } from '../offers/inverse-offers.ts';
import { completeTask, type Framework, type Master } from '../state/master-state.ts';
import { sendToAgent } from '../state/sending.ts';
import { frameworkProblem, updateProblem } from './framework-validation.ts';
import { removeFramework, updateFramework } from './frameworks.ts';
import { reconcileOperations, reconcileTask, reconcileTasks } from './reconcile.ts';

/** The calls that return 202 Accepted and deliver their results as events. */
export type AcceptedCall = Exclude<Call, { type: 'UPDATE_FRAMEWORK' | 'SHUTDOWN' }>;

/** Executes a call from a subscribed framework. */
export function handleCall(master: Master, framework: Framework, call: AcceptedCall): void {
  switch (call.type) {
    case 'TEARDOWN':
      removeFramework(master, framework);
      return;
    case 'ACCEPT':
      acceptOffers(master, framework, call.accept);
      return;
    case 'DECLINE':
      declineOffers(master, framework, call.decline);
      return;
    case 'ACCEPT_INVERSE_OFFERS':
      answerInverseOffers(master, framework, 'ACCEPT', call.accept_inverse_offers);
      return;
    case 'DECLINE_INVERSE_OFFERS':
      answerInverseOffers(master, framework, 'DECLINE', call.decline_inverse_offers);
      return;
    case 'REVIVE':
      revive(master, framework, call.revive?.roles);
      return;
    case 'SUPPRESS':
      for (const role of rolesOf(framework, call.suppress?.roles)) framework.suppressed.add(role);
      return;
    case 'KILL':
      kill(master, framework, call.kill);
      return;
    case 'ACKNOWLEDGE':
      acknowledge(master, framework, call.acknowledge);
      return;
    case 'ACKNOWLEDGE_OPERATION_STATUS':
      acknowledgeOperation(master, framework, call.acknowledge_operation_status);
      return;
    case 'RECONCILE':
      reconcileTasks(master, framework, call.reconcile.tasks);
      return;
    case 'RECONCILE_OPERATIONS':
      reconcileOperations(master, framework, call.reconcile_operations.operations);
  }
}

/** Executes `UPDATE_FRAMEWORK`. Returns `null` on success, or an HTTP error if the update is rejected. */
export function changeFramework(
  master: Master,
  framework: Framework,
  {
    framework_info: info,
    suppressed_roles: suppressed = [],
  }: Extract<Call, { type: 'UPDATE_FRAMEWORK' }>['update_framework'],
): { readonly status: 400 | 403; readonly message: string } | null {
  const problem = frameworkProblem(info, suppressed) ?? updateProblem(framework.info, info);
  if (problem !== null) return { status: 400, message: problem };
  const refusal = registrationRefusal(master.config.authorize, info);
  if (refusal !== null) return { status: 403, message: refusal };
  updateFramework(master, framework, info, suppressed);
  return null;
}

/** Returns the framework's roles, filtered by `roles`. An empty `roles` list selects all of them. */
function rolesOf(framework: Framework, roles: readonly string[] = []): readonly string[] {
  return framework.info.roles.filter((role) => roles.length === 0 || roles.includes(role));
}

function revive(master: Master, framework: Framework, roles: readonly string[] | undefined): void {
  for (const role of rolesOf(framework, roles)) {
    framework.suppressed.delete(role);
    for (const key of [...framework.filters.keys()]) {
      if (key.endsWith(` ${role}`)) framework.filters.delete(key);
    }
  }
  master.allocateNow = 'all';
}

function kill(master: Master, framework: Framework, body: Extract<Call, { type: 'KILL' }>['kill']): void {
  const taskId = body.task_id.value;
  const task = framework.tasks.get(taskId);
  const agent = master.agents.get(task?.agentId ?? '');
  if (task === undefined || agent === undefined) {
    reconcileTask(master, framework, body);
    return;
  }
  // Like Mesos, ignore a KILL that specifies the wrong agent.
  if ((body.agent_id?.value ?? task.agentId) !== task.agentId || isTerminal(task.state)) return;
  const frameworkId = framework.id;
  const message = { kind: 'kill', frameworkId, taskId, killPolicy: body.kill_policy ?? null } as const;
  if (agent.link === null) agent.killsPending.set(`${frameworkId} ${taskId}`, message);
  else sendToAgent(master, agent, message);
}

function acknowledge(
  master: Master,
  framework: Framework,
  body: Extract<Call, { type: 'ACKNOWLEDGE' }>['acknowledge'],
): void {
  const agent = master.agents.get(body.agent_id.value);
  if (agent === undefined) return;
  const taskId = body.task_id.value;
  const task = framework.tasks.get(taskId);
  sendToAgent(master, agent, { kind: 'acknowledge', frameworkId: framework.id, taskId, uuid: body.uuid });
  const isLast = task?.updateUuid === body.uuid && task.updateState !== null && isTerminal(task.updateState);
  if (task?.agentId === agent.id && isLast) completeTask(framework, task);
}

function acknowledgeOperation(
  master: Master,
  framework: Framework,
  body: Extract<Call, { type: 'ACKNOWLEDGE_OPERATION_STATUS' }>['acknowledge_operation_status'],
): void {
  const record = [...master.operations.values()].find(
    ({ frameworkId, operation, outcome }) =>
      frameworkId === framework.id &&
      operation.id?.value === body.operation_id.value &&
      outcome?.statusUuid === body.uuid,
  );
  const agent = master.agents.get(record?.agentId ?? '');
  if (record === undefined || agent === undefined) return;
  master.operations.delete(record.uuid);
  sendToAgent(master, agent, { kind: 'acknowledge-operation', operationUuid: record.uuid });
}
