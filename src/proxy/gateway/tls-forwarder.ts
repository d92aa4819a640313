import type { Forwarder, ForwarderPorts } from './forwarder.ts';
import { SingleRequest } from './open-requests.ts';

/**
 * Forwards a client that speaks TLS itself. The proxy can neither read nor add anything, so it can only close the whole
 * connection. It does not do that to divert the client, because a silent connection may carry a watch.
 */
export class TlsForwarder implements Forwarder {
  readonly requests = new SingleRequest();
  readonly canTellClient = false;
  readonly #ports: ForwarderPorts;

  constructor(ports: ForwarderPorts) {
    this.#ports = ports;
  }

  fromClient(bytes: Buffer): void {
    this.#ports.toMember(bytes);
    this.requests.noteSent(this.#ports.clock.monotonicMs());
  }

  /** These bytes may answer any of several requests, so the client never counts as answered. */
  fromMember(bytes: Uint8Array): void {
    this.#ports.toClient(bytes);
  }
}
