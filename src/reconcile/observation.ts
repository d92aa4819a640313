import type { Message } from '../base/message.ts';
import type { EtcdOptions } from '../protocol/launch.ts';
import type { MemberStatus } from '../protocol/member-status.ts';
import type { DailyWindow } from '../protocol/options/daily-window.ts';
import type { LastWrites } from '../protocol/record/last-writes.ts';
import type { Seat, TaskEnd } from '../protocol/record/seat.ts';
import type { TlsRecord } from '../protocol/record/tls-record.ts';
import type { Serving } from '../protocol/serving.ts';
import type { TrustedAuthority } from '../protocol/tls/member-tls.ts';
import type { SeenData } from './members/comparison.ts';
import type { RecoveryObservation } from './recovery/requests.ts';

/** The configuration that the reconciler needs. It does not change while the scheduler is running. */
export interface Spec {
  /** The desired number of members, or `null` to keep the current size. */
  readonly size: number | null;
  /** The option `user`, if it is set. What follows from it is the record's `user`. */
  readonly user?: string | undefined;
  /** Whether to create an empty cluster if no existing members are found (`--bootstrap=new`). Default false. */
  readonly beginsAnew?: boolean;
  /** Whether to adopt a minority of the members, and recover the cluster from their disks (`--bootstrap=restore`). */
  readonly adoptsMinority?: boolean;
  /** What the archive knew of TLS when that adoption began, or why it could not be read. */
  readonly tlsOfLostEpoch?: TlsRecord | { readonly message: string; readonly hint: Message } | undefined;
  /** How long bootstrap waits for all members to be ready. After that, a majority is enough. Default 5 s. */
  readonly bootstrapWindowMs: number;
  /** How long to wait before replacing a member whose task is unreachable. Default 20 min. */
  readonly unreachableTimeoutMs: number;
  /** The shorter wait for a single silent member on an unreachable agent. Absent if `--unreachable-timeout` is set. */
  readonly silenceTimeoutMs?: number | undefined;
  /** How long to wait for Mesos to offer a member's volume again after the task exits. Defaults to 15 minutes. */
  readonly volumeTimeoutMs: number;
  /** How long to wait for a newly launched supervisor to respond. Default 5 min. */
  readonly launchTimeoutMs: number;
  /** Delay between SIGTERM and SIGKILL. Default 10 s. */
  readonly killGraceMs: number;
  /** How long old revisions are kept. The default, 0, disables periodic compaction. */
  readonly autoCompactionRetentionMs: number;
  /** Number of recent revisions to keep when compacting after a NOSPACE alarm. Default 10000. */
  readonly compactKeepRevisions: number;
  /** At which share of free space, and at which time of day, a member is defragmented. The default, 0, is never. */
  readonly defragment?: { readonly freeShare: number; readonly window: DailyWindow | null };
  /** The tarball or image that members should run, encoded as in the cluster record. See `ArtifactPin`. */
  readonly artifact: string;
  /** The version of etcd-mesos in {@link artifact}, if it is known. */
  readonly release?: string | undefined;
  /** Set if {@link artifact} is an image and the scheduler has no tarball for agents that cannot run the image. */
  readonly isImageOnly?: boolean;
  /** Whether new clusters and updates may use an etcd minor version that is newer than the tested ones. */
  readonly allowsUntestedEtcd?: boolean;
  /** Whether `--allow-defective-etcd` is absent. Default false. */
  readonly refusesDefectiveEtcd?: boolean;
  /** URIs of all tarballs that this scheduler can serve, keyed by SHA-256 in lower-case hex. */
  readonly kept: ReadonlyMap<string, string>;
  readonly etcd: EtcdOptions;
  /** The resources for each member. */
  readonly resources: Seat['resources'];
  /** Applies the placement rules to the members that a scale-down might keep. Default: there are no rules. */
  readonly judgePlacement?: PlacementJudge;
  readonly updateStrategy: UpdateStrategy;
  /** How long to wait for an updated member to become healthy again. Default 10 min. */
  readonly updateStepTimeoutMs: number;
  readonly recovery: RecoverySpec;
  /** Whether a drill may break the running cluster (`--allow-drills`). Default false. */
  readonly allowsDrills?: boolean;
  /** The client URLs of a running etcd whose data a new cluster waits for (`--move-from`). */
  readonly moveFrom?: readonly string[] | undefined;
  /** Whether `--etcd-password-file` is set. Default false. */
  readonly hasPassword?: boolean;
  /** Default: off, with a lifetime of a year. */
  readonly tls?: TlsSpec;
}

/** A pure function. Both numbers are only good for comparing two sets of the same size, and less is better. */
export type PlacementJudge = (members: readonly Seat[]) => {
  /** How often a constraint is broken. */
  readonly broken: number;
  /** How many pairs of members share a group over which they should be spread. */
  readonly uneven: number;
};

