import { keepNewest } from '../../../base/newest-entries.ts';
import { isTerminal } from '../../../mesos/terminal-states.ts';
import type { FrameworkInfo } from '../../../mesos/wire.ts';
import { registrationRefusal } from '../access/authorization.ts';
import { forgetInverseOffers } from '../offers/inverse-offers.ts';
import { masterInfoInV1 } from '../state/master-info.ts';
import {
  COMPLETED_FRAMEWORKS_MAX,
  completeTask,
  createFramework,
  FRAMEWORKS_MAX,
  type Framework,
  type Master,
} from '../state/master-state.ts';
import { rescindOffers, sendEvent, sendToAgent } from '../state/sending.ts';
import { offersTo } from '../state/usage.ts';
import { frameworkProblem, PRINCIPAL_CHANGED } from './framework-validation.ts';
import type { SubscribeCall } from './parse-call.ts';

const HEARTBEAT_INTERVAL_SECONDS = 15;

/** Opens a scheduler's event stream. If the framework is already registered, its previous scheduler is replaced. */
export function subscribe(master: Master, exchange: string, { subscribe: body }: SubscribeCall): void {
  const streamId = master.ids.uuid();
  master.outputs.push({
    kind: 'open-stream',
    exchange,
    status: 200,
    headers: { 'content-type': 'application/json', 'mesos-stream-id': streamId },
  });
  const problem = subscriptionProblem(master, body.framework_info, body.suppressed_roles);
  if (problem !== null) {
    const error = { type: 'ERROR', error: { message: problem } };
    master.outputs.push({ kind: 'record', exchange, json: JSON.stringify(error) });
    master.outputs.push({ kind: 'close-stream', exchange });
    return;
  }
  const framework = frameworkOf(master, body.framework_info);
  if (framework.stream !== null) {
    sendEvent(master, framework, { type: 'ERROR', error: { message: 'Framework failed over' } });
    master.outputs.push({ kind: 'close-stream', exchange: framework.stream.exchange });
  }
  forgetOffers(master, framework);
  framework.stream = { exchange, streamId, nextHeartbeatMs: 0 };
  framework.failoverDueMs = null;
  suppressOnly(framework, body.suppressed_roles);
  sendSubscribed(master, framework);
  sendFrameworkToAgents(master, framework);
  master.allocateNow = 'all';
}

/** Handles a scheduler disconnect. The framework keeps its tasks until the failover timeout expires. */
export function handleSchedulerDisconnect(master: Master, exchange: string): void {
  const framework = [...master.frameworks.values()].find(({ stream }) => stream?.exchange === exchange);
  if (framework === undefined) return;
  framework.stream = null;
  framework.failoverDueMs = master.now.monotonicMs + (framework.info.failover_timeout ?? 0) * 1000;
  forgetOffers(master, framework);
  if (framework.failoverDueMs <= master.now.monotonicMs) removeFramework(master, framework);
}

/** Removes the frameworks whose failover timeout has passed, and sends the heartbeats that are due. */
export function tickFrameworks(master: Master): void {
  for (const framework of [...master.frameworks.values()]) {
    const { failoverDueMs, stream } = framework;
    if (failoverDueMs !== null && master.now.monotonicMs >= failoverDueMs) removeFramework(master, framework);
    if (stream !== null && master.now.monotonicMs >= stream.nextHeartbeatMs) sendHeartbeat(master, framework);
  }
}

/** Kills the framework's tasks and closes its stream. The framework ID cannot be used again. */
export function removeFramework(master: Master, framework: Framework): void {
  const { id } = framework;
  master.frameworks.delete(id);
  forgetOffers(master, framework);
  for (const answers of master.inverseAnswers.values()) answers.delete(id);
  for (const agent of master.agents.values()) {
    sendToAgent(master, agent, { kind: 'shutdown-framework', frameworkId: id });
    for (const [key, { frameworkId }] of agent.executors) if (frameworkId === id) agent.executors.delete(key);
  }
  for (const task of [...framework.tasks.values()]) {
    if (!isTerminal(task.state)) task.state = 'TASK_KILLED';
    completeTask(framework, task);
  }
  for (const [uuid, { frameworkId }] of master.operations) {
    if (frameworkId === id) master.operations.delete(uuid);
  }
  if (framework.stream !== null) {
    master.outputs.push({ kind: 'close-stream', exchange: framework.stream.exchange });
  }
  framework.stream = null;
  framework.unregisteredWallMs = master.now.wallMs;
  master.completedFrameworks.set(id, framework);
  keepNewest(master.completedFrameworks, COMPLETED_FRAMEWORKS_MAX);
}

