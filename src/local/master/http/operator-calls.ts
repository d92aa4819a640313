import * as z from 'zod';
import { markAgentGone } from '../agents/agent-loss.ts';
import { deactivateAgent, drainAgent, reactivateAgent } from '../agents/drain.ts';
import { scheduleMaintenance } from '../agents/maintenance.ts';
import { removeFramework } from '../frameworks/frameworks.ts';
import { unavailabilityOf } from '../offers/offers.ts';
import { masterInfoInV1 } from '../state/master-info.ts';
import type { Master } from '../state/master-state.ts';
import { MESOS_BUILD } from '../state/mesos-build.ts';
import type { MaintenanceWindow } from '../state/registry.ts';
import { showAgents, showFrameworks, showMachine, showMaintenance, showTasks } from './operator-views.ts';

/** The response to an operator call. `done` is HTTP 200 with an empty body. */
export type OperatorAnswer =
  | { readonly kind: 'json'; readonly body: unknown }
  | { readonly kind: 'done' }
  | { readonly kind: 'rejected'; readonly status: 400 | 403 | 404 | 409; readonly message: string }
  | { readonly kind: 'unsupported'; readonly what: string };

const DONE: OperatorAnswer = { kind: 'done' };
const FORBIDDEN: OperatorAnswer = { kind: 'rejected', status: 403, message: '403 Forbidden.' };

type Handler = (master: Master, body: unknown, principal: string | null) => OperatorAnswer;

/**
 * Handles a v1 operator API call.
 * @param principal the authenticated principal, or `null` if authentication is disabled
 */
export function answerOperator(master: Master, call: unknown, principal: string | null): OperatorAnswer {
  const fields = (typeof call === 'object' && call !== null ? call : {}) as Readonly<Record<string, unknown>>;
  const { type } = fields;
  if (typeof type !== 'string' || !/^[A-Z_]+$/.test(type)) {
    return invalidCall("Expecting 'type' to be present");
  }
  const field = type.toLowerCase();
  const view = VIEWS[type];
  if (view !== undefined) return { kind: 'json', body: { type, [field]: view(master, principal) } };
  const handler = HANDLERS[type];
  if (handler === undefined) return { kind: 'unsupported', what: `the operator call ${type}` };
  return handler(master, fields[field], principal);
}

/** Whether an operator call only reads. */
export function isView(call: unknown): boolean {
  const type = (call as { readonly type?: unknown } | null)?.type;
  return typeof type === 'string' && Object.hasOwn(VIEWS, type);
}

const VIEWS: Readonly<Record<string, (master: Master, principal: string | null) => object>> = {
  GET_HEALTH: () => ({ healthy: true }),
  GET_VERSION: () => ({ version_info: MESOS_BUILD }),
  GET_MASTER: ({ config }) => ({ master_info: masterInfoInV1(config) }),
  GET_AGENTS: showAgents,
  GET_FRAMEWORKS: showFrameworks,
  GET_TASKS: showTasks,
  GET_MAINTENANCE_STATUS: showMaintenance,
};

const HANDLERS: Readonly<Record<string, Handler>> = {
  MARK_AGENT_GONE: markGone,
  TEARDOWN: tearDown,
  DRAIN_AGENT: drain,
  DEACTIVATE_AGENT: deactivate,
  REACTIVATE_AGENT: reactivate,
  UPDATE_MAINTENANCE_SCHEDULE: updateSchedule,
};

const id = z.looseObject({ value: z.string() });
const agentShape = z.looseObject({ agent_id: id });
const drainShape = z.looseObject({
  agent_id: id,
  // This is a `google.protobuf.Duration`. Unlike other durations in the API, it has no `nanoseconds` field.
  max_grace_period: z
    .looseObject({ seconds: z.union([z.number(), z.string()]).optional(), nanos: z.number().optional() })
    .optional(),
  mark_gone: z.boolean().optional(),
});
const time = z.looseObject({ nanoseconds: z.number() });
const machineId = z.looseObject({ hostname: z.string().optional(), ip: z.string().optional() });
const windowShape = z.looseObject({
  machine_ids: z.array(machineId).default([]),
  unavailability: z.looseObject({ start: time, duration: time.optional() }),
});
const scheduleShape = z.looseObject({
  schedule: z.looseObject({ windows: z.array(windowShape).default([]) }),
});

