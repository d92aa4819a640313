import type { Forwarder, ForwarderPorts } from './forwarder.ts';
import { ResponseTracker } from './http1-responses.ts';
import { SingleRequest, UNAVAILABLE } from './open-requests.ts';
import { type OriginCheck, REFUSAL, responseOf } from './origin-check.ts';

/** curl repeats any request, even a POST, if a reused connection is closed without a response. */
const NO_ANSWER = responseOf('504 Gateway Timeout', {
  code: UNAVAILABLE,
  message: 'the proxy got no response from etcd; the request may have been applied',
});

interface Http1Ports extends ForwarderPorts {
  readonly origins: OriginCheck;
  /** Ends the connection with this response. */
  readonly refuse: (response: string) => void;
  /** Whether another link would take the client's next request. */
  readonly mayHandOver: () => boolean;
  /** Gives the client's connection to another link, which reads `request` again. */
  readonly handOver: (request: Buffer) => void;
}

/**
 * Forwards etcd's JSON API and WebSockets. HTTP/1 has no GOAWAY, and closing an idle connection would fail a request
 * that is just on its way. So a diverted client keeps its connection, which changes its member between two requests.
 */
export class Http1Forwarder implements Forwarder {
  readonly requests = new SingleRequest();
  readonly canTellClient = false;
  readonly #responses = new ResponseTracker();
  readonly #ports: Http1Ports;
  #isDiverted = false;
  #hasForwarded = false;

  /** @param forwarded what the member got while the client still looked like HTTP/2, such as the P of POST */
  constructor(ports: Http1Ports, forwarded: Buffer) {
    this.#ports = ports;
    this.#responses.noteClientBytes(forwarded);
    // These bytes hold no header, but the check must know how the connection began.
    ports.origins.permits(forwarded);
  }

  fromClient(bytes: Buffer): void {
    if (!this.#ports.origins.permits(bytes)) {
      this.requests.noteAnswered();
      this.#ports.refuse(REFUSAL);
      return;
    }

    const mayLeave = this.#isDiverted && this.#hasForwarded;
    if (mayLeave && this.#responses.beginsAnew(bytes) && this.#ports.mayHandOver()) {
      this.#ports.handOver(bytes);
      return;
    }

    this.#ports.toMember(bytes);
    this.#hasForwarded = true;
    this.#responses.noteClientBytes(bytes);
    if (!this.#responses.isUpgraded) this.requests.noteSent(this.#ports.clock.monotonicMs());
  }

  fromMember(bytes: Uint8Array): void {
    this.#ports.toClient(bytes);
    this.#responses.noteMemberBytes(bytes);
    this.requests.noteAnswered();
  }

  divert(): void {
    this.#isDiverted = true;
  }

  abandonRequest(): string | null {
    if (!this.requests.hasCalls) return null;

    this.requests.noteAnswered();
    return NO_ANSWER;
  }
}
