import { orAborted, startDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { optionName, sentences } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import { errorOfNumber, ZooKeeperError } from './errors.ts';
import { readFrames } from './jute.ts';
import {
  authenticateRequest,
  connectFrame,
  type Request,
  readConnectResponse,
  readResponse,
  readWatchEvent,
  requestFrame,
  type SessionTicket,
  syncRequest,
  XID_AUTHENTICATE,
  XID_EVENT,
} from './messages.ts';
import type { DigestCredentials } from './port.ts';
import { createWatches } from './watches.ts';

/** Opens TCP connections. Tests can substitute their own implementation. */
export interface Sockets {
  /** Resolves once connected. Rejects if the connection fails or `signal` aborts. */
  connect(address: ServerAddress, signal: AbortSignal): Promise<Socket>;
}
export interface ServerAddress {
  readonly host: string;
  readonly port: number;
}
export interface Socket {
  /**
   * The received bytes. Iterate only once. Iteration ends at EOF, and throws if the socket fails or is closed locally.
   */
  readonly incoming: AsyncIterable<Uint8Array>;
  /** Buffers the bytes without backpressure, so the caller must limit the amount of data in flight. */
  write(bytes: Uint8Array): void;
  /** Closes the socket immediately. Idempotent. */
  close(): void;
}

export interface ConnectionOptions {
  readonly sockets: Sockets;
  readonly clock: Clock;
  readonly address: ServerAddress;
  readonly ticket: SessionTicket;
  /** The requested session timeout. */
  readonly timeoutMs: number;
  readonly credentials: DigestCredentials | null;
}

/** Bounds for the connection timeout. The handshake and authentication count towards that timeout. */
const ATTEMPT_MS_MIN = 500;
const ATTEMPT_MS_MAX = 5_000;

const PENDING_MAX = 1_000;
const PENDING_BYTES_MAX = 16 * 1024 * 1024;
/** Maximum size of one request. Matches the server's default `jute.maxbuffer`. */
const REQUEST_BYTES_MAX = 1024 * 1024 - 1;
/**
 * The heartbeat interval, response timeout and polling interval are fractions of the session timeout. If a server stops
 * responding, the client must notice early enough to move to another server before the session expires.
 */
const HEARTBEAT_DIVISOR = 8;
const RESPONSE_TIMEOUT_DIVISOR = 4;
const POLL_DIVISOR = 16;

interface Pending {
  readonly xid: number;
  readonly sentMs: number;
  readonly sizeBytes: number;
  settle(error: ZooKeeperError | null, frame: ReturnType<typeof readResponse> | null): void;
}

/**
 * Connects and performs the handshake. Returns `null` if the server reports that the session has expired.
 * @throws ZooKeeperError `not-connected`, `auth-failed`, `malformed`, `aborted`
 */
export async function openConnection(
  options: ConnectionOptions,
  signal: AbortSignal,
): Promise<Connection | null> {
  const { clock, address } = options;
  const server = `${address.host}:${address.port}`;
  const attemptMs = Math.min(ATTEMPT_MS_MAX, Math.max(ATTEMPT_MS_MIN, Math.round(options.timeoutMs / 6)));
  const deadline = startDeadline(clock, attemptMs, signal);
  let socket: Socket | null = null;
  try {
    socket = await orAborted(deadline.signal, options.sockets.connect(address, deadline.signal));
    const frames = readFrames(socket.incoming);
    const sentMs = clock.monotonicMs();
    socket.write(connectFrame(options.ticket, options.timeoutMs));
    const first = await orAborted(deadline.signal, frames.next());
    if (first.done === true) {
      throw new ZooKeeperError('not-connected', `${server} closed the connection during the handshake`);
    }
    const granted = readConnectResponse(first.value);
    if (granted === null) {
      socket.close();
      return null;
    }
    const connection = new Connection({ server, socket, frames, clock, provenMs: sentMs, ...granted });
    if (options.credentials !== null) {
      await authenticate(connection, options.credentials, deadline.signal);
    }
    return connection;
  } catch (error) {
    socket?.close();
    if (signal.aborted) throw new ZooKeeperError('aborted', `cancelled while connecting to ${server}`);
    if (deadline.passed) {
      const message = `${server} did not respond within ${attemptMs} ms`;
      throw new ZooKeeperError('not-connected', message);
    }
    if (error instanceof ZooKeeperError) throw error;
    throw new ZooKeeperError('not-connected', `${server}: ${describeError(error)}`, { cause: error });
  } finally {
    deadline.release();
  }
}

/** Call this before any other request. Otherwise, the client could create nodes that anyone can modify. */
async function authenticate(
  connection: Connection,
  credentials: DigestCredentials,
  signal: AbortSignal,
): Promise<void> {
  try {
    await orAborted(signal, connection.request(authenticateRequest(credentials)));
  } catch (error) {
    const reason = new ZooKeeperError('auth-failed', `${connection.server} rejected the credentials`, {
      cause: error,
      hint: sentences`Check the user name and password in ${optionName('--zk-auth-file')}.`,
    });
    connection.drop(reason);
    throw error instanceof ZooKeeperError && error.code === 'auth-failed' ? reason : error;
  }
}

interface Granted {
  readonly server: string;
  readonly socket: Socket;
  /** The frames that follow the handshake. */
  readonly frames: AsyncIterable<Uint8Array>;
  readonly clock: Clock;
  readonly ticket: SessionTicket;
  readonly timeoutMs: number;
  readonly provenMs: number;
}

/** A single TCP connection to a ZooKeeper server, with a completed handshake. */
export class Connection {
  readonly server: string;
  readonly ticket: SessionTicket;
  /** The session timeout that the server granted. */
  readonly timeoutMs: number;
  readonly watches = createWatches();
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #over = new AbortController();
  readonly #lost = Promise.withResolvers<ZooKeeperError>();
  readonly #pending: Pending[] = [];
  #pendingBytes = 0;
  #nextXid = 1;
  #provenMs: number;

  constructor({ server, socket, frames, clock, ticket, timeoutMs, provenMs }: Granted) {
    this.server = server;
    this.ticket = ticket;
    this.timeoutMs = timeoutMs;
    this.#socket = socket;
    this.#clock = clock;
    this.#provenMs = provenMs;
    void this.#listen(frames);
    void this.#keepAlive();
  }

  isOpen(): boolean {
    return !this.#over.signal.aborted;
  }

  /** When the client last sent a request that is known to have reached the ZooKeeper leader, in monotonic time. */
  provenMs(): number {
    return this.#provenMs;
  }

  /** Resolves with the reason when the connection is lost. */
  get lost(): Promise<ZooKeeperError> {
    return this.#lost.promise;
  }

  drop(reason: ZooKeeperError): void {
    if (!this.isOpen()) return;
    this.#over.abort();
    this.#socket.close();
    for (const { settle } of this.#pending.splice(0)) {
      settle(new ZooKeeperError('connection-lost', reason.message, { cause: reason }), null);
    }
    this.watches.fireAll();
    this.#lost.resolve(reason);
  }

  /** @param onResponse called as soon as the response arrives, before the next frame is processed */
  async request<T>(
    request: Request<T>,
    onResponse: (error: ZooKeeperError | null) => void = () => undefined,
  ): Promise<T> {
    const xid = request.type === AUTHENTICATE_TYPE ? XID_AUTHENTICATE : this.#nextXid;
    if (xid === this.#nextXid) this.#nextXid = xid === XID_MAX ? 1 : xid + 1;
    const frame = requestFrame(xid, request);
    const sizeBytes = frame.byteLength;
    this.#assertRoom(request.path, sizeBytes);
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const sentMs = this.#clock.monotonicMs();
    this.#pendingBytes += sizeBytes;
    this.#pending.push({
      xid,
      sentMs,
      sizeBytes,
      settle: (error, response) => {
        const outcome = error ?? outcomeOf(request, response);
        if (outcome instanceof ZooKeeperError) {
          onResponse(outcome);
          reject(outcome);
          if (outcome.code === 'malformed') this.drop(outcome);
          return;
        }
        if (request === (syncRequest as Request<unknown>)) this.#provenMs = Math.max(this.#provenMs, sentMs);
        onResponse(null);
        resolve(outcome.value);
      },
    });
    this.#socket.write(frame);
    return await promise;
  }

  #assertRoom(path: string, sizeBytes: number): void {
    if (!this.isOpen()) {
      throw new ZooKeeperError('not-connected', `the connection to ${this.server} was lost`);
    }
    const waiting = this.#pending.length;
    const isTooLarge = sizeBytes > REQUEST_BYTES_MAX;
    if (!isTooLarge && waiting < PENDING_MAX && this.#pendingBytes + sizeBytes <= PENDING_BYTES_MAX) return;
    const what = isTooLarge
      ? `the request is too large (${sizeBytes} bytes)`
      : `the queue is full (${waiting} requests pending)`;
    throw new ZooKeeperError('too-much', `${path}: cannot send the request to ZooKeeper because ${what}`);
  }

  async #listen(frames: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const frame of frames) this.#receive(frame);
      this.drop(new ZooKeeperError('connection-lost', `${this.server} has closed the connection`));
    } catch (error) {
      this.drop(
        error instanceof ZooKeeperError
          ? error
          : new ZooKeeperError('connection-lost', `${this.server}: ${describeError(error)}`, {
              cause: error,
            }),
      );
    }
  }

  #receive(frame: Uint8Array): void {
    const response = readResponse(frame);
    if (response.xid === XID_EVENT) {
      const event = readWatchEvent(response);
      if (event !== null) this.watches.fire(event);
      return;
    }
    const next = this.#pending.shift();
    if (next === undefined || next.xid !== response.xid) {
      throw new ZooKeeperError('malformed', `${this.server} sent a response with an unexpected request ID`);
    }
    this.#pendingBytes -= next.sizeBytes;
    next.settle(null, response);
  }

  /** Sends heartbeats, and drops the connection if the server stops responding. */
  async #keepAlive(): Promise<void> {
    let heartbeatMs = this.#clock.monotonicMs();
    while (this.isOpen()) {
      await this.#clock.sleep(Math.ceil(this.timeoutMs / POLL_DIVISOR), this.#over.signal);
      const nowMs = this.#clock.monotonicMs();
      const [oldest] = this.#pending;
      if (oldest !== undefined && nowMs - oldest.sentMs > this.timeoutMs / RESPONSE_TIMEOUT_DIVISOR) {
        const message = `${this.server} has not responded for ${Math.round(nowMs - oldest.sentMs)} ms`;
        this.drop(new ZooKeeperError('connection-lost', message));
      } else if (nowMs - heartbeatMs >= this.timeoutMs / HEARTBEAT_DIVISOR && this.isOpen()) {
        heartbeatMs = nowMs;
        // Ignore the error. If the connection fails, callers are notified through the `lost` promise.
        this.request(syncRequest).catch(() => undefined);
      }
    }
  }
}

const AUTHENTICATE_TYPE = authenticateRequest({ user: '', password: '' }).type;
/** The highest request ID. IDs must stay positive, because the protocol reserves all other values. */
const XID_MAX = 2 ** 31 - 1;

function outcomeOf<T>(
  request: Request<T>,
  response: ReturnType<typeof readResponse> | null,
): { readonly value: T } | ZooKeeperError {
  if (response === null)
    return new ZooKeeperError('connection-lost', `${request.path}: no response received`);
  if (response.error !== 0) return errorOfNumber(response.error, request.path);
  try {
    return { value: request.read(response.reader) };
  } catch (error) {
    if (error instanceof ZooKeeperError) return error;
    throw error;
  }
}
