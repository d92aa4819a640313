import { readBody } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { withTls } from '../../base/http-address.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import type { Right } from '../../base/rights.ts';
import type { MemberStatus, Probe } from '../../protocol/member-status.ts';
import { type Members, MembersError, type StatusWait } from '../../protocol/members-port.ts';
import { alarmsIn, isMoveAlarm } from '../../protocol/record/move.ts';
import { EPOCH_INDEXES } from '../../protocol/recovery/jobs.ts';
import { type ReadReport, readReportOf } from '../../protocol/serving.ts';
import { servesTls } from '../../protocol/tls/member-tls.ts';
import type { CertificateKeeper } from '../certificate/certificate-keeper.ts';
import { ProxyError } from '../proxy-error.ts';
import type { MemberAddress } from './address.ts';

/** What a member says about itself. `cluster`, `slot`, `seat` and `epoch` are `null` if etcd was asked directly. */
export interface MemberReport {
  readonly cluster: string | null;
  readonly slot: string | null;
  readonly seat: string | null;
  /**
   * The latest epoch that has begun, as far as the supervisor knows. The member's data may be from an earlier epoch.
   */
  readonly epoch: number | null;
  /** The etcd cluster ID of the data in that epoch, or `null` if the member has none yet. */
  readonly clusterId: string | null;
  readonly revision: bigint;
  /** Set if etcd was asked directly. `true` proves that the cluster did not begin empty. */
  readonly beganWithData?: boolean;
  readonly health: Health;
  /** How long ago the supervisor observed `health`. */
  readonly ageMs: number;
  readonly reads: ReadReport;
  /** `null` if etcd's status is not known. */
  readonly raft: { readonly term: bigint; readonly role: 'leader' | 'follower' | 'leaderless' } | null;
  /** What a long poll waits to change. `null` if the member can only be polled. */
  readonly sequence: number | null;
  /** Set while the supervisor asks the proxies to hold their requests. */
  readonly handover: number | null;
  /** The last term that this member has ended by handing its leadership over. */
  readonly handedOverTerm?: bigint | undefined;
  /** Set while the supervisor asks the proxies to use other members. */
  readonly isPausing?: true | undefined;
  /** Set if a supervisor says so. A member that serves both schemes is published as `http`. */
  readonly servesTls?: boolean;
  /** Whether etcd's authentication is enabled. Usually only the leader's supervisor knows. */
  readonly hasUsers?: boolean | undefined;
}

/**
 * `quorum` means that a linearizable read has succeeded. `leader` only means that the member knows a leader. A `fenced`
 * member has the alarm of a move.
 */
export type Health =
  | 'quorum'
  | 'leader'
  | 'no-leader'
  | 'learner'
  | 'defragmenting'
  | 'bad-data'
  | 'fenced'
  | 'down';

export const knowsLeader = ({ health }: MemberReport): boolean => health === 'quorum' || health === 'leader';

/** Supervisors before release 0.5 announce no pause, and report only the defragmentation itself. */
export const isPaused = (report: MemberReport | null): boolean =>
  report?.isPausing === true || report?.health === 'defragmenting';

type EtcdStatus = Pick<Probe, 'clusterId' | 'memberId' | 'revision' | 'leaderId' | 'raftTerm' | 'isLearner'>;

/** The part of an etcd client that a check needs. */
export interface Etcd {
  status(
    signal: AbortSignal,
  ): Promise<EtcdStatus & Pick<Probe, 'raftIndex'> & { readonly errors: readonly string[] }>;
  /** Also resolves if etcd has confirmed the quorum, and then refuses the caller's user. */
  confirmQuorum(signal: AbortSignal): Promise<unknown>;
  rightsOf(user: string, signal: AbortSignal): Promise<readonly Right[]>;
  mayRead(key: string, signal: AbortSignal): Promise<boolean>;
  close(): void;
}

export interface AskPorts {
  readonly clock: Clock;
  readonly members: Pick<Members, 'status'>;
  readonly openEtcd: (url: string) => Promise<Etcd>;
  /** Reaches etcd's HTTP routes with the proxy's certificate. */
  readonly etcdHttp: HttpTransport;
  readonly keeper: Pick<CertificateKeeper, 'accessTo' | 'noteRefusal'> | null;
}

/** Asks the member's supervisor. Asks etcd itself only if DNS has not named a supervisor. */
export async function askMember(
  ports: Omit<AskPorts, 'etcdHttp'>,
  { supervisor, client }: MemberAddress,
  wait: StatusWait | null,
  signal: AbortSignal,
): Promise<MemberReport> {
  const access = ports.keeper?.accessTo(client.startsWith('https:'));
  if (access?.kind === 'none') throw new ProxyError('no-certificate', access.why);
  const url = access?.kind === 'tls' ? withTls(supervisor ?? client) : (supervisor ?? client);
  const noteRefusal = (error: unknown): never => {
    // A supervisor completes the handshake with a revoked certificate, and then responds with an error.
    if (access?.kind === 'tls' && error instanceof MembersError && error.code === 'closed')
      ports.keeper?.noteRefusal(error.message);
    throw error;
  };
  if (supervisor !== null) return reportOf(await ports.members.status(url, wait, signal).catch(noteRefusal));
  const etcd = await ports.openEtcd(url);
  return await askEtcd(etcd, client, ports.clock, signal).finally(() => etcd.close());
}

