import type { Clock } from '../../base/ports.ts';
import type { OpenRequests } from './open-requests.ts';

/** The part of a link that depends on the client's protocol. A protocol leaves out the methods that it cannot support. */
export interface Forwarder {
  readonly requests: OpenRequests;
  /** Whether the client itself can be told to reconnect. Otherwise a drain waits until the connection is idle. */
  readonly canTellClient: boolean;
  fromClient(bytes: Buffer): void;
  /** `bytes` is valid only during the call. */
  fromMember(bytes: Uint8Array): void;
  /** Makes the client's new requests go to another member, and ends nothing that is open. Called at most once. */
  divert?(): void;
  /** Ends the suspect requests, or the watches and keep-alives, while the connection's other requests go on. */
  endStreams?(which: 'suspect' | 'endless'): void;
  /** Gives up waiting for the member. Returns the response that the client needs before its connection ends, if any. */
  abandonRequest?(): string | null;
}

export interface ForwarderPorts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly toClient: (bytes: Uint8Array) => void;
  readonly toMember: (bytes: Uint8Array) => void;
}
