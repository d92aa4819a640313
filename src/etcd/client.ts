import { X509Certificate } from 'node:crypto';
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { withDeadline } from '../base/deadline.ts';
import { describeError, hasCode } from '../base/errors.ts';
import { hasPort, portOf, withoutBrackets } from '../base/http-address.ts';
import type { Clock, HttpTransport } from '../base/ports.ts';
import type { Right } from '../base/rights.ts';
import { authenticate, mayRead, readAuthState, readRights } from './auth-calls.ts';
import { askClusterVersion, fetchClusterVersion } from './cluster-version.ts';
import { etcdErrorOf, provesQuorum } from './error-texts.ts';
import type { RootPassword } from './login.ts';
import {
  alarmMethod,
  compactMethod,
  confirmMethod,
  defragmentMethod,
  downgradeMethod,
  hashKvMethod,
  keySizesMethod,
  memberAddMethod,
  memberListMethod,
  memberPromoteMethod,
  memberRemoveMethod,
  memberUpdateMethod,
  moveLeaderMethod,
  setAlarmMethod,
  statusMethod,
  type UnaryMethod,
} from './messages.ts';
import {
  type AuthState,
  type ClientIdentity,
  type EtcdClient,
  type EtcdEndpoint,
  EtcdError,
  type KvHash,
} from './port.ts';
import { WrappingCredentials } from './wrapped-socket.ts';

/** The default call deadline. It exceeds etcd's own request timeout, which is 5 s plus two election timeouts. */
const ETCD_CALL_MS_MAX = 15_000;
/** The deadline for calls that process the entire database. Callers set a tighter limit with their signal. */
const LONG_CALL_MS_MAX = 3_600_000;
const LOGIN_MS_MAX = 5_000;
/** How long a status request waits for a login. A login needs a quorum, and the refusal shows that etcd is alive. */
const STATUS_LOGIN_MS_MAX = 1_000;
/** The maximum size of a gRPC message. Member lists and statuses are far smaller, even with seven members. */
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

const CHANNEL_OPTIONS: ChannelOptions = {
  // Without a retry policy, gRPC repeats only a call that it has not sent, or, once, whose stream the server has refused.
  // A policy could come from DNS, and would let a MemberAdd add two members.
  'grpc.service_config_disable_resolution': 1,
  // gRPC keeps what a call has sent until its first answer, and repeats none that has sent more than this.
  'grpc.per_rpc_retry_buffer_size': MESSAGE_BYTES_MAX,
  // Reconnect quickly. gRPC waits one second by default, but etcd restarts faster than that.
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.min_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  // etcd disconnects a client that pings while idle or pings more than once in 5 s (--grpc-keepalive-min-time).
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 3_000,
  'grpc.keepalive_permit_without_calls': 0,
  'grpc.max_receive_message_length': MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': MESSAGE_BYTES_MAX,
  // Ignore proxy environment variables, and give each client its own connection.
  'grpc.enable_http_proxy': 0,
  'grpc.use_local_subchannel_pool': 1,
};

/**
 * Creates a client for a single member. The client connects on the first call.
 * @param transport the HTTP client for reading the cluster version, which etcd does not report over gRPC. Pass `null`
 * if the cluster version is not needed.
 */
