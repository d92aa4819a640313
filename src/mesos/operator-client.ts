import { startDeadline } from '../base/deadline.ts';
import { describeError, hasCode } from '../base/errors.ts';
import type { Clock, HttpTransport } from '../base/ports.ts';
import type { MasterHeaders } from './credentials.ts';
import { MesosError } from './errors.ts';
import { candidateMasters, combinedError } from './leading-master.ts';
import {
  type MasterLink,
  type MasterRequest,
  readRefusal,
  readText,
  requestMaster,
} from './master-request.ts';
import type { MasterSource } from './master-source.ts';
import {
  type AgentUsage,
  agentsShape,
  flagsShape,
  frameworksShape,
  type MasterRole,
  masterShape,
  type OperatorAgents,
  type OperatorFrameworks,
  type OperatorTasks,
  type Registry,
  registryShape,
  rolesShape,
  taskStatesShape,
  tasksShape,
  usageShape,
} from './operator-types.ts';
import { refusalOf } from './refusal.ts';
import { isRecord, parseMasterJson, type Shape, ShapeMismatch } from './shape.ts';
import type { MasterInfo } from './wire.ts';

/** Overall timeout for one call, including redirects, reading the body, and trying other masters. */
export const OPERATOR_DEADLINE_MS = 30_000;
/** The maximum response size. It allows for 50,000 completed tasks of up to 3 KB each, or for 10,000 agents. */
export const OPERATOR_BODY_BYTES_MAX = 256 * 1024 * 1024;

/** Calls the leading master's operator API. Methods reject with a {@link MesosError} on failure or abort. */
export interface OperatorClient {
  getAgents(signal: AbortSignal): Promise<OperatorAgents>;
  getFrameworks(signal: AbortSignal): Promise<OperatorFrameworks>;
  getTasks(signal: AbortSignal): Promise<OperatorTasks>;
  /** Uses `GET /tasks`, which can select by ID. The list is empty if the master has forgotten the task, or hides it. */
  getTaskStates(taskId: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Returns the IDs of the agents that are marked gone. Only the registry has them, and a failover keeps it. */
  getGoneAgents(signal: AbortSignal): Promise<readonly string[]>;
  /** Uses `GET /roles` because `/api/v1` does not report quota consumption. */
  getRoles(signal: AbortSignal): Promise<readonly MasterRole[]>;
  getMaster(signal: AbortSignal): Promise<MasterInfo>;
  /** Uses `GET /slaves`, because its sums include the roles that the principal may not view. */
  getUsage(signal: AbortSignal): Promise<readonly AgentUsage[]>;
  getFlags(signal: AbortSignal): Promise<Readonly<Record<string, string>>>;
  /** Sends the scheduler API an empty call. It has its own authentication, which comes before the call's validation. */
  proveCredentials(signal: AbortSignal): Promise<void>;
  /** How long an agent must be silent before the master calls it unreachable. */
  getPingTimeoutMs(signal: AbortSignal): Promise<number>;
}

export interface OperatorClientOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly masters: MasterSource;
  /** Provides the authentication headers. By default, requests carry no credentials. */
  readonly masterHeaders?: MasterHeaders;
}

