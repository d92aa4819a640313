import * as z from 'zod';
import { hostPort } from '../base/http-address.ts';
import { slotName } from './identifiers.ts';
import { peerSchemeOf, type Staged, servesPlain, servesTls } from './tls/member-tls.ts';

/** The environment variable that passes a JSON-encoded {@link Launch} to a member's task. */
export const LAUNCH_VARIABLE = 'ETCD_MESOS_LAUNCH';
/** Passes the launch's `etcd.flags`, because the supervisors of earlier releases refuse a field that they do not know. */
export const FLAGS_VARIABLE = 'ETCD_MESOS_LAUNCH_FLAGS';
/** The task's memory in MiB. With cgroups v2, Mesos limits the parent of the task's cgroup, so Node.js sees no limit. */
export const MEMORY_VARIABLE = 'ETCD_MESOS_LAUNCH_MEM';

/**
 * The version of the scheduler-supervisor protocol, which covers statuses, orders and receipts. A request for a status
 * names it, because a supervisor of release 0.9 would otherwise answer in version 1.
 */
export const PROTOCOL_VERSION = 2;
/**
 * The version of the {@link Launch} format. It is independent of the protocol version, so that a new scheduler can
 * still launch old supervisors. Bump this version only for changes that old supervisors cannot parse.
 */
export const LAUNCH_VERSION = 1;

/**
 * The settings of etcd that all members share. Launches and records hold them, and earlier releases refuse an unknown
 * field or a value beyond these limits. So the schema is not derived from the options, and a new setting goes in `flags`.
 */
export const etcdOptions = z.strictObject({
  heartbeatIntervalMs: z.number().int().min(10).max(5000).default(100),
  electionTimeoutMs: z.number().int().min(50).max(50_000).default(1000),
  quotaBytes: z
    .number()
    .int()
    .min(16 * 1024 * 1024)
    .max(64 * 1024 ** 3)
    .default(2 * 1024 ** 3),
  snapshotCount: z.number().int().min(10).max(1_000_000).default(10_000),
  /** Further flags for etcd, separated by single spaces. Absent if there are none. */
  flags: z.string().min(1).optional(),
});
export type EtcdOptions = z.infer<typeof etcdOptions>;

export interface Endpoint {
  /** Defaults to `http`. */
  readonly scheme?: 'http' | 'https' | undefined;
  readonly host: string;
  readonly port: number;
}

export function urlOf({ scheme = 'http', host, port }: Endpoint): string {
  return `${scheme}://${hostPort(host, port)}`;
}

const port = z.number().int().min(1).max(65535);

/** The configuration of a supervisor. Never put secrets here, because the Mesos master's API exposes all fields. */
export const launchSchema = z.strictObject({
  protocol: z.literal(LAUNCH_VERSION),
  framework: z.string().min(1),
  /** The UUID that the scheduler created for the cluster. */
  cluster: z.string().min(1),
  slot: slotName,
  /** The ID of the seat that the task runs on. */
  seat: z.string().min(1),
  /** The Mesos task ID, which changes every time the member is launched. */
  task: z.string().min(1),
  /** The schedulers' Ed25519 public key, as base64-encoded SPKI DER. */
  schedulerKey: z.string().min(1),
  volume: z.strictObject({
    /** The volume's path, relative to the sandbox. The sandbox is the supervisor's working directory. */
    path: z.string().min(1),
    /** The Mesos persistence ID. The supervisor writes it to a new volume and verifies it on later starts. */
    id: z.string().min(1),
  }),
  /** A separate volume for etcd's write-ahead log. If absent, the log is stored with the database. */
  wal: z.strictObject({ path: z.string().min(1), id: z.string().min(1) }).optional(),
  /** Set if the member has no volume. Its data is then kept in the sandbox and lost when the task terminates. */
  storage: z.literal('sandbox').optional(),
  /** The agent's IP address or host name, which peers and clients connect to. */
  host: z.string().min(1),
  ports: z.strictObject({ peer: port, client: port, supervisor: port }),
  /** The path to the etcd binary, or a name to look up in PATH. */
  etcdBinary: z.string().min(1),
  /**
   * The version that `etcdBinary` must have. Set only for images, because a tag may later point to a different image.
   */
  etcdVersion: z.string().min(1).optional(),
  etcd: etcdOptions,
});
export type Launch = z.infer<typeof launchSchema>;

/** Completes a launch with the value of {@link FLAGS_VARIABLE}. */
export function withFlags(launch: Launch, flags: string | undefined): Launch {
  return flags ? { ...launch, etcd: { ...launch.etcd, flags } } : launch;
}

/** The address fields that `Seat` and `Launch` have in common. */
interface Located<Port extends keyof Launch['ports']> extends Staged {
  readonly host: string;
  readonly ports: Readonly<Record<Port, number>>;
}

function urlAt<Port extends keyof Launch['ports']>(
  member: Located<Port>,
  port: Port,
  isSecure: boolean,
): string {
  return urlOf({ scheme: isSecure ? 'https' : 'http', host: member.host, port: member.ports[port] });
}

export const peerUrlOf = (member: Located<'peer'>): string =>
  urlAt(member, 'peer', peerSchemeOf(member) === 'https');
/** The URL is `http` as long as the member serves that. */
export const clientUrlOf = (member: Located<'client'>): string =>
  urlAt(member, 'client', !servesPlain(member));
/** The URL is `https` as soon as the member serves that. It is for clients that hold a certificate. */
export const securestClientUrlOf = (member: Located<'client'>): string =>
  urlAt(member, 'client', servesTls(member));
export const supervisorUrlOf = (member: Located<'supervisor'>): string =>
  urlAt(member, 'supervisor', !servesPlain(member));

/** Whether one of `urls` has the host and port of `url`. A member keeps its address when its scheme changes. */
export function includesAddress(urls: readonly string[], url: string): boolean {
  const addressOf = (one: string): string => one.slice(one.indexOf(':'));
  return urls.some((one) => addressOf(one) === addressOf(url));
}
