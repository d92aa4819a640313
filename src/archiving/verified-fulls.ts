import { ArchiveError } from '../backup/errors.ts';
import type { Full } from '../backup/log/full.ts';
import { backoffMs } from '../base/backoff.ts';
import { describeError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { VerifiedFull } from '../reconcile/observation.ts';
import type { HostPasses } from './host.ts';

export interface TakenFull extends Full {
  /** The second backup location, if the first took no writes. It will never get this backup. */
  readonly onlyIn?: string;
}

interface VerifiedFullsOptions {
  /** Takes a full backup and verifies it with a test restore. Does not retry on failure. */
  readonly take: (reason: string) => Promise<TakenFull>;
  readonly passes: HostPasses;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called when a backup that was requested with `want` succeeds or fails. */
  readonly onChange: () => void;
}

/** The minimum interval between attempts after a failed backup. */
const RETRY_MS = 30_000;
/** Backups that fail their test restore stay in the archive, so the interval after them grows up to this limit. */
const RETRY_MAX_MS = 6 * 3_600_000;

/** Takes one epoch's verified full backups, either on an operator's request or before an etcd upgrade. */
export class VerifiedFulls {
  newest: VerifiedFull | null = null;
  readonly #options: VerifiedFullsOptions;
  /** When `want` has last started a backup that has not succeeded. */
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #isAsking = false;
  #unverified = 0;

  constructor(options: VerifiedFullsOptions) {
    this.#options = options;
  }

  async now(reason: string): Promise<TakenFull> {
    const rollout = this.#options.passes.newest?.rolloutId ?? null;
    const full = await this.#options.take(reason);
    [this.newest, this.#unverified] = [{ finishedAtMs: full.document.finishedAtMs, rollout }, 0];
    return full;
  }

  /** Takes a backup, unless one is running or has just failed. Safe to call on every pass, and never rejects. */
  async want(reason: string): Promise<void> {
    const { clock, log, onChange } = this.#options;
    const retryMs = backoffMs(this.#unverified + 1, RETRY_MS, RETRY_MAX_MS);
    if (this.#isAsking || clock.monotonicMs() - this.#askedAtMs < retryMs) return;
    [this.#isAsking, this.#askedAtMs] = [true, clock.monotonicMs()];
    try {
      await this.now(reason);
      this.#askedAtMs = Number.NEGATIVE_INFINITY;
    } catch (error) {
      if (error instanceof ArchiveError && error.code === 'unverified') this.#unverified += 1;
      log.warn('failed to take a required full backup', { reason, error: describeError(error) });
    } finally {
      this.#isAsking = false;
      onChange();
    }
  }

  /** Records a verified backup that the archiver took on its own initiative. */
  readonly add = (full: Full): void => {
    this.newest = { finishedAtMs: full.document.finishedAtMs, rollout: null };
    this.#options.onChange();
  };
}
