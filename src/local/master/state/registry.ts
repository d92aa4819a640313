import type { Offer } from '../../../mesos/wire.ts';
import type { AgentDescription } from '../../messages/messages.ts';

/**
 * The state that survives a master failover, stored as plain JSON. As in Mesos, frameworks and tasks are not stored.
 * The new master learns about them when schedulers and agents reconnect.
 */
export interface Registry {
  readonly schemaVersion: 1;
  /** The registered agents that are neither gone nor unreachable, keyed by agent ID. */
  readonly admitted: Readonly<Record<string, AgentDescription>>;
  readonly unreachable: Readonly<Record<string, UnreachableAgent>>;
  readonly gone: readonly string[];
  readonly drains: Readonly<Record<string, Drain>>;
  readonly deactivated: readonly string[];
  readonly schedule: readonly MaintenanceWindow[];
}

export interface UnreachableAgent {
  readonly sinceWallMs: number;
}

/** An operator's request to kill all tasks on an agent. It is kept until the agent is reactivated or marked gone. */
export interface Drain {
  readonly state: 'DRAINING' | 'DRAINED';
  /** The maximum kill grace period, or `null` to use each task's own grace period. */
  readonly maxGraceMs: number | null;
  /** Whether to mark the agent as gone once it is drained. */
  readonly markGone: boolean;
  readonly startedWallMs: number;
}

/** A set of machines that will be unavailable during the same period. */
export interface MaintenanceWindow {
  readonly machine_ids: readonly MachineId[];
  readonly unavailability: Unavailability;
}
export type Unavailability = NonNullable<Offer['unavailability']>;

/** Identifies a machine. An agent belongs to the machine if the two have the same host name and the same IP address. */
export interface MachineId {
  readonly hostname?: string;
  readonly ip?: string;
}
