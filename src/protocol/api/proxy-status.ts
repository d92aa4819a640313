import * as z from 'zod';
import { quote } from '../../base/shell-quote.ts';

/* Defines the response to the proxy's `GET /v1/status`. Clients ignore unknown fields. */

/** The places where a proxy looks for the members, in order of preference. */
export const SOURCE_NAMES = ['zookeeper', 'scheduler', 'dns', 'master'] as const;
export type SourceName = (typeof SOURCE_NAMES)[number];

/** The usual port of a proxy's status. */
export const STATUS_PORT = 23481;

const certificateProblemSchema = z.object({
  /** The name of the proxy's token, if the scheduler refuses it because of `tls revoke`. */
  revoked: z.string().nullable(),
});
export type CertificateProblem = z.infer<typeof certificateProblemSchema>;

const count = z.number().int().min(0);

const proxyMemberSchema = z.object({
  /** `null` if only the address is known. */
  slot: z.string().nullable(),
  client: z.string(),
  /** Whether the proxy may send new connections to this member. */
  usable: z.boolean(),
  /** `serving`, `draining`, or the reason why the member is not usable, such as `no-leader` or `old-epoch`. */
  state: z.string(),
  problem: z.string().nullable(),
  near: z.boolean(),
  connections: count,
});
export type ProxyMember = z.infer<typeof proxyMemberSchema>;

const sourceStatusSchema = z.object({
  name: z.string(),
  /** `unused` if the source is not configured, or is not needed at the moment. */
  state: z.enum(['ok', 'failed', 'unused']),
  /** What the source provided, or why it failed. */
  message: z.string().nullable(),
});
export type SourceStatus = z.infer<typeof sourceStatusSchema>;

const otherClusterSchema = z.object({
  /** Its UUID, or its etcd cluster ID if no supervisor is known. */
  cluster: z.string(),
  /** The source that has named it. `null` if it only answers at the address of one of the proxy's own members. */
  from: z.string().nullable(),
});
export type OtherCluster = z.infer<typeof otherClusterSchema>;

export const proxyStatusSchema = z.object({
  /** Whether a new client would be served. If a member is usable nonetheless, `warnings` has the reason. */
  ready: z.boolean(),
  /** The etcd user that the proxy's clients act as, if it is missing or has no rights. */
  lockedOut: z.string().optional(),
  listen: z.array(z.string()),
  /** The version of etcd-mesos. Absent up to release 0.6. */
  build: z.string().optional(),
  /** The cluster that the proxy follows. `cluster` and `epoch` are `null` until the proxy has found a supervisor. */
  following: z
    .object({ cluster: z.string().nullable(), epoch: count.nullable(), clusterId: z.string().nullable() })
    .nullable(),
  /** Present if the proxy has found a cluster in the place of its own, as after a reinstall. It does not follow it. */
  otherCluster: otherClusterSchema.optional(),
  /** The newest endpoint view, or `null` if the proxy has never had one. */
  view: z
    .object({
      framework: z.string(),
      epoch: count,
      generation: count,
      counter: count,
      /** `zookeeper` or `scheduler`. It is `saved` if no source has confirmed the view since the proxy started. */
      from: z.string(),
    })
    .nullable(),
  /** Absent if the proxy has no token, and so forwards all bytes as they are. */
  tls: z
    .object({
      /** Whether the scheduler has said that plain connections are needed, because TLS is off or being switched. */
      allowsPlain: z.boolean(),
      /** `name` is the etcd user, and `authority` is the ID of the CA. */
      certificate: z.object({ name: z.string(), authority: z.string(), notAfterMs: z.number() }).nullable(),
      /** Present if the last request for a certificate has failed. Absent up to release 0.7. */
      problem: certificateProblemSchema.optional(),
    })
    .optional(),
  members: z.array(proxyMemberSchema),
  sources: z.array(sourceStatusSchema),
  connections: z.object({
    open: count,
    /** The clients that are waiting for a usable member. */
    waiting: count,
    accepted: count,
    /** Failed attempts to connect to a member. */
    failed: count,
    /** The requests that the proxy has ended after a leader was lost. Absent if the proxy is too old for that. */
    requestsEnded: count.optional(),
    /** The connections that the proxy has ended, keyed by the reason. */
    ended: z.record(z.string(), count),
  }),
  warnings: z.array(z.string()),
});
export type ProxyStatus = z.infer<typeof proxyStatusSchema>;

export const hasUsableMember = ({ members }: Pick<ProxyStatus, 'members'>): boolean =>
  members.some(({ usable }) => usable);

export function describeLockout(user: string): string {
  return `etcd refuses the proxy’s clients, because the user ${user} is missing or has no role with a permission`;
}

export function adviceForLockout(user: string): readonly string[] {
  const name = quote(user);
  return [
    'As etcd’s root, create the user if it is missing, and give it a role. Kubernetes needs the role root.',
    'For a certificate of root, see docs/authentication.md#etcd.',
    `  etcdctl user add ${name} --no-password`,
    `  etcdctl user grant-role ${name} ROLE`,
  ];
}

export function adviceForRevoked(name: string): readonly string[] {
  return [
    'If their token has leaked, replace it first. See docs/proxy.md#replace-the-token.',
    `Otherwise run this with the cluster’s directory: etcd-mesos tls readmit ${quote(name)}`,
  ];
}
