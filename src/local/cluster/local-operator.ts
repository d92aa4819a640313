import type { Clock } from '../../base/ports.ts';
import type { MachineId } from '../master/state/registry.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import type { LocalMasters } from './local-masters.ts';

export interface DrainOptions {
  /** The maximum kill grace period, rounded to seconds. By default, each task uses its own grace period. */
  readonly maxGraceMs?: number;
  /** Whether to mark the agent as gone once it is drained. Defaults to `false`. */
  readonly markGone?: boolean;
}

export interface MaintenancePlan {
  readonly startInMs: number;
  readonly durationMs: number;
}

/** A client for the leading master's operator API. Failed calls reject with a {@link LocalMesosError}. */
export interface LocalOperator {
  markGone(agentId: string | null): Promise<void>;
  drain(agentId: string | null, options: DrainOptions): Promise<void>;
  deactivate(agentId: string | null): Promise<void>;
  reactivate(agentId: string | null): Promise<void>;
  /** Replaces the maintenance schedule. An empty `machines` array clears the schedule. */
  schedule(machines: readonly MachineId[], plan: MaintenancePlan): Promise<void>;
}

const NS_PER_MS = 1e6;

export function createLocalOperator(ask: LocalMasters['ask'], clock: Clock): LocalOperator {
  /** Sends a call. The name of the body's field is the call type in lower case, such as `mark_agent_gone`. */
  async function call(type: string, body: object): Promise<void> {
    const response = await ask('POST', '/api/v1', { type, [type.toLowerCase()]: body });
    if (response.status >= 200 && response.status < 300) return;
    const message = `${type} ${JSON.stringify(body)} was refused: ${response.status} ${response.body}`;
    throw new LocalMesosError('operator-call-failed', message);
  }
  const agent = (agentId: string | null) => ({ agent_id: { value: agentId } });

  return {
    markGone: (agentId) => call('MARK_AGENT_GONE', agent(agentId)),
    drain: (agentId, { maxGraceMs, markGone = false }) =>
      call('DRAIN_AGENT', {
        ...agent(agentId),
        ...(maxGraceMs === undefined ? {} : { max_grace_period: { seconds: Math.round(maxGraceMs / 1000) } }),
        mark_gone: markGone,
      }),
    deactivate: (agentId) => call('DEACTIVATE_AGENT', agent(agentId)),
    reactivate: (agentId) => call('REACTIVATE_AGENT', agent(agentId)),
    schedule: (machines, { startInMs, durationMs }) => {
      const unavailability = {
        start: { nanoseconds: (clock.wallMs() + startInMs) * NS_PER_MS },
        duration: { nanoseconds: durationMs * NS_PER_MS },
      };
      const windows = machines.length === 0 ? [] : [{ machine_ids: machines, unavailability }];
      return call('UPDATE_MAINTENANCE_SCHEDULE', { schedule: { windows } });
    },
  };
}