function markGone(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = agentShape.safeParse(body);
  if (!master.config.authorize('mark_agents_gone', principal, null)) return FORBIDDEN;
  if (!parsed.success) return invalidCall("Expecting 'mark_agent_gone' to be present");
  const agentId = parsed.data.agent_id.value;
  if (master.goneAgents.has(agentId) || markAgentGone(master, agentId)) return DONE;
  return rejected(404, `Agent '${agentId}' not found`);
}

function tearDown(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = z.looseObject({ framework_id: id }).safeParse(body);
  const framework = master.frameworks.get(parsed.data?.framework_id.value ?? '');
  if (framework === undefined) return rejected(400, 'No framework found with specified ID');
  const owner = framework.info.principal;
  const owners = owner === undefined ? null : [owner];
  if (!master.config.authorize('teardown_frameworks', principal, owners)) return FORBIDDEN;
  removeFramework(master, framework);
  return DONE;
}

function drain(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = drainShape.safeParse(body);
  if (!parsed.success) return invalidCall("Expecting 'drain_agent' to be present");
  const { agent_id, max_grace_period: grace, mark_gone: markGoneAfter = false } = parsed.data;
  const agentId = agent_id.value;
  const description = master.agents.get(agentId)?.description;
  if (description !== undefined && unavailabilityOf(master, description) !== undefined) {
    const machine = `${description.hostname} (${description.ip})`;
    return rejected(400, `Agent ${agentId} is part of a maintenance schedule under Machine ${machine}`);
  }
  const { authorize } = master.config;
  if (!authorize('drain_agents', principal, null)) return FORBIDDEN;
  if (markGoneAfter && !authorize('mark_agents_gone', principal, null)) return FORBIDDEN;
  if (!isKnownAgent(master, agentId)) return rejected(400, 'Unknown agent');
  const maxGraceMs =
    grace === undefined ? null : Number(grace.seconds ?? 0) * 1000 + (grace.nanos ?? 0) / 1e6;
  drainAgent(master, agentId, { maxGraceMs, markGone: markGoneAfter });
  return DONE;
}

function deactivate(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = agentShape.safeParse(body);
  if (!parsed.success) return invalidCall("Expecting 'deactivate_agent' to be present");
  if (!master.config.authorize('deactivate_agents', principal, null)) return FORBIDDEN;
  const agentId = parsed.data.agent_id.value;
  if (!isKnownAgent(master, agentId)) return rejected(400, 'Unknown agent');
  deactivateAgent(master, agentId);
  return DONE;
}

function reactivate(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = agentShape.safeParse(body);
  if (!parsed.success) return invalidCall("Expecting 'reactivate_agent' to be present");
  if (!master.config.authorize('reactivate_agents', principal, null)) return FORBIDDEN;
  const agentId = parsed.data.agent_id.value;
  if (!master.deactivated.has(agentId)) return rejected(400, 'Agent is not deactivated');
  if (master.drains.get(agentId)?.state === 'DRAINING') {
    return rejected(400, 'Agent is still in the DRAINING state');
  }
  reactivateAgent(master, agentId);
  return master.agents.has(agentId) ? DONE : rejected(409, 'Agent removed while processing the call');
}

function updateSchedule(master: Master, body: unknown, principal: string | null): OperatorAnswer {
  const parsed = scheduleShape.safeParse(body);
  if (!parsed.success) return invalidCall("Expecting 'update_maintenance_schedule' to be present");
  const { windows } = parsed.data.schedule as { readonly windows: readonly MaintenanceWindow[] };
  const machines = windows.flatMap(({ machine_ids }) => machine_ids.map(showMachine));
  const { authorize } = master.config;
  if (!machines.every((machine) => authorize('update_maintenance_schedules', principal, [machine]))) {
    return FORBIDDEN;
  }
  scheduleMaintenance(master, windows);
  return DONE;
}

function isKnownAgent(master: Master, agentId: string): boolean {
  return [master.agents, master.recoveredAgents, master.unreachableAgents].some((known) =>
    known.has(agentId),
  );
}

function rejected(status: 400 | 404 | 409, message: string): OperatorAnswer {
  return { kind: 'rejected', status, message };
}

function invalidCall(problem: string): OperatorAnswer {
  return rejected(400, `Failed to validate master::Call: ${problem}`);
}
