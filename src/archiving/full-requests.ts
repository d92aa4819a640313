import { keepNewest } from '../base/newest-entries.ts';
import type { Clock } from '../base/ports.ts';
import type { TakenFull } from './verified-fulls.ts';

/** Tracks requested full backups. A backup can outlast an HTTP request, so clients poll for the result by ID. */
export interface FullRequests {
  /** Returns the request ID, or `null` if too many requests are already pending. */
  ask(reason: string): string | null;
  /** Waits briefly for the requested backup to finish. Resolves with `null` for an unknown or expired request ID. */
  outcome(id: string): Promise<FullOutcome | null>;
}

export type FullOutcome =
  | { readonly kind: 'under-way' }
  | { readonly kind: 'taken'; readonly full: TakenFull }
  | { readonly kind: 'failed'; readonly error: unknown };

/**
 * How long a poll waits for the backup. Must be shorter than the request timeouts of clients and of standby schedulers.
 */
const OUTCOME_WAIT_MS = 6_000;
const PENDING_REQUESTS_MAX = 4;
/** The number of recent requests to keep. */
const REMEMBERED_MAX = 16;

interface Request {
  readonly settled: Promise<void>;
  outcome: FullOutcome;
}

export function createFullRequests(options: {
  readonly clock: Clock;
  readonly fullNow: (reason: string) => Promise<TakenFull>;
}): FullRequests {
  const { clock, fullNow } = options;
  const requests = new Map<string, Request>();
  let asked = 0;

  return {
    ask(reason) {
      const waiting = [...requests.values()].filter(({ outcome }) => outcome.kind === 'under-way');
      if (waiting.length >= PENDING_REQUESTS_MAX) return null;
      asked += 1;
      // The timestamp keeps IDs unique across scheduler processes.
      const id = `${clock.wallMs()}-${asked}`;
      const request: Request = {
        outcome: { kind: 'under-way' },
        settled: fullNow(reason).then(
          (full) => {
            request.outcome = { kind: 'taken', full };
          },
          (error: unknown) => {
            request.outcome = { kind: 'failed', error };
          },
        ),
      };
      requests.set(id, request);
      keepNewest(requests, REMEMBERED_MAX);
      return id;
    },
    async outcome(id) {
      const request = requests.get(id);
      if (request === undefined) return null;
      const over = new AbortController();
      await Promise.race([request.settled, clock.sleep(OUTCOME_WAIT_MS, over.signal)]);
      over.abort();
      return request.outcome;
    },
  };
}