export interface TlsSpec {
  /** Whether `--tls` is `required`. */
  readonly isRequired: boolean;
  /** Whether `--tls` is not set. A new cluster then gets TLS, and an existing one stays as it is. */
  readonly isAbsent?: boolean;
  /** How long a member's certificates are valid (`--tls-lifetime`). */
  readonly lifetimeMs: number;
  /** The CA in `--tls-ca-certificate-file`. It is the next one whenever the record wants an authority. */
  readonly given?: Pick<TrustedAuthority, 'id' | 'notAfterMs' | 'pki'> & {
    /** Why it has failed its proof. */
    readonly problem?: string | null;
  };
}

export interface RecoverySpec {
  /** Whether the scheduler may recover from a lost quorum without asking (`--auto-reseed`). */
  readonly isAutomatic: boolean;
  /** How many milliseconds of writes an automatic recovery may lose (`--auto-reseed-max-loss`). Default 10 s. */
  readonly maxLossMs: number;
  /** The minimum time between two automatic recoveries (`--auto-reseed-interval`). Default 6 h. */
  readonly intervalMs: number;
  /** How long to wait for an unreachable or frozen member before fencing it (`--reseed-timeout`). Default 240 s. */
  readonly reseedTimeoutMs: number;
  /** How long a recovery waits for more members before it continues without them (`--prepare-timeout`). Default 30 s. */
  readonly prepareTimeoutMs: number;
  /** Whether it also waits for members that no agent can take (`--await-new-agents`). Default false. */
  readonly awaitsNewAgents?: boolean;
  readonly hasFenceCommand: boolean;
  readonly hasPowerCheck: boolean;
}

/**
 * With `serial`, changes to etcd options and resources roll out automatically, but the operator must start the rollout
 * of a new tarball. With `canary`, the operator starts every rollout and confirms it after the first member is updated.
 */
export type UpdateStrategy = 'serial' | 'canary';

/** A task's state, as reported by the master during the current subscription. */
export type TaskEvidence =
  | {
      readonly kind: 'alive';
      readonly state: string;
      readonly agentId: string | null;
      readonly healthy: boolean | null;
      /** The monotonic time since which Mesos has reported the task as alive again, after it had not. */
      readonly returnedAtMs?: number;
    }
  /** The task is in state TASK_UNREACHABLE. It may still be running and may become reachable again. */
  | { readonly kind: 'unreachable'; readonly state: string; readonly agentId: string | null }
  | { readonly kind: 'over'; readonly end: TaskEnd; readonly agentId: string | null };

/** A reservation that is missing from the cluster record. Its volume may still hold a member's data. */
export interface Stray {
  readonly seat: string;
  readonly slot: string;
  /** Set if the reservation has a volume and was made in another epoch, so that it may hold that epoch's data. */
  readonly isOfOtherEpoch?: boolean;
  /** Set if nothing is known of the volume, which may be marked as outvoted. A supervisor on this seat can read it. */
  readonly unread?: Seat;
}

/** A known seat whose reservation is currently being offered. */
export interface OfferedSeat {
  /** `false` if the offered disk no longer contains the volume. */
  readonly volume: boolean;
  /** Whether the offer includes all of the seat's reserved CPUs, memory, disk and ports. */
  readonly complete: boolean;
  /** The address at which the whole seat is offered, if it is not the seat's. Such an offer is not `complete`. */
  readonly elsewhere?: string;
}

/** The newest status of a supervisor. */
export interface MemberView {
  /** The latest status from the supervisor of the seat's current task, or `null` before its first response. */
  readonly status: MemberStatus | null;
  /** The time since the supervisor last responded, or `Infinity` if it has never responded. */
  readonly ageMs: number;
  /** How long the status request took. The status may be up to this much older than `ageMs` says. Default 0. */
  readonly requestMs?: number;
  /** How long status requests to the supervisor have been failing, or 0 if the last request succeeded. */
  readonly failingMs: number;
  /** How long the supervisor has continuously reported that etcd is not serving clients, or 0 if etcd is serving. */
  readonly notServingMs: number;
  /** For how long etcd was seen to run without a leader, without a break. Absent unless its last status shows that. */
  readonly leaderlessMs?: number | undefined;
  /** What the member's linearizable reads show, as of its latest status. Absent if there is no such evidence. */
  readonly serving?: Serving;
  /** For how long the member was seen to pass those reads without a break, which takes a quorum. Default 0. */
  readonly passingMs?: number;
}

