import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import type { Forwarder, ForwarderPorts } from './forwarder.ts';
import { HeaderRewriter } from './header-rewriter.ts';
import { Http1Forwarder } from './http1-forwarder.ts';
import { Http2Forwarder } from './http2-forwarder.ts';
import { beginsHttp2 } from './http2-frames.ts';
import { connectToMember, GREETING_BYTES, protocolOf, type Target } from './member-socket.ts';
import type { OpenRequests } from './open-requests.ts';
import type { OriginCheck } from './origin-check.ts';
import { TlsForwarder } from './tls-forwarder.ts';

/** If a client cannot be told to reconnect, its connection counts as idle after this much silence. */
const IDLE_MS = 500;
/** A client that has been asked to reconnect begins no more requests on this connection after this long. */
const GO_AWAY_MS = 1_000;
/** How long a client may be silent after the proxy's own response, before its connection is closed. */
const RESPONDED_IDLE_MS = 1_000;
/** All links read their member's data into this buffer, so that an idle link needs no buffer of its own. */
const readBuffer = Buffer.allocUnsafeSlow(512 * 1024);
/** Large copies reuse these buffers, because fresh memory costs several times as much as the copying. */
const spareBuffers: Buffer[] = [];
const SPARE_BUFFERS_MAX = 16;
const LARGE_COPY_BYTES = 64 * 1024;
/** After this much from its member, a link lets the others have a turn. Node.js would read on for 2 MB or more. */
const TURN_BYTES = 64 * 1024;

export interface LinkPorts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly origins: OriginCheck;
  readonly onRequestsEnded: (count: number) => void;
  readonly onConnected: () => void;
  /** Called at most once, when `origins` has refused a request. */
  readonly onRefused: () => void;
  /** Called if the member's socket fails before the member has sent anything. */
  readonly onEarlyError: (error: Error) => void;
  /** Writes as many bytes as the socket accepts immediately, and returns their count. Keeps no reference to `bytes`. */
  readonly writeNow: (socket: Socket, bytes: Uint8Array) => number;
  /** Whether another link would take the client's next request. */
  readonly mayHandOver: () => boolean;
  /**
   * Called once. Unless it is `closed`, the client's socket is paused, and can be used for another link: either the member
   * was `unreached`, or the client is `handed-over` between two requests.
   */
  readonly onEnd: (link: Link, end: 'closed' | 'unreached' | 'handed-over') => void;
}

/**
 * Connects one client to one member. It owns the sockets, their flow control and the deadlines of a drain, and leaves
 * the bytes to the {@link Forwarder} for the client's protocol.
 */
