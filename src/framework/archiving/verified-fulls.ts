import { ArchiveError } from '../../backup/errors.ts';
import type { Full } from '../../backup/log/full.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { VerifiedFull } from '../../reconcile/observation.ts';

export interface VerifiedFullsOptions {
  /** Takes a full backup and verifies it with a test restore. Does not retry on failure. */
  readonly take: (reason: string) => Promise<Full>;
  readonly currentRollout: () => string | null;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called when a backup that was requested with `want` succeeds or fails. */
  readonly onChange: () => void;
}

/** Takes verified full backups, either on an operator's request or before an etcd upgrade. */
export interface VerifiedFulls {
  now(reason: string): Promise<Full>;
  /** Starts a backup, unless a backup is running or has just failed. Safe to call on every pass. */
  want(reason: string): void;
  /** Records a verified backup that the archiver took on its own initiative. */
  add(full: Full): void;
  readonly newest: VerifiedFull | null;
}

/** The minimum interval between attempts after a failed backup. */
const RETRY_MS = 30_000;
/** Backups that fail their test restore stay in the archive, so the interval after them grows up to this limit. */
const RETRY_MAX_MS = 6 * 3_600_000;

export function createVerifiedFulls(options: VerifiedFullsOptions): VerifiedFulls {
  const { clock, log } = options;
  let newest: VerifiedFull | null = null;
  let askedAtMs = Number.NEGATIVE_INFINITY;
  let isAsking = false;
  let unverified = 0;

  const now = async (reason: string): Promise<Full> => {
    const rollout = options.currentRollout();
    const full = await options.take(reason);
    newest = { finishedAtMs: full.document.finishedAtMs, rollout };
    unverified = 0;
    return full;
  };
  const takeWanted = async (reason: string): Promise<void> => {
    isAsking = true;
    askedAtMs = clock.monotonicMs();
    try {
      await now(reason);
      askedAtMs = Number.NEGATIVE_INFINITY;
    } catch (error) {
      if (error instanceof ArchiveError && error.code === 'unverified') unverified += 1;
      log.warn('failed to take a required full backup', { reason, error: describeError(error) });
    } finally {
      isAsking = false;
      options.onChange();
    }
  };

  return {
    now,
    want: (reason) => {
      const retryMs = backoffMs(unverified + 1, RETRY_MS, RETRY_MAX_MS);
      if (isAsking || clock.monotonicMs() - askedAtMs < retryMs) return;
      void takeWanted(reason);
    },
    add: (full) => {
      newest = { finishedAtMs: full.document.finishedAtMs, rollout: null };
      options.onChange();
    },
    get newest() {
      return newest;
    },
  };
}