export function createEtcdClient(
  endpoint: EtcdEndpoint,
  clock: Clock,
  transport: HttpTransport | null = null,
): EtcdClient &
  Required<Pick<EtcdClient, 'authState'>> & {
    readonly raiseAlarm: EtcdClient['disarm'];
    rightsOf(user: string, signal: AbortSignal): Promise<readonly Right[]>;
    mayRead(key: string, signal: AbortSignal): Promise<boolean>;
  } {
  const { call, close } = openChannel(endpoint, clock);
  /** This channel has no response size limit, because --max-request-bytes may allow a single very large value. */
  let unlimited: ReturnType<typeof openChannel> | null = null;
  const callUnlimited: Call = (...args) => {
    unlimited ??= openChannel(endpoint, clock, { 'grpc.max_receive_message_length': -1 });
    return unlimited.call(...args);
  };
  return {
    status: (signal) => call(statusMethod, null, signal),
    clusterVersion: async (signal) =>
      transport === null ? null : await fetchClusterVersion(transport, endpoint.url, signal),
    authState: async (signal) => await requestAuthState({ call, transport, url: endpoint.url }, signal),
    rightsOf: (user, signal) => readRights(call, user, signal),
    mayRead: (key, signal) => mayRead(call, key, signal),
    confirmQuorum: async (signal) => {
      try {
        await call(confirmMethod, null, signal);
        return { needsUser: false };
      } catch (error) {
        if (!(error instanceof EtcdError && provesQuorum(error.message))) throw error;
        return { needsUser: error.code === 'needs-user' };
      }
    },
    members: (signal) => call(memberListMethod, null, signal),
    alarms: (signal) => call(alarmMethod, null, signal),
    memberAddLearner: async (peerUrl, signal) => {
      const member = await call(memberAddMethod, { peerUrl, isLearner: true }, signal);
      return { memberId: member.id };
    },
    memberRemove: async (memberId, signal) => void (await call(memberRemoveMethod, memberId, signal)),
    memberPromote: async (memberId, signal) => void (await call(memberPromoteMethod, memberId, signal)),
    memberUpdate: async (memberId, peerUrl, signal) =>
      void (await call(memberUpdateMethod, { memberId, peerUrl }, signal)),
    moveLeader: async (memberId, signal) => void (await call(moveLeaderMethod, memberId, signal)),
    enableDowngrade: async (to, signal) => void (await call(downgradeMethod, { to }, signal)),
    cancelDowngrade: async (signal) => void (await call(downgradeMethod, { to: null }, signal)),
    defragment: async (signal) => void (await call(defragmentMethod, null, signal, LONG_CALL_MS_MAX)),
    compact: async (revision, physical, signal) =>
      void (await call(compactMethod, { revision, physical }, signal, LONG_CALL_MS_MAX)),
    disarm: async (memberId, alarm, signal) =>
      void (await call(setAlarmMethod, { memberId, alarm, isRaised: false }, signal)),
    raiseAlarm: async (memberId, alarm, signal) =>
      void (await call(setAlarmMethod, { memberId, alarm, isRaised: true }, signal)),
    hashKv: (revision, signal) => requestHashKv(call, revision, signal),
    keySizes: async (from, countMax, signal, to = new Uint8Array([0])) =>
      await (countMax === 1 ? callUnlimited : call)(keySizesMethod, { from, to, countMax }, signal),
    close: () => {
      close();
      unlimited?.close();
    },
  };
}

/** Implements {@link EtcdClient.hashKv}. */
export async function requestHashKv(call: Call, revision: string, signal: AbortSignal): Promise<KvHash> {
  const hashAt = async (at: string) => await call(hashKvMethod, at, signal, LONG_CALL_MS_MAX);
  // For the revision of a compaction, etcd refuses a hash, or repeats the one from then. 0 means the current revision,
  // and always reads the database.
  const isCurrent = (await call(statusMethod, null, signal)).revision === revision;
  const current = isCurrent ? await hashAt('0') : null;
  return hashOf(current?.presentRevision === revision ? current : await hashAt(revision));
}

function hashOf({ hash, compactRevision }: KvHash): KvHash {
  return { hash, compactRevision };
}

/** Implements `authState`. */
export async function requestAuthState(
  {
    call,
    transport,
    url,
  }: { readonly call: Call; readonly transport: HttpTransport | null; readonly url: string },
  signal: AbortSignal,
): Promise<AuthState | null> {
  if (transport === null) return null;
  try {
    const version = await fetchClusterVersion(transport, url, signal).catch(
      async () => await askClusterVersion(call, url, signal),
    );
    return await readAuthState({ call, transport, url }, version, signal);
  } catch (cause) {
    if (cause instanceof EtcdError) throw cause;
    throw new EtcdError(signal.aborted ? 'aborted' : 'unavailable', describeError(cause), { cause });
  }
}

type Call = ReturnType<typeof openChannel>['call'];

/** Opens a gRPC channel to a member. Each call is cancelled when its signal aborts or its deadline expires. */
export function openChannel(endpoint: EtcdEndpoint, clock: Clock, options: ChannelOptions = {}) {
  const all = { ...CHANNEL_OPTIONS, ...options };
  const identityOf = (): ClientIdentity | null =>
    endpoint.url.startsWith('https:') ? (endpoint.identity?.() ?? null) : null;
  const open = (identity: ClientIdentity | null) => ({
    identity,
    client: connect(endpoint, identity, all),
  });
  let current = open(identityOf());
  const closed = new AbortController();
  const client = (): Client => {
    const identity = identityOf();
    if (identity !== current.identity && !closed.signal.aborted) {
      // Calls in progress finish on the old connection.
      current.client.close();
      current = open(identity);
    }
    return current.client;
  };
  const login = endpoint.url.startsWith('http:') || endpoint.logsInWithTls ? endpoint.login : undefined;
  const token = (): string | null => login?.token(endpoint.url) ?? null;
  return {
    client,
    hasPassword: (): boolean => login?.hasPassword() === true,
    /** The metadata for a stream. */
    metadata: (): Metadata => metadataWith(token()),
    /** Aborts when the channel is closed. */
    closed: closed.signal,
    call: async <Request, Response>(
      method: UnaryMethod<Request, Response>,
      request: Request,
      signal: AbortSignal,
      callMsMax = ETCD_CALL_MS_MAX,
    ): Promise<Response> => {
      const deadlineMs = clock.wallMs() + callMsMax;
      const limits = { signals: [signal, closed.signal], deadlineMs };
      const used = token();
      try {
        return await unary(client(), method, request, { ...limits, token: used });
      } catch (error) {
        const lacksUser = hasCode(error, 'needs-user') || (used === null && hasCode(error, 'denied'));
        if (login === undefined || !lacksUser) throw error;
        const renewal = login.renew(
          endpoint.url,
          used,
          async (secret) => await logIn(endpoint, secret, clock),
        );
        const waitMs = method.path === statusMethod.path ? STATUS_LOGIN_MS_MAX : callMsMax;
        await withDeadline(clock, waitMs, signal, async () => await renewal).catch(() => undefined);
        if (token() === used) throw error;
        // etcd checks the user before it executes a request, so the repetition is safe.
        return await unary(client(), method, request, { ...limits, token: token() });
      }
    },
    close: () => {
      closed.abort();
      current.client.close();
    },
  };
}