/** An immutable snapshot of the observed state. */
export interface Observation {
  readonly wallMs: number;
  readonly monotonicMs: number;
  /** How long the scheduler has run since the previous observation, at most {@link ELAPSED_MS_MAX}. */
  readonly elapsedMs: number;
  /** A new UUID, from which all IDs created in this pass are derived. */
  readonly freshId: string;
  readonly mesos: {
    /** Whether the scheduler is connected to the Mesos event stream. */
    readonly subscribed: boolean;
    /** How long after its last contact with a host the master calls it unreachable, if that is known. */
    readonly pingTimeoutMs?: number | undefined;
    /**
     * Tasks that are in the cluster record, but that the master has not reported since the scheduler last subscribed.
     */
    readonly unanswered: ReadonlySet<string>;
    /** Every task that the master has reported, keyed by task ID. Includes tasks that are not in the record. */
    readonly tasks: ReadonlyMap<string, TaskEvidence>;
    /** The seats that Mesos is currently offering, keyed by seat ID. */
    readonly offered: ReadonlyMap<string, OfferedSeat>;
    /**
     * Agents that were marked gone. An agent is also gone if a new agent has its address but lacks the member's volume.
     */
    readonly agentsGone: ReadonlySet<string>;
    /** The agents in `agentsGone` that an operator has marked gone, thereby confirming that their hosts are off. */
    readonly markedGone: ReadonlySet<string>;
    /** The start time (Unix milliseconds) of upcoming or ongoing maintenance, keyed by agent ID. */
    readonly maintenance: ReadonlyMap<string, number>;
    /** Offered reservations that have this framework's labels but are not in the cluster record. */
    readonly strays: readonly Stray[];
    /** The slots that have asked for a new seat, and for which every agent has been refused. */
    readonly refused?: ReadonlySet<string> | undefined;
  };
  /** The latest status of each supervisor, keyed by seat ID. */
  readonly members: ReadonlyMap<string, MemberView>;
  /** The seat that this scheduler has ordered to scan a large database. Its status shows that only later. */
  readonly scanning?: string | undefined;
  /** Whether this scheduler awaits the answer to an order that adds a member. */
  readonly isAdding?: boolean | undefined;
  readonly data?: SeenData | undefined;
  /** The state of the archive, or `null` if no archive is configured. */
  readonly archive: ObservedArchive | null;
  /** The newest revision that is old enough to compact. `null` if unknown or if periodic compaction is off. */
  readonly expiredRevision: string | null;
  /** Samples of the cluster's revision, oldest first. Each comes from a linearizable read that this scheduler saw. */
  readonly revisions: readonly { readonly revision: string; readonly ageMs: number }[];
  /** The time since each member last completed a linearizable read, keyed by seat ID. */
  readonly upToDateAgesMs: ReadonlyMap<string, number>;
  readonly recovery: RecoveryObservation;
  /** Absent unless the cluster record has a drill. */
  readonly drill?: DrillContact | undefined;
  /** The certificate authorities whose keys the scheduler has, oldest first. Absent until they have been read. */
  readonly authorities?: readonly TrustedAuthority[] | undefined;
  /** Whether a key that `authorities` lacks may still come from the archive, which has not answered yet. */
  readonly isSeekingKeys?: boolean | undefined;
}

/** What this scheduler has heard from the command that runs a drill. */
export interface DrillContact {
  readonly id: string;
  readonly silentMs: number;
  /** How long the command's writes had stopped when it was last heard. `null` until it has been heard. */
  readonly pauseMs: number | null;
  readonly isInHistory: boolean;
}

export interface ObservedArchive {
  /** The last archived revision, or `0` if unknown. */
  readonly archivedRevision: string;
  /** Whether only the copy holds that revision, because the archive takes no writes. */
  readonly isOnlyInCopy?: boolean;
  /** Whether the copy has it from a scheduler that has never opened the archive's log, which is the lock. */
  readonly isUnlocked?: boolean;
  /** The last revision in the spool. Absent if the spool is empty. */
  readonly spooledRevision?: string | undefined;
  /** For how long the cluster has had a revision that is not archived. Default 0. */
  readonly lagMs?: number;
  /** The latest full backup that this scheduler has verified, if any. */
  readonly verifiedFull: VerifiedFull | null;
  /** Set if the archive is a rehearsal's own, which nobody keeps. */
  readonly isRehearsal?: true;
  /** Present while an uninstall waits for the last writes. */
  readonly closing?: Closing | undefined;
}

/** What has been found out since an uninstall entered this state, in this epoch. */
export interface Closing {
  readonly state: LastWrites['state'];
  readonly epoch: number;
  readonly waitedMs: number;
  readonly locations: readonly LocationEnd[];
  /** Absent until it has been read. */
  readonly spool?: SpoolEnd | undefined;
  /** The revision at which the fence has ended all writes. Absent until it has been tried. */
  readonly fence?: { readonly revision: string } | { readonly problem: string } | undefined;
  /** Why the log alone is not enough, or `null`. */
  readonly fullWanted: string | null;
}

export interface LocationEnd {
  readonly place: string;
  /** The last revision of the current epoch that it restores without the spool, or `0`. Absent until it has been read. */
  readonly revision?: string;
  readonly problem: string | null;
  readonly takesWrites: boolean;
}

export interface SpoolEnd {
  /** The last revision of the current epoch that the scheduler has buffered, or `0`. */
  readonly revision: string;
  /** The last revisions in the files of other epochs. */
  readonly earlier: readonly { readonly epoch: number; readonly revision: string }[];
  /** Set if a file cannot be read, or belongs to another archive. */
  readonly problem: string | null;
}

export interface VerifiedFull {
  readonly finishedAtMs: number;
  /** The ID of the rollout that was in progress when the backup was requested, or `null` if there was none. */
  readonly rollout: string | null;
}

/** The most that a timer can advance in one pass. The cap keeps a stalled scheduler from triggering timeouts. */
export const ELAPSED_MS_MAX = 5_000;
/** The age at which a supervisor's status becomes stale. */
export const FRESH_MS = 3_000;
