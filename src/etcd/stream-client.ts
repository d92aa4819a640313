import type { ClientDuplexStream, ClientReadableStream, ServiceError } from '@grpc/grpc-js';
import type { Clock, HttpTransport } from '../base/ports.ts';
import { confirmRootMethod } from './auth-calls.ts';
import { openChannel, requestAuthState, requestHashKv } from './client.ts';
import { etcdErrorOf } from './error-texts.ts';
import { EventCollector, USUAL_EVENTS_MAX } from './event-list.ts';
import {
  confirmMethod,
  headerOf,
  hexOf,
  setAlarmMethod,
  statusMethod,
  type UnaryMethod,
} from './messages.ts';
import { type EtcdEndpoint, EtcdError, type StreamClient, type WatchResponse } from './port.ts';
import {
  asBytes,
  bytesOf,
  decodeFields,
  encodeFields,
  type ProtoValue,
  textOf,
  uint64Of,
  visitFields,
} from './protobuf.ts';
import { fetchQuotaMetric, quotaMethod } from './quota.ts';

/**
 * The HTTP/2 flow-control window. The window also limits how much data is buffered for a slow reader. The default of 64
 * KiB holds only two snapshot messages, so a download would keep waiting for network round trips.
 */
const FLOW_CONTROL_BYTES = 4 * 1024 * 1024;

/** The limit for a watch response. It is above any --max-request-bytes, and holds a million deletions of 120-byte keys. */
export const ANSWER_BYTES_MAX = 128 * 1024 * 1024;

const SNAPSHOT_PATH = '/etcdserverpb.Maintenance/Snapshot';
const WATCH_PATH = '/etcdserverpb.Watch/Watch';

/** Using this value as both the key and the range end selects all keys. */
const EVERY_KEY = new Uint8Array([0]);

/** Creates a client for a single member. The client connects on the first call. Only `authState` and `quotaBytes` use `transport`. */
export function createStreamClient(
  endpoint: EtcdEndpoint,
  clock: Clock,
  transport: HttpTransport | null = null,
): StreamClient {
  const { client, call, closed, close, hasPassword, metadata } = openChannel(endpoint, clock, {
    'grpc-node.flow_control_window': FLOW_CONTROL_BYTES,
    'grpc.max_receive_message_length': ANSWER_BYTES_MAX,
  });
  /** A stream cannot be repeated, so a read comes first, which replaces a missing or dead token. */
  async function* loggedIn<T>(
    signal: AbortSignal,
    stream: AsyncIterable<T>,
  ): AsyncGenerator<T, void, undefined> {
    // The user of a certificate may be allowed to read, and yet not to take a snapshot.
    const method = endpoint.logsInWithTls ? confirmRootMethod : confirmMethod;
    if (hasPassword()) await call(method, null, signal).catch(() => undefined);
    yield* stream;
  }
  return {
    status: (signal) => call(statusMethod, null, signal),
    raiseAlarm: async (memberId, alarm, signal) =>
      void (await call(setAlarmMethod, { memberId, alarm, isRaised: true }, signal)),
    snapshot: (signal) =>
      loggedIn(
        signal,
        readResponses('Snapshot', [signal, closed], () =>
          client().makeServerStreamRequest(
            SNAPSHOT_PATH,
            () => encodeFields([]),
            decodeBlob,
            null,
            metadata(),
            {},
          ),
        ),
      ),
    watchAll: (startRevision, signal, isWhole = false) => {
      const unread = new UnreadAnswers(isWhole ? ANSWER_BYTES_MAX : Number.POSITIVE_INFINITY);
      const responses = readResponses('Watch', [signal, closed], () => {
        // Without `hasleader`, the watch would silently stall when the member loses its leader.
        const headers = metadata();
        headers.set('hasleader', 'true');
        const stream: ClientDuplexStream<Buffer, WatchResponse> = client().makeBidiStreamRequest(
          WATCH_PATH,
          (request: Buffer) => request,
          (bytes: Buffer) => unread.decode(bytes),
          headers,
          {},
        );
        stream.write(watchRequest(startRevision, isWhole));
        return stream;
      });
      return loggedIn(signal, untilCancelled(responses, unread, isWhole ? clock : null));
    },
    // `leaseTtlMethod` wraps the nullable TTL in an object, because grpc-js treats `null` as a missing response.
    leaseTtl: async (leaseId, signal) => (await call(leaseTtlMethod, leaseId, signal)).grantedSeconds,
    quotaBytes: async (signal) => {
      const { quotaBytes } = await call(quotaMethod, null, signal);
      return quotaBytes ?? (transport && (await fetchQuotaMetric(transport, endpoint.url, signal)));
    },
    hashKv: (revision, signal) => requestHashKv(call, revision, signal),
    authState: async (signal) => await requestAuthState({ call, transport, url: endpoint.url }, signal),
    close,
  };
}

