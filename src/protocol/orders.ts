import * as z from 'zod';
import { etcdId, logPosition, uint64Text } from './identifiers.ts';
import { kvHashSchema } from './member-status.ts';
import { jobSchema } from './recovery/jobs.ts';
import { memberTlsSchema } from './tls/member-tls.ts';

/*
 * The scheduler controls members only through orders, which are signed requests to their supervisors. `POST /v1/orders`
 * accepts a {@link SignedOrder} and responds with a {@link Receipt}.
 */

const url = z.string().regex(/^https?:\/\//, 'must be a URL');
/**
 * The IDs of the voters that the scheduler saw when it decided that a membership change was safe (invariant S1). If
 * etcd lists different voters, the scheduler's list was stale, and the supervisor rejects the change.
 */
const voters = z.array(etcdId).max(32).readonly();

/** The maximum defragmentation timeout, which is enough for about 10 GiB on a slow disk. */
export const DEFRAGMENT_MS_MAX = 600_000;
/** The maximum timeout for scanning all keys to measure their sizes. */
const MEASURE_MS_MAX = 30_000;

/** The certificate chains for a member's key, in PEM format. `client` makes the supervisor etcd's user `root`. */
export const memberCertificatesSchema = z.object({
  server: z.string(),
  peer: z.string(),
  client: z.string(),
});

const kinds = [
  /** Make the supervisor reject orders from older schedulers. A newly active scheduler sends this order first. */
  z.strictObject({ kind: z.literal('fence'), args: z.strictObject({}) }),
  /**
   * Create an empty data directory for this epoch and bootstrap attempt. Data from an earlier, failed attempt is
   * replaced. The order can be repeated, but is rejected once etcd has been started (invariant S5).
   */
  z.strictObject({ kind: z.literal('prepare'), args: z.strictObject({ token: z.string().min(1) }) }),
  /** Start etcd. The order completes once the process is running. Poll the status to see when etcd is ready. */
  z.strictObject({
    kind: z.literal('start'),
    args: z.strictObject({
      /**
       * - `bootstrap` forms a new cluster with the other members of `initialCluster`.
       * - `join` starts a member that was just added to an existing cluster.
       * - `resume` restarts a member from its data directory, and fails if the data is missing (invariant S5).
       */
      mode: z.enum(['bootstrap', 'join', 'resume']),
      token: z.string().min(1),
      initialCluster: z.array(z.strictObject({ name: z.string().min(1), peerUrl: url })).max(16),
      /** The ID of the cluster that the data must belong to; `null` until the cluster has formed. */
      clusterId: etcdId.nullable(),
      memberId: etcdId.nullable(),
      /**
       * The highest raft log position that the member has ever reported. The supervisor does not start etcd if the log
       * on disk is behind this position (invariant S4).
       */
      floor: logPosition.nullable(),
      /**
       * Skip etcd's startup corruption check, so that one corrupt peer cannot block all other members from starting.
       * Allowed only in `resume` mode, if the check has already failed on this member or after a planned stop.
       */
      unchecked: z.literal(true).optional(),
    }),
  }),
  /** Stop etcd with SIGTERM, then SIGKILL after `graceMs`. etcd stays stopped until the next `start` order. */
  z.strictObject({
    kind: z.literal('stop'),
    args: z.strictObject({ graceMs: z.number().int().min(0).max(600_000) }),
  }),
  /**
   * Send SIGKILL to etcd or to the supervisor itself, for a drill. Nothing happens unless etcd still has this `pid`, so
   * the order can be repeated. A supervisor supports it only if its status includes the `canCrash` field.
   */
  z.strictObject({
    kind: z.literal('crash'),
    args: z.strictObject({ target: z.enum(['etcd', 'supervisor']), pid: z.number().int() }),
  }),
  /**
   * Note on the volume that a majority had other data than this epoch's, on which etcd then never starts again (rule E9).
   * A supervisor supports this order only if its status includes the `isOutvoted` field.
   */
  z.strictObject({
    kind: z.literal('mark-outvoted'),
    args: z.strictObject({ epoch: z.number().int().min(1) }),
  }),
  /** Add a learner with this peer URL. If such a member already exists, return its ID (invariant S2). */
  z.strictObject({ kind: z.literal('member-add'), args: z.strictObject({ peerUrl: url, voters }) }),
  /** Remove a member. Succeeds if the member has already been removed. */
  z.strictObject({ kind: z.literal('member-remove'), args: z.strictObject({ memberId: etcdId, voters }) }),
  /** Promote a learner. Succeeds if the member is already a voter. */
  z.strictObject({ kind: z.literal('member-promote'), args: z.strictObject({ memberId: etcdId, voters }) }),
  /**
   * Change a voter's peer URL. Succeeds if the member already has that URL. A supervisor supports this order and the
   * next only if its status includes the `tls` field.
   */
  z.strictObject({
    kind: z.literal('member-update'),
    args: z.strictObject({ memberId: etcdId, peerUrl: url, voters }),
  }),
  /**
   * Store the member's TLS state, whatever the state of its data. Certificates and revocations apply at once, and
   * `state.setup` from etcd's next start. A file that is `null` stays as it is.
   */
  z.strictObject({
    kind: z.literal('tls'),
    args: z.strictObject({
      state: memberTlsSchema,
      certificates: memberCertificatesSchema.nullable(),
      /** In DER format. */
      revocationList: z.base64().min(1).nullable(),
    }),
  }),
  /**
   * Keep the password of etcd's user root in memory. `sealed` is encrypted to the key in the status. A learner logs in
   * at `voterUrl`. A supervisor supports this order only if its status includes the `login` field.
   */
  z.strictObject({
    kind: z.literal('password'),
    args: z.strictObject({
      id: z.string().min(1).max(400),
      sealed: z.base64(),
      voterUrl: z.url().nullable(),
    }),
  }),
  /** Transfer leadership to the given voter, if the local member is the leader. */
  z.strictObject({ kind: z.literal('move-leader'), args: z.strictObject({ memberId: etcdId }) }),
  /**
   * Enable a downgrade to the previous minor version, such as `3.5`. If `to` is `null`, cancel the downgrade instead.
   * The order is idempotent. A supervisor supports this order only if its status includes the `program` field.
   */
  z.strictObject({
    kind: z.literal('downgrade'),
    args: z.strictObject({
      to: z
        .string()
        .regex(/^\d+\.\d+$/)
        .nullable(),
    }),
  }),
  /**
   * Defragment the member's database and respond when finished. In the meantime, etcd may be unresponsive and the
   * supervisor reports `busy`. The timeout, `limitMs`, depends on the database size. `run` is an idempotency key, so a
   * repeated order does not defragment again.
   */
  z.strictObject({
    kind: z.literal('defragment'),
    args: z.strictObject({
      run: z.string().min(1).max(200),
      limitMs: z.number().int().min(1_000).max(DEFRAGMENT_MS_MAX),
    }),
  }),
  /** Compact the cluster's history up to this revision. Succeeds if the revision is already compacted. */
  z.strictObject({ kind: z.literal('compact'), args: z.strictObject({ revision: uint64Text }) }),
  /** Disarm an alarm. Succeeds if the alarm is already inactive. */
  z.strictObject({
    kind: z.literal('disarm'),
    args: z.strictObject({ memberId: etcdId, alarm: z.enum(['NOSPACE', 'CORRUPT']) }),
  }),
  /** Return the hash of this member's data at this revision. */
  z.strictObject({ kind: z.literal('hash-kv'), args: z.strictObject({ revision: uint64Text }) }),
  /** Scan all current keys and values for at most `limitMs`, and return the largest key prefixes. */
  z.strictObject({
    kind: z.literal('measure-space'),
    args: z.strictObject({ limitMs: z.number().int().min(100).max(MEASURE_MS_MAX) }),
  }),
  /**
   * Start a recovery job in the background and abort any other job. If the job with this ID already exists, it runs
   * again only if it has failed. A supervisor supports this order and the next two only if its status includes the
   * `recovery` field.
   */
  z.strictObject({
    kind: z.literal('run-job'),
    args: z.strictObject({ id: z.string().min(1).max(200), job: jobSchema }),
  }),
  /**
   * Turn the draft with this token into the data directory of the order's epoch, and start etcd. The order can be
   * repeated. This is the first order of a recovery that carries the new epoch (invariant S5).
   */
  z.strictObject({
    kind: z.literal('start-draft'),
    args: z.strictObject({
      token: z.string().min(1),
      /** The draft becomes the member's data, but etcd is not started. */
      stopped: z.literal(true).optional(),
    }),
  }),
  /** Delete either the files of recovery jobs, or the data from before the member's current epoch (invariant S8). */
  z.strictObject({
    kind: z.literal('discard'),
    args: z.strictObject({ what: z.enum(['work-files', 'old-epochs']) }),
  }),
] as const;

const envelope = z.object({
  id: z.string().min(1).max(200),
  cluster: z.string().min(1),
  /**
   * The ID of the target task. Supervisors reject orders for other tasks, because a new task may have the same address
   * as an old task.
   */
  task: z.string().min(1),
  epoch: z.number().int().min(1),
  attempt: z.number().int().min(1),
  /** The sender's generation. A supervisor that has accepted a newer epoch or generation rejects the order. */
  generation: z.number().int().min(1),
  /** The order's sequence number within its generation. Supervisors reject a new order that reuses a number. */
  counter: z.number().int().min(1),
  /** Sent with `run-job`. The ticket lets the job download its input from the scheduler or from another member. */
  access: z.object({ schedulerUrl: url, ticket: z.string().max(2048), sentAtMs: z.number() }).optional(),
});

const orderBodySchema = z.discriminatedUnion('kind', kinds);
export type OrderBody = z.infer<typeof orderBodySchema>;
export type OrderKind = OrderBody['kind'];

const CLUSTER_CHANGES: ReadonlySet<OrderKind> = new Set<OrderKind>([
  'member-add',
  'member-remove',
  'member-promote',
  'member-update',
  'move-leader',
]);

/** Whether an order changes membership or leadership. Only one such order runs at a time (invariant S2). */
export function isClusterChange({ kind }: Pick<OrderBody, 'kind'>): boolean {
  return CLUSTER_CHANGES.has(kind);
}

export const orderSchema = z.intersection(envelope, orderBodySchema);
export type Order = z.infer<typeof orderSchema>;

/** The maximum length of an order. The longest is a `tls` order with a full revocation list. */
export const ORDER_LENGTH_MAX = 128 * 1024;

export const signedOrderSchema = z.strictObject({
  /** The order as JSON. The signature covers exactly these bytes. */
  order: z.string().max(ORDER_LENGTH_MAX),
  /** A base64-encoded Ed25519 signature. */
  signature: z.string().max(200),
});
export type SignedOrder = z.infer<typeof signedOrderSchema>;

/** Why a supervisor did not carry out an order. */
const ORDER_PROBLEMS = [
  'bad-signature',
  'malformed',
  'wrong-cluster',
  'wrong-task',
  'stale-generation',
  'replayed',
  'wrong-epoch',
  'already-started',
  'not-prepared',
  'not-empty',
  'data-missing',
  'data-foreign',
  'data-rolled-back',
  'volume-missing',
  'volume-error',
  'removed',
  'etcd-refused',
  'not-running',
  'unhealthy-cluster',
  'membership-changed',
  'learner-not-ready',
  'too-many-learners',
  /** The revision in a `hash-kv` order has been compacted or does not exist yet. */
  'revision-unavailable',
  'etcd-error',
  'timeout',
] as const;
export type OrderProblem = (typeof ORDER_PROBLEMS)[number];

/** A report of the key prefixes that hold the most data. */
export const prefixReportSchema = z.object({
  kind: z.literal('measure-space'),
  /** `keys` and `bytes` count only current values, not old revisions. */
  keys: z.number().int().min(0),
  bytes: z.number().min(0),
  /** `false` if the scan timed out, in which case the report covers only the keys up to `lastKey`. */
  complete: z.boolean(),
  lastKey: z.string().nullable(),
  /** The key prefixes with the most data, up to three levels deep. Entries can overlap, such as `/a/` and `/a/b/`. */
  prefixes: z.array(z.object({ prefix: z.string(), keys: z.number().int(), bytes: z.number() })).max(64),
});
export type PrefixReport = z.infer<typeof prefixReportSchema>;

/** The data returned by a read-only order. */
const findingSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('hash-kv'), ...kvHashSchema.shape }),
  prefixReportSchema,
]);
export type Finding = z.infer<typeof findingSchema>;

export const receiptSchema = z.object({
  id: z.string(),
  outcome: z.enum(['done', 'refused', 'failed']),
  problem: z.enum(ORDER_PROBLEMS).nullable(),
  message: z.string(),
  /** The ID of the member that a `member-add` order added. */
  memberId: etcdId.nullable(),
  /** The data that the order returned, or `null` if it is absent or unrecognized. Added in protocol version 2. */
  finding: findingSchema.nullable().default(null).catch(null),
});
export type Receipt = z.infer<typeof receiptSchema>;