/** Resolves with a token, or with `null` if authentication is disabled. */
export async function logIn(
  endpoint: EtcdEndpoint,
  { user = 'root', password, voterUrl }: RootPassword,
  clock: Clock,
): Promise<string | null> {
  const { call, closed, close } = openChannel({ ...endpoint, login: undefined }, clock);
  try {
    return await withDeadline(clock, LOGIN_MS_MAX, closed, (signal) =>
      authenticate(call, { name: user, password }, signal),
    );
  } catch (error) {
    if (voterUrl === null || !(error instanceof EtcdError && error.code === 'refused-on-learner'))
      throw error;
    return await logIn({ url: voterUrl }, { user, password, voterUrl: null }, clock);
  } finally {
    close();
  }
}

function metadataWith(token: string | null): Metadata {
  const metadata = new Metadata();
  if (token !== null) metadata.set('token', token);
  return metadata;
}

function unary<Request, Response>(
  client: Client,
  method: UnaryMethod<Request, Response>,
  request: Request,
  limits: {
    readonly signals: readonly AbortSignal[];
    readonly deadlineMs: number;
    readonly token: string | null;
  },
): Promise<Response> {
  const name = method.path.slice(method.path.lastIndexOf('/') + 1);
  const { signals } = limits;
  return new Promise<Response>((resolve, reject) => {
    if (signals.some((signal) => signal.aborted)) {
      reject(new EtcdError('aborted', `${name}: aborted`));
      return;
    }
    const call = client.makeUnaryRequest(
      method.path,
      method.encode,
      (bytes: Buffer) => method.decode(bytes),
      request,
      metadataWith(limits.token),
      { deadline: limits.deadlineMs },
      (error: ServiceError | null, response?: Response) => {
        for (const signal of signals) signal.removeEventListener('abort', cancel);
        if (error !== null) reject(etcdErrorOf(name, error.code, error.details, error));
        else if (response === undefined) reject(new EtcdError('protocol', `${name}: no response`));
        else resolve(response);
      },
    );
    const cancel = () => call.cancel();
    for (const signal of signals) signal.addEventListener('abort', cancel, { once: true });
  });
}

function connect(endpoint: EtcdEndpoint, identity: ClientIdentity | null, options: ChannelOptions): Client {
  const { url, wrapSocket } = endpoint;
  const wrap = (inner: ChannelCredentials): ChannelCredentials =>
    wrapSocket ? new WrappingCredentials(inner, wrapSocket) : inner;

  if (url.startsWith('unix:')) return new Client(url, credentials.createInsecure(), options);
  const { protocol, hostname } = new URL(url);
  const target = targetOf(url);
  if (protocol !== 'https:') return new Client(target, wrap(credentials.createInsecure()), options);
  const pem = (part: keyof ClientIdentity) => (identity?.[part] ? Buffer.from(identity[part]) : null);
  const secure = credentials.createSsl(pem('ca'), pem('key'), pem('cert'), {
    checkServerIdentity: (_name, { raw }) => checkName(new X509Certificate(raw), withoutBrackets(hostname)),
  });
  // grpc-js would send an IP address as the server name, which TLS forbids. etcd ignores the name.
  return new Client(target, wrap(secure), { ...options, 'grpc.ssl_target_name_override': 'etcd' });
}

function checkName(certificate: X509Certificate, host: string): Error | undefined {
  const isAddress = /^[\d.]+$|:/.test(host);
  const match = isAddress ? certificate.checkIP(host) : certificate.checkHost(host, { subject: 'never' });
  return match === undefined ? new Error(`the server’s certificate is not for ${host}`) : undefined;
}

export function targetOf(url: string): string {
  const parsed = new URL(url);
  return `${parsed.hostname}:${hasPort(url) ? portOf(parsed) : 2379}`;
}
