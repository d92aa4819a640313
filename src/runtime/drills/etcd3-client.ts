import { type CallOptions, InterceptingCall, status } from '@grpc/grpc-js';
import { Etcd3, GRPCResourceExhastedError, type IKeyValue, type IOptions, type IWatchResponse } from 'etcd3';
import { type Connect, type DrillClient, NO_END, type StoredKey } from '../../drills/drill-client.ts';

/** How a drill reaches etcd. */
export interface EtcdAccess {
  /** The address of a proxy. */
  readonly url: string;
  readonly tls: { readonly ca: Buffer; readonly cert: Buffer; readonly key: Buffer } | null;
  readonly user: { readonly name: string; readonly password: string } | null;
}

/** A larger response is refused before it is read, which bounds the memory of a drill. */
const RESPONSE_BYTES_MAX = 32 * 1024 ** 2;
const LOGIN_MS_MAX = 5_000;

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;
/** etcd3's retries could apply a write twice, and its circuit breaker would lengthen every pause by five seconds. */
const ONE_ATTEMPT = { execute: async (attempt: () => unknown) => await attempt() } as Policy;

export function connectorFor(access: EtcdAccess): Connect {
  return ({ url = access.url, lease = null } = {}) => clientOf(etcd3For({ ...access, url }), lease);
}

export function etcd3For({ url, tls, user }: EtcdAccess): Etcd3 {
  const callOptions = (): CallOptions => ({ deadline: Date.now() + LOGIN_MS_MAX });
  return new Etcd3({
    hosts: url,
    ...(tls && { credentials: { rootCertificate: tls.ca, certChain: tls.cert, privateKey: tls.key } }),
    ...(user && { auth: { username: user.name, password: user.password, callOptions } }),
    faultHandling: { global: ONE_ATTEMPT, host: () => ONE_ATTEMPT },
    grpcOptions: {
      'grpc.enable_http_proxy': 0,
      'grpc.enable_channelz': 0,
      // Every member's certificate has this name. Node.js warns if the name in a handshake is an IP address.
      ...(tls && { 'grpc.ssl_target_name_override': 'localhost' }),
      // Clients that share connections would also share their reconnection delays.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': RESPONSE_BYTES_MAX,
      'grpc-node.flow_control_window': RESPONSE_BYTES_MAX / 8,
    },
  });
}

function clientOf(etcd: Etcd3, lease: string | null): DrillClient {
  const put = (key: string, value: Buffer, signal: AbortSignal) =>
    etcd.kv.put({ key: Buffer.from(key), value, lease: lease ?? 0 }, endingWith(signal));
  const page: DrillClient['page'] = async (from, to, limit, signal) => {
    const range = { key: Buffer.from(from), range_end: Buffer.from(to), limit };
    const { header, kvs } = await etcd.kv.range(range, endingWith(signal));
    return { revision: BigInt(header.revision), keys: kvs.map(storedKeyOf) };
  };
  return {
    page,
    put: async (key, value, signal) => (await put(key, Buffer.from(value), signal)).header,
    range: async (from, to, countMax, signal) =>
      (await page(Buffer.from(from), Buffer.from(to), countMax, signal)).keys.map((stored) => ({
        key: Buffer.from(stored.key).toString(),
        value: Buffer.from(stored.value).toString(),
        modRevision: String(stored.modRevision),
      })),
    watch: (...range) => watch(etcd, ...range),
    fill: async (key, sizeBytes, signal) => {
      try {
        await put(key, Buffer.alloc(sizeBytes), signal);
        return true;
      } catch (error) {
        if (error instanceof GRPCResourceExhastedError) return false;
        throw error;
      }
    },
    deleteAll: async (signal) => {
      const everything = { key: Buffer.from(NO_END), range_end: Buffer.from(NO_END) };
      await etcd.kv.deleteRange(everything, endingWith(signal));
    },
    members: async (signal) =>
      (await etcd.cluster.memberList({}, endingWith(signal))).members.map(({ ID, isLearner }) => ({
        id: BigInt(ID).toString(16),
        isLearner,
      })),
    ownRevision: async (signal) =>
      BigInt((await etcd.maintenance.status(endingWith(signal))).header.revision),
    close: () => etcd.close(),
  };
}

/** Uses the bare stream. etcd3's own watcher reconnects by itself, and can skip events when it does. */
async function* watch(
  etcd: Etcd3,
  ...[from, to, after, signal]: Parameters<DrillClient['watch']>
): ReturnType<DrillClient['watch']> {
  const stream = await etcd.watchClient.watch(endingWith(signal, { needsLeader: true }));
  const range = { key: Buffer.from(from), range_end: Buffer.from(to) };
  stream.write({ create_request: { ...range, start_revision: String(after + 1n) } });
  try {
    for await (const response of stream as unknown as AsyncIterable<IWatchResponse>) {
      if (response.compact_revision !== '0') yield 'compacted';
      if (response.canceled) return;
      yield response.events.map(({ kv, type }) => ({
        key: kv.key.toString(),
        revision: BigInt(kv.mod_revision),
        isDeletion: String(type).toUpperCase() === 'DELETE',
      }));
    }
  } finally {
    stream.cancel();
  }
}

/** @param options.needsLeader makes a member without a leader end the call, as Kubernetes does for its watches */
export function endingWith(signal: AbortSignal, { needsLeader = false } = {}): CallOptions {
  return {
    interceptors: [
      (options, next) => {
        // With this status, etcd3 keeps the connection. Moving a client away from a bad member is the proxy's job.
        const cancel = (): void => call.cancelWithStatus(status.FAILED_PRECONDITION, 'the drill gave up');
        const call = new InterceptingCall(next(options), {
          start: (metadata, _listener, proceed) => {
            if (needsLeader) metadata.set('hasleader', 'true');
            proceed(metadata, {
              onReceiveStatus: (result, deliver) => {
                signal.removeEventListener('abort', cancel);
                deliver(result);
              },
            });
            if (signal.aborted) cancel();
            else signal.addEventListener('abort', cancel, { once: true });
          },
        });
        return call;
      },
    ],
  };
}

function storedKeyOf(kv: IKeyValue): StoredKey {
  return {
    key: kv.key,
    value: kv.value,
    createRevision: BigInt(kv.create_revision),
    modRevision: BigInt(kv.mod_revision),
    version: BigInt(kv.version),
    hasLease: kv.lease !== '0',
  };
}
