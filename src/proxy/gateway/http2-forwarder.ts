import type { Forwarder, ForwarderPorts } from './forwarder.ts';
import type { HeaderRewriter } from './header-rewriter.ts';
import { FrameTracker, GO_AWAY } from './http2-frames.ts';
import { OpenStreams } from './http2-streams.ts';

interface Http2Ports extends ForwarderPorts {
  readonly onRequestsEnded: (count: number) => void;
}

/** Forwards gRPC. It follows the frames in both directions, and inserts its own to divert the client or to end streams. */
export class Http2Forwarder implements Forwarder {
  readonly requests = new OpenStreams();
  readonly #ports: Http2Ports;
  readonly #headers: HeaderRewriter | null;
  readonly #clientFrames: FrameTracker;
  readonly #memberFrames: FrameTracker;

  /** @param headers set if the proxy wraps the client's bytes in TLS */
  constructor(ports: Http2Ports, headers: HeaderRewriter | null) {
    this.#ports = ports;
    this.#headers = headers;
    this.#clientFrames = new FrameTracker('client', {
      onFrame: (header) => this.requests.noteClientFrame(header, ports.clock.monotonicMs()),
      forward: ports.toMember,
    });
    this.#memberFrames = new FrameTracker('server', {
      onFrame: (header) => this.requests.noteMemberFrame(header),
      forward: ports.toClient,
    });
  }

  /** A GOAWAY must not come before the member's first frame. */
  get canTellClient(): boolean {
    return this.#memberFrames.protocol === 'http2';
  }

  fromClient(bytes: Buffer): void {
    this.#headers?.rewrite(bytes);
    this.#clientFrames.pass(bytes);
  }

  fromMember(bytes: Uint8Array): void {
    this.#memberFrames.pass(bytes);
  }

  divert(): void {
    this.#memberFrames.insert(() => (this.#memberFrames.hasGoAway ? null : GO_AWAY));
  }

  endStreams(which: 'suspect' | 'endless'): void {
    if (this.#clientFrames.protocol === 'unknown') return;

    this.#memberFrames.insert(() => {
      const { count, toClient, toMember } = this.requests.end(which);
      this.#clientFrames.insert(() => toMember);
      if (which === 'suspect') this.#ports.onRequestsEnded(count);
      return toClient;
    });
  }
}
