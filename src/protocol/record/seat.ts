import * as z from 'zod';
import { etcdId, logPosition, operatorName, slotName, wallMs } from '../identifiers.ts';
import { etcdOptions } from '../launch.ts';
import { seatTlsSchema } from './tls-record.ts';

const taskEndSchema = z.strictObject({
  /**
   * How certain it is that etcd has stopped:
   * - `ended`: the executor or agent saw the task exit, so etcd has exited too.
   * - `asserted`: the master or an operator declared the task dead, but etcd may still be running.
   * - `never-ran`: the launch was rejected.
   */
  standing: z.enum(['ended', 'asserted', 'never-ran']),
  state: z.string(),
  source: z.string(),
  reason: z.string(),
  message: z.string(),
  /** When the scheduler learned that the task had terminated. */
  atMs: wallMs,
});
export type TaskEnd = z.infer<typeof taskEndSchema>;

/** Data of an earlier epoch on a volume. It is kept until `src/reconcile/destruction.ts` permits its destruction. */
const oldDataSchema = z.strictObject({
  /** The epoch that wrote the data, or `null` if that is unknown. */
  origin: z.strictObject({ epoch: z.number().int().min(1), clusterId: etcdId }).nullable(),
  /** The end of the data's log, or `null` if no log entry has been read. */
  last: logPosition.nullable(),
  /** Set if the log is damaged, so that it may have held entries after `last`. */
  isDamaged: z.literal(true).optional(),
  /** The epoch that is proven to have begun with all of this data, or `null` if there is no such proof. */
  containedIn: z.number().int().min(1).nullable(),
  discardedBy: operatorName.nullable(),
  /**
   * Set if a majority had other data. It may then be of the current epoch (rule E9). `on-volume` means that the volume is
   * known to carry that mark too.
   */
  outvoted: z.enum(['in-record', 'on-volume']).optional(),
});
export type OldData = z.infer<typeof oldDataSchema>;

/** Describes a volume that may hold data of earlier epochs about which nothing is known. */
export function unknownOldData(): OldData[] {
  return [{ origin: null, last: null, containedIn: null, discardedBy: null }];
}

/**
 * A seat is the reservation for a slot on one agent, with its volume and ports. If the member is relaunched there,
 * the seat gets a new task. If the member is replaced, the slot gets a new seat. Fields without an owner (see
 * `recordSchema`) say where the seat is and what was launched. Only the matching of offers sets them.
 */