/** grpc-js reads 16 responses ahead, whatever their size. This fails the stream before they take too much memory. */
class UnreadAnswers {
  readonly #sizes: number[] = [];
  #roomBytes: number;

  constructor(bytesMax: number) {
    this.#roomBytes = bytesMax;
  }

  decode(bytes: Buffer): WatchResponse {
    // No response may follow one that was dropped, because it would look like a gap.
    this.#roomBytes =
      bytes.length > this.#roomBytes ? Number.NEGATIVE_INFINITY : this.#roomBytes - bytes.length;
    // These are grpc-js's words for a single response, so the error gets the same code.
    if (this.#roomBytes < 0) throw new Error('message larger than max, with those that are unread');
    this.#sizes.push(bytes.length);
    return decodeWatchAnswer(bytes);
  }

  noteRead(): void {
    this.#roomBytes += this.#sizes.shift() ?? 0;
  }
}

/** Encodes a WatchCreateRequest for all keys, with progress notifications. */
function watchRequest(startRevision: bigint, isWhole: boolean): Buffer {
  const create = encodeFields([
    [1, EVERY_KEY],
    [2, EVERY_KEY],
    [3, startRevision],
    [4, true],
    [8, !isWhole],
  ]);
  return encodeFields([[1, create]]);
}

export const leaseTtlMethod: UnaryMethod<bigint, { readonly grantedSeconds: bigint | null }> = {
  path: '/etcdserverpb.Lease/LeaseTimeToLive',
  encode: (leaseId) => encodeFields([[1, leaseId]]),
  decode: (bytes) => {
    const fields = decodeFields(bytes);
    // The TTL is -1 if the lease does not exist.
    const isGone = BigInt.asIntN(64, uint64Of(fields, 3)) < 0n;
    return { grantedSeconds: isGone ? null : uint64Of(fields, 4) };
  },
};

function decodeBlob(bytes: Buffer): Uint8Array {
  return bytesOf(decodeFields(bytes), 3).at(-1) ?? new Uint8Array();
}

function decodeWatchAnswer(bytes: Buffer): WatchResponse {
  const [fields, events] = [new Map<number, ProtoValue[]>(), new EventCollector()];
  visitFields(bytes, (number, value) => {
    if (number === 11) events.push(asBytes(value, number));
    else fields.set(number, [value]);
  });
  const header = headerOf(fields);
  return {
    clusterId: hexOf(uint64Of(header, 1)),
    memberId: hexOf(uint64Of(header, 2)),
    revision: uint64Of(header, 3),
    created: uint64Of(fields, 3) !== 0n,
    cancelled: uint64Of(fields, 4) !== 0n,
    compactRevision: uint64Of(fields, 5),
    cancelReason: textOf(fields, 6),
    isFragment: uint64Of(fields, 7) !== 0n,
    events: events.finish(),
  };
}

/** Ends the iteration when etcd cancels the watch. etcd itself leaves the gRPC stream open after a cancellation. */
async function* untilCancelled(
  responses: AsyncIterable<WatchResponse>,
  unread: UnreadAnswers,
  splitBy: Clock | null,
): AsyncGenerator<WatchResponse, void, undefined> {
  for await (const response of responses) {
    unread.noteRead();
    if (splitBy !== null && response.events.length > USUAL_EVENTS_MAX) yield* fragmentsOf(response, splitBy);
    else yield response;
    if (response.cancelled) return;
  }
}

/** Reading a million events takes seconds. The pauses let the process keep its sessions meanwhile. */
async function* fragmentsOf(
  response: WatchResponse,
  clock: Clock,
): AsyncGenerator<WatchResponse, void, undefined> {
  let events: Uint8Array[] = [];
  for (const event of response.events) {
    if (events.length === USUAL_EVENTS_MAX) {
      yield { ...response, events, isFragment: true };
      events = [];
      await clock.sleep(0);
    }
    events.push(event);
  }
  yield { ...response, events };
}

/** Yields the responses of a stream one at a time, so that a slow reader applies backpressure to the member. */
async function* readResponses<Answer>(
  name: string,
  signals: readonly AbortSignal[],
  open: () => ClientReadableStream<Answer>,
): AsyncGenerator<Answer, void, undefined> {
  if (signals.some((signal) => signal.aborted)) throw new EtcdError('aborted', `${name}: aborted`);
  const stream = open();
  const cancel = (): void => stream.cancel();
  // Ignore errors that arrive after the iteration has finished.
  stream.on('error', () => undefined);
  for (const signal of signals) signal.addEventListener('abort', cancel, { once: true });
  try {
    for await (const response of stream) yield response as Answer;
  } catch (error) {
    if (error instanceof EtcdError) throw error;
    const { code, details } = error as ServiceError;
    throw etcdErrorOf(name, code, details ?? '', error);
  } finally {
    for (const signal of signals) signal.removeEventListener('abort', cancel);
    stream.cancel();
  }
}