export function createOperatorClient(options: OperatorClientOptions): OperatorClient {
  const link: MasterLink = {
    transport: options.transport,
    clock: options.clock,
    headers: options.masterHeaders,
  };
  let lastLeader: string | null = null;

  const request = async (to: Omit<MasterRequest, 'base'>, signal: AbortSignal): Promise<string> => {
    const deadline = startDeadline(link.clock, OPERATOR_DEADLINE_MS, signal);
    const failed: MesosError[] = [];
    try {
      for await (const base of candidateMasters(link.clock, lastLeader, options.masters, deadline.signal)) {
        try {
          const response = await requestAt(link, { ...to, base }, deadline.signal);
          lastLeader = response.base;
          return response.body;
        } catch (error) {
          if (!shouldTryNextMaster(error) || deadline.signal.aborted) throw error;
          failed.push(error);
        }
      }
      throw combinedError(failed);
    } finally {
      deadline.cancel();
    }
  };
  const get = async <T>(type: string, shape: Shape, signal: AbortSignal): Promise<T> => {
    const body = await request({ path: '/api/v1', method: 'POST', body: { type } }, signal);
    const response = parseObject(type, body);
    if (response['type'] !== type)
      throw new MesosError('not-mesos', `the response to ${type} has the wrong type`);
    return checked<T>(type, response[type.toLowerCase()] ?? {}, shape);
  };

  const getPage = async <T>(path: string, shape: Shape, signal: AbortSignal): Promise<T> =>
    checked<T>(path, parseObject(path, await request({ path, method: 'GET' }, signal)), shape);
  const getFlags: OperatorClient['getFlags'] = async (signal) =>
    (await getPage<{ flags?: Record<string, string> }>('/flags', flagsShape, signal)).flags ?? {};

  return {
    getAgents: (signal) => get('GET_AGENTS', agentsShape, signal),
    getFrameworks: (signal) => get('GET_FRAMEWORKS', frameworksShape, signal),
    getTasks: (signal) => get('GET_TASKS', tasksShape, signal),
    getTaskStates: async (taskId, signal) => {
      const path = `/tasks?task_id=${encodeURIComponent(taskId)}`;
      const { tasks } = await getPage<{ tasks: { id: string; state: string }[] }>(
        path,
        taskStatesShape,
        signal,
      );
      return tasks.filter(({ id }) => id === taskId).map(({ state }) => state);
    },
    getGoneAgents: async (signal) => {
      // A standby shows an empty registry, and does not redirect.
      await get('GET_MASTER', masterShape, signal);

      const { gone } = await getPage<Registry>('/registrar(1)/registry', registryShape, signal);
      return gone?.slaves.map(({ id }) => id.value) ?? [];
    },
    getRoles: async (signal) => (await getPage<{ roles: MasterRole[] }>('/roles', rolesShape, signal)).roles,
    getMaster: async (signal) =>
      (await get<{ master_info: MasterInfo }>('GET_MASTER', masterShape, signal)).master_info,
    getUsage: async (signal) =>
      (await getPage<{ slaves: AgentUsage[] }>('/slaves', usageShape, signal)).slaves,
    getFlags,
    proveCredentials: async (signal) => {
      await request({ path: '/api/v1/scheduler', method: 'POST', body: {} }, signal).catch(
        (error: unknown) => {
          if (!hasCode(error, 'bad-call')) throw error;
        },
      );
    },
    getPingTimeoutMs: async (signal) => pingTimeoutMsOf(await getFlags(signal)),
  };
}

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, secs: 1e3, mins: 6e4, hrs: 36e5, days: 864e5 };

function pingTimeoutMsOf(shown: Readonly<Record<string, string>>): number {
  // Mesos shows a flag under the name by which it was set.
  const each = shown['agent_ping_timeout'] ?? shown['slave_ping_timeout'];
  const count = shown['max_agent_ping_timeouts'] ?? shown['max_slave_ping_timeouts'];
  const [, amount, unit = ''] = /^([\d.]+)([a-z]+)$/.exec(String(each)) ?? [];
  const totalMs = Math.round(Number(amount) * Number(UNIT_MS[unit]) * Number(count));
  if (Number.isSafeInteger(totalMs) && totalMs > 0) return totalMs;
  throw new MesosError('malformed-record', 'the response to /flags has no ping timeout');
}

async function requestAt(
  link: MasterLink,
  request: MasterRequest,
  signal: AbortSignal,
): Promise<{ readonly base: string; readonly body: string }> {
  const response = await requestMaster(link, request, signal);
  try {
    if (response.status === 200) {
      return { base: response.base, body: await readText(response, OPERATOR_BODY_BYTES_MAX, signal) };
    }
    throw refusalOf(response.base, response.status, await readRefusal(link, response, signal));
  } finally {
    response.close();
  }
}

function shouldTryNextMaster(error: unknown): error is MesosError {
  return (
    error instanceof MesosError &&
    ['no-master', 'timeout', 'connection-lost', 'not-mesos', 'redirect-loop'].includes(error.code)
  );
}

function parseObject(what: string, body: string): Record<string, unknown> {
  let response: unknown;
  try {
    response = parseMasterJson(body);
  } catch (error) {
    const message = `the response to ${what} is not JSON (${describeError(error)})`;
    throw new MesosError('not-mesos', message, { cause: error });
  }
  if (isRecord(response)) return response;
  throw new MesosError('not-mesos', `the response to ${what} is not an object`);
}

function checked<T>(what: string, value: unknown, shape: Shape): T {
  const read = shape(value);
  if (!(read instanceof ShapeMismatch)) return read as T;
  throw new MesosError(
    'malformed-record',
    `invalid response to ${what}: ${read.problem.replace(/^[. ]/, '')}`,
  );
}