/** Stores the framework's new info and suppressed roles, and rescinds the offers for any removed roles. */
export function updateFramework(
  master: Master,
  framework: Framework,
  info: FrameworkInfo,
  suppressedRoles: readonly string[],
): void {
  framework.info = { ...info, id: { value: framework.id } };
  const left = offersTo(master, framework).filter(({ role }) => !info.roles.includes(role));
  rescindOffers(master, left);
  suppressOnly(framework, suppressedRoles);
  sendFrameworkToAgents(master, framework);
  master.allocateNow = 'all';
}

function subscriptionProblem(
  master: Master,
  info: FrameworkInfo,
  suppressedRoles: readonly string[],
): string | null {
  const id = info.id?.value ?? '';
  const problem =
    frameworkProblem(info, suppressedRoles) ?? registrationRefusal(master.config.authorize, info);
  if (problem !== null) return problem;
  if (master.completedFrameworks.has(id)) return 'Framework has been removed';
  const known = master.frameworks.get(id);
  if (known !== undefined) return known.info.principal === info.principal ? null : PRINCIPAL_CHANGED;
  const isFull = master.frameworks.size >= FRAMEWORKS_MAX;
  return isFull ? `The local Mesos supports at most ${FRAMEWORKS_MAX} frameworks at a time` : null;
}

function frameworkOf(master: Master, info: FrameworkInfo): Framework {
  const known = master.frameworks.get(info.id?.value ?? '');
  if (known !== undefined) {
    // Mesos ignores changes to `user` and `checkpoint` when a framework resubscribes.
    const { user, checkpoint = false } = known.info;
    known.info = { ...info, user, checkpoint, id: { value: known.id } };
    known.recovered = false;
    known.reregisteredWallMs = master.now.wallMs;
    return known;
  }
  const id = info.id?.value ?? nextFrameworkId(master);
  const framework = createFramework(master, id, info);
  master.frameworks.set(id, framework);
  return framework;
}

function nextFrameworkId(master: Master): string {
  const number = String(master.nextFramework).padStart(4, '0');
  master.nextFramework += 1;
  return `${master.config.masterId}-${number}`;
}

function sendSubscribed(master: Master, framework: Framework): void {
  sendEvent(master, framework, {
    type: 'SUBSCRIBED',
    subscribed: {
      framework_id: { value: framework.id },
      heartbeat_interval_seconds: HEARTBEAT_INTERVAL_SECONDS,
      master_info: masterInfoInV1(master.config),
    },
  });
  sendHeartbeat(master, framework);
}

function sendHeartbeat(master: Master, framework: Framework): void {
  if (framework.stream === null) return;
  framework.stream.nextHeartbeatMs = master.now.monotonicMs + HEARTBEAT_INTERVAL_SECONDS * 1000;
  sendEvent(master, framework, { type: 'HEARTBEAT' });
}

/** Sends the framework's info to its agents, which then resend any unacknowledged updates. */
function sendFrameworkToAgents(master: Master, framework: Framework): void {
  const operations = [...master.operations.values()].filter(
    ({ frameworkId }) => frameworkId === framework.id,
  );
  const agentIds = new Set([...framework.tasks.values(), ...operations].map(({ agentId }) => agentId));
  for (const agentId of agentIds) {
    const agent = master.agents.get(agentId);
    if (agent === undefined) continue;
    sendToAgent(master, agent, { kind: 'framework-updated', framework: framework.info });
  }
}

function suppressOnly(framework: Framework, roles: readonly string[]): void {
  framework.suppressed.clear();
  for (const role of roles) framework.suppressed.add(role);
}

/** Discards a framework's offers without sending RESCIND, because the scheduler that received them is gone. */
function forgetOffers(master: Master, framework: Framework): void {
  for (const { offer } of offersTo(master, framework)) master.offers.delete(offer.id.value);
  forgetInverseOffers(master, framework);
}
