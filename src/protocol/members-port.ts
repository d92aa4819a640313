import { CodedError } from '../base/errors.ts';
import type { MemberStatus } from './member-status.ts';
import type { Receipt, SignedOrder } from './orders.ts';

/** The maximum `waitMs` of a status request. Larger values are rejected as `malformed`. */
export const STATUS_WAIT_MS_MAX = 30_000;

/**
 * The scheduler's client for supervisors. On failure, all methods reject with a {@link MembersError}. Callers use
 * `signal` to set a timeout. No request is sent if the signal is already aborted.
 */
export interface Members {
  /**
   * Fetches a supervisor's status. If `wait` is set, the request long-polls until the status sequence number differs
   * from `after`, or until `waitMs` (0 to {@link STATUS_WAIT_MS_MAX}) has elapsed.
   */
  status(
    url: string,
    wait: { after: number; waitMs: number } | null,
    signal: AbortSignal,
  ): Promise<MemberStatus>;
  /** Sends one order. Even if the promise rejects, the supervisor may have executed the order. */
  order(url: string, order: SignedOrder, signal: AbortSignal): Promise<Receipt>;
  /**
   * Streams the data file of a recovery. Prefer the wrapper `downloadDataFile`, which adds a timeout and verifies the
   * content.
   */
  dataFile(url: string, request: DataFileRequest, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export interface DataFileRequest {
  readonly sha256: string;
  readonly ticket: string;
}

/**
 * A request to a supervisor failed. `unreachable` means that the connection failed or was lost. `malformed` means that
 * the response matches no known protocol version, or that the supervisor rejected the request.
 */
export class MembersError extends CodedError<'unreachable' | 'malformed' | 'aborted'> {}
