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

/** One of several schedulers. It acts while it leads, and stands by otherwise. */
export interface TermsOptions {
  readonly leadership: Leadership;
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * Acts until the time is over, because the term or the process ends, or until the service is uninstalled. Everything
   * that it has begun has ended when it settles. Rejects with the error that ended it earlier.
   */
  readonly act: (time: ActingTime) => Promise<SchedulerEnd>;
  /** Runs while this process stands by, until `signal` aborts. Never rejects. */
  readonly standBy: (signal: AbortSignal) => Promise<void>;
  /**
   * Whether another scheduler of this election has taken over: the stored record has a later generation than ours, or is
   * gone.
   */
  readonly isOvertaken: () => Promise<boolean>;
  /** Whether Mesos has ever registered this framework: then a master that is away will come back. */
  readonly isRegistered: () => boolean;
  /** At every change: the term that has begun, or `null` while this process stands by. */
  readonly onTerm: (term: LeadershipTerm | null) => void;
}

/** After a term that failed, before the next election: doubles up to the longest. */
const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 30_000;
/** A term of this length has not failed. */
const STEADY_MS = 60_000;
/**
 * The scheduler that led before may stay subscribed for this long. One that stays longer does not take part in our
 * election.
 */
const RIVAL_MS = 60_000;
/** How long resigning may take. */
const RESIGN_MS = 5_000;

/**
 * Leads whenever this process is elected, until `signal` aborts or the service is uninstalled. Rejects with the error of
 * `act` if no scheduler of this election may continue after it. Between two terms nothing of this process acts.
 */
export async function actInTerms(options: TermsOptions, signal: AbortSignal): Promise<SchedulerEnd> {
  const { leadership, clock, log } = options;
  let failures = 0;
  let rivalSinceMs: number | null = null;
  while (!signal.aborted) {
    log.info('stands by', { leader: leadership.leaderUrl() });
    const term = await termOf(options, signal);
    if (term === null) break;
    const startMs = clock.monotonicMs();
    log.info('leads');
    const end = await oneTerm(options, term, signal);
    if (end.kind === 'uninstalled') return 'uninstalled';
    if (signal.aborted) break;
    if (end.kind === 'final') throw end.error;
    const nowMs = clock.monotonicMs();
    rivalSinceMs = end.kind === 'rival' ? (rivalSinceMs ?? startMs) : null;
    if (end.kind === 'rival' && nowMs - (rivalSinceMs ?? nowMs) >= RIVAL_MS) throw end.error;
    failures = end.kind === 'over' || nowMs - startMs >= STEADY_MS ? 0 : failures + 1;
    log.warn('does not lead any more', { reason: end.reason });
    if (failures > 0) await clock.sleep(backoffMs(failures, PAUSE_FIRST_MS, PAUSE_MAX_MS), signal);
  }
  return 'stopped';
}

/** How a term ended. `over`: by itself. `failed`, `rival`: because of an error that may be temporary. */
type TermEnd =
  | { readonly kind: 'over' | 'failed'; readonly reason: string }
  | { readonly kind: 'rival'; readonly reason: string; readonly error: unknown }
  | { readonly kind: 'final'; readonly error: unknown }
  | { readonly kind: 'uninstalled' };

/** The next term; `null` when `signal` aborted first. */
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
    return end === 'uninstalled' ? { kind: end } : { kind: 'over', reason: 'the term is over' };
  } catch (error) {
    return await endOf(error, options, term);
  } finally {
    options.onTerm(null);
    await resign(options, term);
  }
}

async function endOf(error: unknown, options: TermsOptions, term: LeadershipTerm): Promise<TermEnd> {
  const reason = describeError(error);
  if (term.over.aborted) return { kind: 'over', reason: 'the term is over' };
  // The next term reads the record of the other scheduler.
  if (error instanceof SchedulerError && error.code === 'record-conflict') return { kind: 'failed', reason };
  if (error instanceof StateStoreError && error.code === 'unavailable') return { kind: 'failed', reason };
  if (error instanceof SchedulerError && error.code === 'no-master' && options.isRegistered()) {
    return { kind: 'failed', reason };
  }
  // The scheduler that led before may be about to disconnect.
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
    await withDeadline(clock, RESIGN_MS, new AbortController().signal, async () => await term.resign());
  } catch (error) {
    log.warn('leadership was not given up; it ends with the session', { error: describeError(error) });
  }
}