export class Link {
  readonly #client: Socket;
  readonly #member: Socket;
  readonly #ports: LinkPorts;
  readonly #isEncrypted: boolean;
  /** That of HTTP/2 until the client's bytes rule it out, because only there may the member speak first. */
  #forwarder: Forwarder;
  /** What the client has sent so far, or `null` once its protocol is known. */
  #greeting: Buffer | null = Buffer.alloc(0);
  #hasMemberSpoken = false;
  #isConnected = false;
  #isHeld = false;
  /** What the member has sent since this link last gave way to the others. */
  #turnBytes = 0;
  /** When the client was first asked to reconnect. That cannot be taken back. */
  #askedAtMs: number | null = null;
  /** What this link listens to on the client's socket, which may outlive it. */
  readonly #listeners = Object.entries({
    end: () => void this.#member.end(),
    drain: () => void this.#member.resume(),
    data: (bytes: Buffer) => this.#fromClient(bytes),
    close: () => {
      this.#member.destroy();
      this.#ports.onEnd(this, 'closed');
    },
  });
  #drain: { endsAtMs: number; callsEndAtMs: number; activeAtMs: number; bytes: number } | null = null;

  /** @param client a paused socket that has an error listener */
  constructor(client: Socket, target: Target, ports: LinkPorts) {
    this.#client = client;
    this.#ports = ports;
    this.#isEncrypted = target.tls !== undefined;
    this.#forwarder = this.#createHttp2Forwarder(target);

    const callback = (size: number): boolean => this.#fromMember(readBuffer.subarray(0, size));
    const onread = { buffer: readBuffer, callback };
    const member = connectToMember(target, ports.clock, onread, () =>
      client.destroyed ? this.close() : this.#start(),
    );
    this.#member = member;
    member.on('error', (error) => {
      if (!this.#hasMemberSpoken) ports.onEarlyError(error);
    });
    member.on('close', (hasFailed) => {
      if (!this.#isConnected) return ports.onEnd(this, 'unreached');
      if (hasFailed) this.close();
    });
  }

  get requests(): OpenRequests {
    return this.#forwarder.requests;
  }

  get isDraining(): boolean {
    return this.#drain !== null;
  }

  get isAskedToReconnect(): boolean {
    return this.#askedAtMs !== null;
  }

  /** Whether the client speaks TLS itself, which hides its requests. */
  get isOpaque(): boolean {
    return this.#forwarder instanceof TlsForwarder;
  }

  /** Whether work on the member should wait for this client. It does not wait for streams that may stay. */
  isMoving(nowMs: number): boolean {
    return this.isDraining || (this.#askedAtMs !== null && nowMs - this.#askedAtMs < GO_AWAY_MS);
  }

  /**
   * Makes the client's new requests go to another member if its protocol allows that, and ends nothing that is open
   * (rule H6). Call it repeatedly while the member is paused.
   */
  divert(nowMs: number): void {
    if (!this.#isConnected) this.close();
    this.#askToReconnect(nowMs);
  }

  /** Returns when the client was first asked. */
  #askToReconnect(nowMs: number): number {
    if (this.#askedAtMs !== null) return this.#askedAtMs;
    this.#askedAtMs = nowMs;
    this.#forwarder.divert?.();
    return nowMs;
  }

  /**
   * Asks the client to finish its requests and to reconnect. A later call can only shorten the times.
   * @param graceMs how long it may go on with work that has no visible end
   * @param callsMs how long the member has to answer the calls in flight
   */
  drain(nowMs: number, graceMs: number, callsMs = graceMs): void {
    if (!this.#isConnected) {
      this.close();
      return;
    }
    const askedAtMs = this.#askToReconnect(nowMs);
    const isTold = this.#forwarder.canTellClient;
    const endsAtMs = isTold ? Math.min(nowMs + graceMs, askedAtMs + GO_AWAY_MS) : nowMs + graceMs;
    const callsEndAtMs = nowMs + callsMs;
    this.#drain ??= { endsAtMs, callsEndAtMs, activeAtMs: nowMs, bytes: this.#bytes() };
    this.#drain.endsAtMs = Math.min(this.#drain.endsAtMs, endsAtMs);
    this.#drain.callsEndAtMs = Math.min(this.#drain.callsEndAtMs, callsEndAtMs);
  }

  /**
   * Closes a draining link when its time is up. If the client cannot be told to reconnect, closes it once it is idle.
   * @param isHeld whether the client's further bytes must wait
   */
  tick(nowMs: number, isHeld: boolean): void {
    const wasHeld = this.#isHeld;
    this.#isHeld = isHeld;
    if (isHeld !== wasHeld && this.#isConnected) this.#regulateClient();

    const drain = this.#drain;
    if (drain === null) return;
    if (wasHeld || drain.bytes !== this.#bytes())
      Object.assign(drain, { activeAtMs: nowMs, bytes: this.#bytes() });
    const isIdle = !this.#forwarder.canTellClient && nowMs - drain.activeAtMs >= IDLE_MS;
    if (!isIdle && nowMs < drain.endsAtMs) return;

    const isOwing = wasHeld || this.requests.hasCalls || this.#client.writableLength > 0;
    if (!isOwing || nowMs >= drain.callsEndAtMs) this.close();
    else if (!wasHeld) this.#forwarder.endStreams?.('endless');
  }

  /** Ends the suspect requests with an unknown outcome. In a protocol without streams, that ends the connection. */
  endSuspects(): void {
    if (this.#member.destroyed || !this.requests.hasSuspects) return;

    if (this.#forwarder.endStreams === undefined) {
      this.#ports.onRequestsEnded(1);
      this.close();
      return;
    }
    this.#forwarder.endStreams('suspect');
  }

  /** A client that is not yet connected to its member is handed back unused. */
  close(): void {
    this.#member.destroy();
    const hasResponded = this.#respondIfOwed();
    if (!hasResponded && this.#isConnected) this.#client.destroy();
  }

  #start(): void {
    const [client, member] = [this.#client, this.#member];
    this.#isConnected = true;
    member.on('end', () => {
      const hasResponded = this.#respondIfOwed();
      if (!hasResponded) client.destroySoon();
    });
    member.on('drain', () => this.#regulateClient());
    for (const [event, listener] of this.#listeners) client.on(event, listener);
    this.#regulateClient();
    this.#ports.onConnected();
  }

  #respondIfOwed(): boolean {
    if (!this.#client.writable) return false;

    const response = this.#forwarder.abandonRequest?.() ?? null;
    if (response !== null) this.#respond(response);
    return response !== null;
  }

  /** Keeps reading from the client. Closing a socket with unread data resets it, which could discard the response. */
  #respond(response: string): void {
    this.#member.destroy();
    this.#client
      .end(response)
      .setTimeout(RESPONDED_IDLE_MS, () => this.close())
      .resume();
  }

  #fromClient(bytes: Buffer): void {
    if (this.#member.destroyed) return;

    if (this.#greeting !== null) this.#detectProtocol(this.#greeting, bytes);
    this.#forwarder.fromClient(bytes);
    if (this.#member.writableNeedDrain) this.#client.pause();
  }

  #detectProtocol(forwarded: Buffer, next: Buffer): void {
    const greeting = Buffer.concat([forwarded, next]);
    const isHttp2 = beginsHttp2(greeting);
    if (isHttp2 === null) {
      this.#greeting = greeting;
      return;
    }

    this.#greeting = null;
    if (isHttp2) return;

    const isTls = protocolOf(greeting.subarray(0, GREETING_BYTES)) === 'tls';
    this.#forwarder = isTls
      ? new TlsForwarder(this.#forwarderPorts())
      : this.#createHttp1Forwarder(forwarded);
    if (this.isAskedToReconnect) this.#forwarder.divert?.();
  }

  #createHttp2Forwarder({ tls }: Target): Forwarder {
    const isUnixSocket = this.#client.remoteAddress === undefined;
    const headers = tls?.protocol === 'h2' ? new HeaderRewriter({ replacesAuthority: isUnixSocket }) : null;
    const { onRequestsEnded } = this.#ports;
    return new Http2Forwarder({ ...this.#forwarderPorts(), onRequestsEnded }, headers);
  }

  #createHttp1Forwarder(forwarded: Buffer): Forwarder {
    const { origins, mayHandOver, onRefused } = this.#ports;
    const handOver = (request: Buffer): void => this.#handOver(request);
    const refuse = (response: string): void => {
      this.#respond(response);
      onRefused();
    };
    const ports = { ...this.#forwarderPorts(), origins, refuse, mayHandOver, handOver };
    return new Http1Forwarder(ports, forwarded);
  }

  #forwarderPorts(): ForwarderPorts {
    return {
      clock: this.#ports.clock,
      toClient: (bytes) => this.#send(this.#client, bytes),
      toMember: (bytes) => this.#send(this.#member, bytes),
    };
  }

  #handOver(request: Buffer): void {
    for (const [event, listener] of this.#listeners) this.#client.off(event, listener);
    this.#member.destroy();
    this.#client.pause().unshift(request);
    this.#ports.onEnd(this, 'handed-over');
  }

  /** Returns `false` to pause reading from the member until the client has caught up, or until the link's next turn. */
  #fromMember(bytes: Uint8Array): boolean {
    this.#hasMemberSpoken = true;
    this.#forwarder.fromMember(bytes);

    const hadTurn = this.#turnBytes < TURN_BYTES;
    this.#turnBytes += bytes.length;
    if (this.#turnBytes < TURN_BYTES) return !this.#client.writableNeedDrain;

    // A paused TLS socket still delivers what it has already read.
    if (hadTurn) setImmediate(() => this.#beginTurn());
    return false;
  }

  #beginTurn(): void {
    this.#turnBytes = 0;
    if (!this.#client.writableNeedDrain) this.#member.resume();
  }

  /** Held requests stay in the socket, so holding needs no queue. */
  #regulateClient(): void {
    if (this.#isHeld || this.#member.writableNeedDrain) this.#client.pause();
    else this.#client.resume();
  }

  /** Copies only the bytes that the socket cannot take at once. */
  #send(socket: Socket, bytes: Uint8Array): void {
    if (bytes.length === 0 || !socket.writable) return;
    // Writing to the descriptor of a TLS socket would bypass the encryption.
    const isDirect = socket.writableLength === 0 && !(this.#isEncrypted && socket === this.#member);
    const sent = isDirect ? this.#ports.writeNow(socket, bytes) : 0;
    if (sent < bytes.length) writeCopy(socket, bytes.subarray(sent));
  }

  #bytes(): number {
    return this.#client.bytesRead + this.#member.bytesRead;
  }
}

function writeCopy(socket: Socket, bytes: Uint8Array): void {
  if (bytes.length <= LARGE_COPY_BYTES || bytes.length > readBuffer.length) {
    socket.write(Buffer.from(bytes));
    return;
  }
  const buffer = spareBuffers.pop() ?? Buffer.allocUnsafeSlow(readBuffer.length);
  buffer.set(bytes);
  socket.write(buffer.subarray(0, bytes.length), () => {
    if (!socket.destroyed && spareBuffers.length < SPARE_BUFFERS_MAX) spareBuffers.push(buffer);
  });
}

/** A broken connection concerns only its own client, which reconnects. The `close` event does the cleanup. */
export function ignore(): void {}