export const seatSchema = z.strictObject({
  /** This ID is also stored in the reservation's `resource_id` label. */
  id: z.string().min(1),
  slot: slotName,
  agentId: z.string().min(1),
  /** The agent's `ip:port`. If an agent registers at this address with a new ID, the volume is considered lost. */
  agentAddress: z.string().optional(),
  hostname: z.string().min(1),
  zone: z.string().nullable(),
  region: z.string().nullable(),
  /** The agent's attributes that are used in placement constraints. */
  attributes: z.record(z.string(), z.string()),
  /** The agent's IP address, which peers and clients connect to. */
  host: z.string().min(1),
  ports: z.strictObject({ peer: z.number().int(), client: z.number().int(), supervisor: z.number().int() }),
  volumeId: z.string().min(1),
  /**
   * `persistent` stores data on reserved volumes that outlive the task. `sandbox` stores data in the task sandbox
   * without a reservation, so the data is lost when the task terminates.
   */
  storage: z.enum(['persistent', 'sandbox']),
  /** A separate volume for etcd's write-ahead log, or `null` if the log is stored with the database. */
  wal: z.strictObject({ volumeId: z.string().min(1), diskMb: z.number() }).nullable(),
  /**
   * The user of the seat's tasks, if that is not the record's `firstUser`. It never changes, because Mesos gives a task
   * only the top folder of its volume.
   */
  user: z.string().min(1).optional(),
  /** The resources of the member's task. */
  resources: z.strictObject({ cpus: z.number(), memMb: z.number(), diskMb: z.number() }),
  /** The resources reserved for `nameTask`, or `null` if there are none. */
  nameShare: z.strictObject({ cpus: z.number(), memMb: z.number() }).nullable(),
  /**
   * The task that gives the member its client DNS name, or `null` if no such task is running. Owner:
   * members/name-tasks.ts
   */
  nameTask: z.strictObject({ task: z.string().min(1), launchedAtMs: wallMs }).nullable(),
  /** The ID of the most recent task. It is stored before the launch, so no task runs that the record has not named. */
  task: z.string().min(1),
  /** Stored before the status update is acknowledged. `ended` is final for the task. Owner: seats/evidence.ts */
  taskEnd: taskEndSchema.nullable(),
  launches: z.number().int().min(1),
  launchedAtMs: wallMs,
  /** The launches in a row that failed. It determines the relaunch backoff. Owner: members/failing-launches.ts */
  quickEnds: z.number().int().min(0),
  /** What the member runs with. Upgrading the scheduler does not change it. Owner: versions/ */
  pinned: z.strictObject({ artifact: z.string(), etcd: etcdOptions }),
  /** Absent in a cluster without TLS. Owner: tls/ */
  tls: seatTlsSchema.optional(),
  /**
   * Describes the etcd data on the volume. `null` until the supervisor is first ordered to prepare the volume. Owner:
   * members/seat-data.ts
   */
  data: z
    .strictObject({
      epoch: z.number().int().min(1),
      attempt: z.number().int().min(1),
      /** Whether the supervisor was ever ordered to start etcd. If so, the data directory must exist (invariant S5). */
      started: z.boolean(),
      memberId: etcdId.nullable(),
      /** The highest raft log position that the member has ever reported (invariant S4). */
      floor: logPosition.nullable(),
      /** The address that the member's peers know, if `host` is another one now. The data is then only read. */
      formerHost: z.string().min(1).optional(),
    })
    .nullable(),
  /**
   * What the volume holds, or may hold, from earlier epochs, oldest first. Absent if it holds nothing of that kind.
   * Owner: recovery/
   */
  oldData: z.array(oldDataSchema).min(1).optional(),
  /**
   * For how long the member has been seen to be of no use: its agent is unreachable, its volume is not offered after
   * its task ended, its etcd cannot start, or it is stuck while a quorum works without it. These causes add up. Only
   * time in which a scheduler runs counts. Owner: members/absence.ts
   */
  absentMs: z.number().min(0),
  /**
   * Why the seat was abandoned. A replacement member is started on a new seat, unless the old member recovers first.
   * Owner: losses.ts
   */
  lost: z
    .strictObject({
      cause: z.enum([
        /** The agent was unreachable for longer than `--unreachable-timeout`. */
        'unreachable',
        /** The agent is scheduled for maintenance. */
        'maintenance',
        /** The task terminated and could not be relaunched. */
        'task-gone',
        'agent-gone',
        'volume-gone',
        /** The data cannot be used, or the member was removed from the cluster. */
        'data',
        /** The volume contains the data of another cluster. */
        'foreign-data',
        /** The supervisor never responded after the launch, or the learner was given up before it had served. */
        'never-launched',
        /** Two members exist for the same slot, so one of them must be removed. */
        'doubled',
        /** An operator or an update is moving the member to another agent. */
        'moved',
        /** The cluster is being scaled down, and the slot is no longer needed. */
        'surplus',
      ]),
      message: z.string().min(1),
      /**
       * Set if etcd or a quorum has confirmed that the member's data is permanently unusable.
       * - `removed`: the member no longer belongs to the cluster.
       * - `cut`: the log lacks entries that the member had reported.
       * - `differs`: a majority of the voters has other data.
       */
      proof: z.enum(['removed', 'cut', 'differs']).optional(),
    })
    .nullable(),
  /**
   * Set while an operator has paused the member. etcd is stopped, but the reservation and data are kept. Owner:
   * cluster/disruption.ts
   */
  paused: z.strictObject({ by: operatorName, atMs: wallMs }).nullable(),
});
export type Seat = z.infer<typeof seatSchema>;

/** Returns the newest old data on the seat's volume, if it was outvoted. */
export function outvotedDataOf({ oldData }: Pick<Seat, 'oldData'>): OldData | undefined {
  const newest = oldData?.at(-1);
  return newest?.outvoted === undefined ? undefined : newest;
}

/**
 * An abandoned seat. The scheduler kills the seat's task, then releases the volume and the reservation once Mesos
 * offers them.
 */
export const leavingSchema = z.strictObject({ seat: seatSchema, reason: z.string().min(1), sinceMs: wallMs });
export type Leaving = z.infer<typeof leavingSchema>;
