import { CodedError } from '../base/errors.ts';
import type { MemberStatus } from './member-status.ts';
import type { Receipt, SignedOrder } from './orders.ts';
import type { Seat } from './record/seat.ts';

/** The maximum `waitMs` of a status request. Larger values are rejected as `malformed`. */
export const STATUS_WAIT_MS_MAX = 30_000;
/** The HTTP status with which the supervisor of a closed member answers a plain request. */
export const TLS_REQUIRED_STATUS = 426;
/** Its status for a request over TLS without an acceptable certificate. */
export const BAD_CERTIFICATE_STATUS = 401;

/**
 * The scheduler's client for supervisors. On failure, all methods reject with a {@link MembersError}. Callers use
 * `signal` to set a timeout. No request is sent if the signal is already aborted.
 *
 * With a `pin` (see {@link pinOf}), the request uses TLS and goes only to the holder of that key. Without one, it uses
 * the URL's scheme, or TLS if the supervisor demands that.
 */
export interface Members {
  /**
   * Fetches a supervisor's status. If `wait` is set, the request long-polls until the status sequence number differs
   * from `after`, or until `waitMs` (0 to {@link STATUS_WAIT_MS_MAX}) has elapsed.
   */
  status(url: string, wait: StatusWait | null, signal: AbortSignal, pin?: string): Promise<MemberStatus>;
  /** Sends one order. Even if the promise rejects, the supervisor may have executed the order. */
  order(url: string, order: SignedOrder, signal: AbortSignal, pin?: string): Promise<Receipt>;
  /**
   * Streams the data file of a recovery. Prefer the wrapper `downloadDataFile`, which adds a timeout and verifies the
   * content.
   */
  dataFile(url: string, request: DataFileRequest, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export interface StatusWait {
  readonly after: number;
  readonly waitMs: number;
  /** A proxy's random ID. The supervisor then waits for that proxy before it hands over the leadership. */
  readonly proxy?: string;
  /** Whether the proxy is still moving connections away from the member. Work that stops etcd waits for that. */
  readonly isMoving?: boolean;
}

export interface DataFileRequest {
  readonly sha256: string;
  readonly ticket: string;
  readonly pin?: string | undefined;
}

/** Returns the public key that the seat's supervisor must prove to hold. A new task has none until it is first seen. */
export function pinOf({ task, tls }: Pick<Seat, 'task' | 'tls'>): string | undefined {
  return tls?.key?.task === task ? tls.key.publicKey : undefined;
}

/** A request to a supervisor failed. */
export class MembersError extends CodedError<
  /** The connection failed or was lost. */
  | 'unreachable'
  /** The response matches no known protocol version, or the supervisor rejected the request. */
  | 'malformed'
  /** The supervisor demands a certificate, or refuses the one that it got. */
  | 'closed'
  | 'aborted'
> {}