/** etcd's own health check does a linearizable read. Unlike {@link askEtcd}, it needs no gRPC client, which is slow to load. */
export async function isEtcdHealthy(
  { etcdHttp, keeper }: Pick<AskPorts, 'etcdHttp' | 'keeper'>,
  { client }: MemberAddress,
  signal: AbortSignal,
): Promise<boolean> {
  const url = keeper?.accessTo(client.startsWith('https:')).kind === 'tls' ? withTls(client) : client;
  return (await readHealth(etcdHttp, url, signal)) === 'true';
}

/** Returns `true`, or else etcd's whole answer. NOSPACE does not count, because all members have it, and still serve reads. */
export async function readHealth(http: HttpTransport, client: string, signal: AbortSignal): Promise<string> {
  const url = `${client}/health?exclude=NOSPACE`;
  const { status, body } = await http.request({ method: 'GET', url, headers: {}, signal });
  const { text } = await readBody(body, HEALTH_BYTES_MAX);
  return text.includes('"health":"true"') && status === 200 ? 'true' : `${status} ${text}`;
}
const HEALTH_BYTES_MAX = 1024;

/** The read must end well before the whole check times out. */
const READ_MS_MAX = 1_500;

export async function askEtcd(
  etcd: Etcd,
  url: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<MemberReport> {
  const before = await etcd.status(signal);
  const mayRead = before.leaderId !== null && !before.isLearner;
  const hasPassed =
    mayRead &&
    (await withDeadline(clock, READ_MS_MAX, signal, (within) => etcd.confirmQuorum(within)).then(
      () => true,
      () => false,
    ));
  // A read that waits for a lost leader fails as soon as there is a new one.
  const status = mayRead && !hasPassed ? await etcd.status(signal) : before;
  const { clusterId, revision, leaderId, isLearner, errors } = status;
  const asVoter = leaderId === null ? 'no-leader' : hasPassed ? 'quorum' : 'leader';
  const health = alarmsIn(errors).some(isMoveAlarm) ? 'fenced' : isLearner ? 'learner' : asVoter;
  return {
    ...directReportOf(url, health, clusterId),
    revision: BigInt(revision),
    // Each revision that is written takes an entry of the log, and each epoch begins a new log.
    beganWithData: BigInt(revision) > BigInt(status.raftIndex) % BigInt(EPOCH_INDEXES),
    raft: raftOf(status),
  };
}

export function directReportOf(url: string, health: Health, clusterId: string | null): MemberReport {
  return {
    ...{ cluster: null, slot: null, seat: null, epoch: null, clusterId, revision: 0n },
    ...{ health, ageMs: 0, raft: null, sequence: null, handover: null },
    reads: {
      process: health === 'learner' || health === 'fenced' ? null : url,
      isBusy: false,
      passAgeMs: health === 'quorum' ? 0 : null,
      appliedIndex: null,
    },
  };
}

function reportOf(status: MemberStatus): MemberReport {
  const { cluster, slot, seat, identity, fence, probe } = status;
  const epoch = Math.max(fence.epoch, identity?.epoch ?? 0);
  return {
    ...{ cluster, slot, seat, epoch },
    clusterId: identity?.epoch === epoch ? (probe?.clusterId ?? identity.clusterId) : null,
    revision: BigInt(probe?.revision ?? 0),
    health: healthOf(status),
    ageMs: probe?.ageMs ?? 0,
    reads: readReportOf(status),
    raft: probe && raftOf(probe),
    sequence: status.handover === undefined ? null : status.sequence,
    handover: status.handover ?? null,
    handedOverTerm: status.handedOverTerm === undefined ? undefined : BigInt(status.handedOverTerm),
    isPausing: status.isPausing,
    servesTls: servesTls({ tls: status.tls?.running ?? undefined }),
    hasUsers: status.login?.isRequired ?? undefined,
  };
}

function raftOf({ raftTerm, leaderId, memberId }: EtcdStatus): MemberReport['raft'] {
  const role = leaderId === null ? 'leaderless' : leaderId === memberId ? 'leader' : 'follower';
  return { term: BigInt(raftTerm), role };
}

function healthOf({ phase, dataProblem, busy, needsUser, probe }: MemberStatus): Health {
  if (dataProblem !== null || probe?.alarms.some(isCorruptionOf(probe.memberId)) === true) return 'bad-data';
  if (phase !== 'running') return 'down';
  if (busy !== null) return 'defragmenting';
  if (needsUser?.quorum === true) return 'quorum';
  if (probe === null) return needsUser === null ? 'down' : 'no-leader';
  if (probe.isLearner) return 'learner';
  if (probe.leaderId === null) return 'no-leader';
  return probe.confirmedMembers === null ? 'leader' : 'quorum';
}

const isCorruptionOf =
  (member: string) =>
  ({ memberId, alarm }: { readonly memberId: string; readonly alarm: string }): boolean =>
    alarm === 'CORRUPT' && memberId === member;
