import { assert } from '../../src/base/assert.ts';
import type { EpochChecks } from './recovery/epoch-checks.ts';
import { MASTER_HOST, type SimMesos } from './sim-mesos.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldTasks } from './world-tasks.ts';

/** The Mesos master: its failures, its connections, and what an operator asks of it. */
export interface MasterControls {
  readonly masterHost: string;
  readonly mastersFail: boolean;
  /** Number of requests that the master has received. */
  masterRequests(): number;
  /** Kills the master. A new master is elected after `downMs`. */
  failOverMaster(downMs: number): void;
  cutFromMaster(host: string): void;
  /** Breaks the connection between master and agent. Messages in transit are lost. */
  resetAgent(host: string): void;
  /** Resets the scheduler's connections to the master. The scheduler can reconnect immediately. */
  resetConnections(): void;
  /** Denies these actions to all principals. Actions are specified by their Mesos ACL names. */
  deny(actions: readonly string[]): void;
  markGone(agentId: string | null): Promise<void>;
  /** Sends MARK_AGENT_GONE for every agent whose disk was lost. */
  markWipedGone(): Promise<void>;
  /** Whether the host's current agent was marked gone in Mesos. */
  isMarkedGone(host: string): boolean;
  /** Tears the framework down as an operator would, which kills all its tasks. */
  tearDown(): Promise<void>;
  /** Whether the framework was removed and no scheduler has registered again since. */
  readonly isTornDown: boolean;
  /** Schedules maintenance for these hosts, and cancels all other maintenance. */
  announceMaintenance(windows: readonly AnnouncedWindow[]): Promise<void>;
  /** Drains the agent as an operator would, which kills its tasks. */
  drain(host: string): Promise<void>;
  reactivate(host: string): Promise<void>;
}

interface AnnouncedWindow {
  readonly host: string;
  readonly inMs: number;
  /** `null` for a window without an end. Default: six hours. */
  readonly durationMs?: number | null;
}

export interface WorldMaster {
  readonly controls: MasterControls;
  /** Tells the operator that this agent never comes back. */
  agentLost(host: string, agentId: string | null): void;
}

export interface WorldMasterNeeds {
  readonly mesos: SimMesos;
  readonly tasks: WorldTasks;
  readonly epochs: EpochChecks;
  readonly schedulerHost: () => string;
  readonly isEnded: () => boolean;
}

const MAINTENANCE_MS = 6 * 3_600_000;

export function createWorldMaster(
  { options, clock, network, state, hostnameOf }: WorldBasics,
  { mesos, tasks, epochs, schedulerHost, isEnded }: WorldMasterNeeds,
): WorldMaster {
  const markedGone = new Set<string | null>();
  /** The ID of the most recently torn down framework. */
  let tornDownId: string | null = null;
  /** Hosts whose agents an operator has drained and not reactivated yet. */
  const drained = new Set<string>();
  /** IDs of agents that never come back. */
  const wiped = new Set<string>();

  const markGone = async (agentId: string | null): Promise<void> => {
    if (agentId === null) return;
    markedGone.add(agentId);
    for (const seat of state.record()?.seats ?? [])
      if (seat.agentId === agentId) epochs.vouchedHosts.add(seat.host);
    const status = await mesos.operator({
      type: 'MARK_AGENT_GONE',
      mark_agent_gone: { agent_id: { value: agentId } },
    });
    assert([200, 202, 404].includes(status), `MARK_AGENT_GONE returned ${status}`);
  };

  const reactivate = async (host: string): Promise<void> => {
    if (!drained.has(host)) return;
    const value = mesos.agentAt(host).agentId();
    const call = { type: 'REACTIVATE_AGENT', reactivate_agent: { agent_id: { value } } };
    if ((await mesos.operator(call)) === 200) drained.delete(host);
    // Retry, because Mesos rejects the call while a terminal task status is unacknowledged.
    else void clock.sleep(1_000).then(() => (isEnded() ? undefined : reactivate(host)));
  };

  return {
    controls: {
      masterHost: MASTER_HOST,
      mastersFail: options.mastersFail === true,
      masterRequests: mesos.requests,
      failOverMaster: mesos.failOver,
      cutFromMaster: (host) => network.cut(host, MASTER_HOST),
      resetAgent: mesos.resetLink,
      resetConnections: () => mesos.resetConnections(schedulerHost()),
      deny: mesos.deny,
      markGone,
      markWipedGone: async () => {
        for (const agentId of wiped) await markGone(agentId);
        wiped.clear();
      },
      isMarkedGone: (host) => markedGone.has(mesos.agentAt(host).agentId()),
      tearDown: async () => {
        const value = state.record()?.framework.id ?? null;
        if (value === null) return;
        tasks.excuse(tasks.members);
        tornDownId = value;
        await mesos.operator({ type: 'TEARDOWN', teardown: { framework_id: { value } } });
      },
      get isTornDown() {
        const id = state.record()?.framework.id ?? null;
        return tornDownId !== null && (id === null || id === tornDownId);
      },
      announceMaintenance: async (windows) => {
        const schedule = {
          windows: windows.map(({ host, inMs, durationMs = MAINTENANCE_MS }) => ({
            machine_ids: [{ hostname: hostnameOf(host), ip: host }],
            unavailability: {
              start: { nanoseconds: (clock.wallMs() + inMs) * 1e6 },
              ...(durationMs !== null && { duration: { nanoseconds: durationMs * 1e6 } }),
            },
          })),
        };
        const call = { type: 'UPDATE_MAINTENANCE_SCHEDULE', update_maintenance_schedule: { schedule } };
        const status = await mesos.operator(call);
        assert(status === 200, `UPDATE_MAINTENANCE_SCHEDULE returned ${status}`);
      },
      drain: async (host) => {
        tasks.excuse(tasks.membersOn(host));
        drained.add(host);
        const value = mesos.agentAt(host).agentId();
        await mesos.operator({ type: 'DRAIN_AGENT', drain_agent: { agent_id: { value } } });
      },
      reactivate,
    },
    agentLost: (host, agentId) => {
      drained.delete(host);
      if (agentId !== null) wiped.add(agentId);
    },
  };
}
