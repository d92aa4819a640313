import type { ProblemCode } from '../assessment/problems.ts';
import type { MessageFields } from '../base/message.ts';
import type { EtcdMember, MemberStatus } from '../protocol/member-status.ts';
import type { OrderBody } from '../protocol/orders.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import type { RecoveryOutlook } from '../protocol/recovery/outlook.ts';
import type { MemberTls } from '../protocol/tls/member-tls.ts';
import type { Observation } from './observation.ts';
import type { VoterSet } from './quorum.ts';
import type { RecoveryRequests } from './recovery/requests.ts';

/** The tarball and etcd options that a task runs with. */
export type Pinned = Seat['pinned'];

/** An operation that needs a Mesos offer. The scheduler updates the cluster record before accepting the offer. */
export type Want =
  /** A new seat for a slot. */
  | {
      readonly kind: 'seat';
      readonly slot: string;
      readonly run: Pinned;
      /** Default: the configured resources. */
      readonly resources?: Seat['resources'];
      /** The IDs of agents that must not get the seat, although Mesos offers them. */
      readonly deadAgents?: readonly string[];
      readonly reason: string;
    }
  /** A new task on an existing seat. Requires an offer with the seat's reservation and volume. */
  | {
      readonly kind: 'relaunch';
      readonly seat: string;
      readonly task: string;
      readonly run: Pinned;
      /** The seat's new resources, applied if the agent has capacity. Omit to keep the current resources. */
      readonly resources?: Seat['resources'];
      /** Set if the seat follows its volume to another address. */
      readonly isElsewhere?: true;
      readonly reason: string;
    }
  /** Launch a name task, using the resources that the seat reserves for that task. */
  | { readonly kind: 'name'; readonly seat: string; readonly task: string; readonly reason: string }
  /** If a `seat` finds no offer, unreserve this seat's CPU, memory and ports. Its volume is kept. */
  | {
      readonly kind: 'vacate';
      readonly seat: string;
      /** If the slot still finds no offer afterwards, it takes over the seat, and runs this next to the old data. */
      readonly takeOver?: { readonly slot: string; readonly run: Pinned };
      readonly reason: string;
    }
  /** Destroy the volume and release the reservation. */
  | { readonly kind: 'release'; readonly seat: string; readonly reason: string };

/**
 * An action to run after the cluster record is stored. Losing or repeating an action is harmless, because each pass
 * recomputes the actions.
 */
export type Action =
  | {
      readonly kind: 'order';
      readonly seat: Seat;
      readonly body: OrderBody;
      readonly epoch: number;
      readonly attempt: number;
      readonly reason: string;
    }
  | {
      readonly kind: 'kill';
      readonly task: string;
      readonly agentId: string;
      readonly graceMs: number;
      readonly reason: string;
    };

/** A TLS state that a supervisor lacks. The scheduler signs the certificates that it describes, and sends both. */
export interface Delivery {
  readonly seat: Seat;
  readonly state: MemberTls;
  readonly reason: string;
}

/** Explains to operators why work is blocked. The scheduler never acts on this information. */
export interface Blocked extends MessageFields {
  /** A stable kebab-case identifier, such as `waits-for-offers` or `no-quorum`. */
  readonly code: ProblemCode;
  readonly slot: string | null;
}

export interface Decision {
  /** The new cluster record. It must be stored before `wants` or `actions` are carried out. */
  readonly record: ClusterRecord;
  readonly wants: readonly Want[];
  /**
   * The actions to run. They may start or kill several members. Apart from that, they make at most one change to the
   * cluster.
   */
  readonly actions: readonly Action[];
  readonly deliveries: readonly Delivery[];
  readonly blocked: readonly Blocked[];
  readonly health: ClusterHealth;
  /** One member state for each seat in {@link record}. */
  readonly members: readonly MemberState[];
  /** The member list that the decision is based on, or `null` if no quorum has confirmed one. */
  readonly listed: MemberList | null;
  /** Why the scheduler needs a verified full backup before it can continue, or `null` if it needs no backup. */
  readonly fullWanted: string | null;
  readonly requests: RecoveryRequests;
  /** `null` unless the cluster record has an outage. */
  readonly outlook: RecoveryOutlook | null;
  /** Whether the uninstall has released all resources on reachable agents. If so, the framework can be torn down. */
  readonly givenUp: boolean;
  /** The cluster's last known revisions, if this pass has proof that an uninstall has left no majority. */
  readonly lastRevisions?: Observation['revisions'] | undefined;
  /** Maximum delay until the next pass. */
  readonly wakeMs: number;
}

/** The state of the member on a seat. All code that displays or selects members uses this state. */
export interface MemberState {
  /** The seat's ID. */
  readonly seat: string;
  /** `null` if etcd has not assigned an ID yet. */
  readonly memberId: string | null;
  /** `none` if the member is not in the member list, or if the member list is unknown. */
  readonly role: 'voter' | 'learner' | 'none';
  /** Whether the member serves, has intact data, and is not being stopped. A learner refuses reads, so it never does. */
  readonly healthy: boolean;
  /** The supervisor's latest status, or `null` if the status is missing or stale. */
  readonly status: MemberStatus | null;
}

/** The member list, as confirmed by a quorum. */
export interface MemberList {
  readonly members: readonly EtcdMember[];
  readonly set: VoterSet;
  readonly leaderId: string | null;
}

export interface ClusterHealth {
  /**
   * `forming` means that the cluster is still bootstrapping. `unknown` means that no member responds. `needs-user`
   * means that etcd authentication blocks status requests. In that state, a member counts as healthy if its quorum
   * check succeeds.
   */
  readonly state: 'forming' | 'healthy' | 'degraded' | 'quorum-lost' | 'needs-user' | 'unknown';
  readonly voters: number;
  readonly healthyVoters: number;
  /** The voters that serve, and are unhealthy only because their files are gone. Absent if there are none. */
  readonly votersWithoutFiles?: number;
  readonly leader: string | null;
}
