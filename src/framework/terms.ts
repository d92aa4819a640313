import { backoffMs } from '../base/backoff.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import {
  type Clock,
  type Leadership,
  type LeadershipTerm,
  type Logger,
  StateStoreError,
} from '../base/ports.ts';
import { MesosError } from '../mesos/errors.ts';
import type { SchedulerEnd } from './scheduler.ts';
import { SchedulerError } from './scheduler-error.ts';
import type { ActingTime } from './term-ports.ts';

/** Options for a scheduler that takes part in an election with other schedulers. */
export interface TermsOptions {
  readonly leadership: Leadership;
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * Runs the scheduler until its term ends, the process shuts down or the service is uninstalled. The promise settles
   * only after all pending operations have finished. Rejects if an error stops the scheduler early.
   */
  readonly act: (time: ActingTime) => Promise<SchedulerEnd>;
  /** Runs while this process is a standby, until `signal` aborts. Never rejects. */
  readonly standBy: (signal: AbortSignal) => Promise<void>;
  /** Whether another scheduler has taken over. A newer generation or a deleted cluster record indicates a takeover. */
  readonly isOvertaken: () => Promise<boolean>;
  /** Whether this framework has ever registered with Mesos. If so, failing to reach a master is not fatal. */
  readonly isRegistered: () => boolean;
  /** Called with the new term when this process becomes active, and with `null` when it becomes a standby. */
  readonly onTerm: (term: LeadershipTerm | null) => void;
}

/** The shortest and longest delay before a failed scheduler rejoins the election. The delay grows exponentially. */
const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 30_000;
/** Once a scheduler has been active for this long, the delay before rejoining the election is reset. */
const STEADY_MS = 60_000;
/** If the previous scheduler is still connected to Mesos after this long, this scheduler exits with an error. */
const RIVAL_MS = 60_000;
const RESIGN_TIMEOUT_MS = 5_000;

/**
 * Runs `act` each time this process is elected, until `signal` aborts or the service is uninstalled. Rejects if `act`
 * fails with a fatal error. The process makes no changes while it is a standby.
 */
export async function actInTerms(options: TermsOptions, signal: AbortSignal): Promise<SchedulerEnd> {
  const { leadership, clock, log } = options;
  let failures = 0;
  let rivalSinceMs: number | null = null;
  while (!signal.aborted) {
    log.info('running as a standby', { leader: leadership.leaderUrl() });
    const term = await termOf(options, signal);
    if (term === null) break;
    const startMs = clock.monotonicMs();
    log.info('became the active scheduler');
    const end = await oneTerm(options, term, signal);
    if (end.kind === 'uninstalled') return 'uninstalled';
    if (signal.aborted) break;
    if (end.kind === 'final') throw end.error;
    const nowMs = clock.monotonicMs();
    rivalSinceMs = end.kind === 'rival' ? (rivalSinceMs ?? startMs) : null;
    if (end.kind === 'rival' && nowMs - (rivalSinceMs ?? nowMs) >= RIVAL_MS) throw end.error;
    failures = end.kind === 'over' || nowMs - startMs >= STEADY_MS ? 0 : failures + 1;
    log.warn('no longer the active scheduler', { reason: end.reason });
    if (failures > 0) await clock.sleep(backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
  }
  return 'stopped';
}

/**
 * How a term ended. The scheduler rejoins the election after a normal end (`over`), a recoverable error (`failed`) or a
 * conflict with another scheduler (`rival`).
 */
type TermEnd =
  | { readonly kind: 'over' | 'failed'; readonly reason: string }
  | { readonly kind: 'rival'; readonly reason: string; readonly error: unknown }
  | { readonly kind: 'final'; readonly error: unknown }
  | { readonly kind: 'uninstalled' };

/** Waits until this process is elected. Returns `null` if `signal` aborts first. */
async function termOf(
  { leadership, standBy }: TermsOptions,
  signal: AbortSignal,
): Promise<LeadershipTerm | null> {
  const waiting = new AbortController();
  const watching = standBy(AbortSignal.any([signal, waiting.signal]));
  try {
    return await leadership.lead(signal);
  } catch (error) {
    if (signal.aborted) return null;
    throw error;
  } finally {
    waiting.abort();
    await watching;
  }
}

async function oneTerm(options: TermsOptions, term: LeadershipTerm, signal: AbortSignal): Promise<TermEnd> {
  options.onTerm(term);
  try {
    const end = await options.act({
      over: AbortSignal.any([signal, term.over]),
      holds: () => !signal.aborted && term.holds(),
      leads: () => term.holds(),
    });
    return end === 'uninstalled'
      ? { kind: end }
      : { kind: 'over', reason: 'its term as the active scheduler has ended' };
  } catch (error) {
    return await endOf(error, options, term);
  } finally {
    options.onTerm(null);
    await resign(options, term);
  }
}

async function endOf(error: unknown, options: TermsOptions, term: LeadershipTerm): Promise<TermEnd> {
  const reason = describeError(error);
  if (term.over.aborted) return { kind: 'over', reason: 'its term as the active scheduler has ended' };
  // A write conflict is not fatal, because the cluster record is reloaded when this scheduler is elected again.
  if (error instanceof SchedulerError && error.code === 'record-conflict') return { kind: 'failed', reason };
  if (error instanceof StateStoreError && error.code === 'unavailable') return { kind: 'failed', reason };
  if (error instanceof SchedulerError && error.code === 'no-master' && options.isRegistered()) {
    return { kind: 'failed', reason };
  }
  // Retry, because the previously active scheduler may be about to disconnect from Mesos.
  if (error instanceof SchedulerError && error.code === 'already-running') {
    return { kind: 'rival', reason, error };
  }
  if (error instanceof MesosError && error.code === 'failed-over' && (await options.isOvertaken())) {
    return { kind: 'over', reason };
  }
  return { kind: 'final', error };
}

async function resign({ clock, log }: TermsOptions, term: LeadershipTerm): Promise<void> {
  try {
    await withDeadline(
      clock,
      RESIGN_TIMEOUT_MS,
      new AbortController().signal,
      async () => await term.resign(),
    );
  } catch (error) {
    log.warn('failed to step down; a standby can take over once this scheduler’s ZooKeeper session ends', {
      error: describeError(error),
    });
  }
}
