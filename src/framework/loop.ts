import { describeError } from '../base/errors.ts';
import { option, sentences } from '../base/message.ts';
import { type Clock, StateStoreError } from '../base/ports.ts';
import type { PassParts } from './run-pass.ts';
import { SchedulerError } from './scheduler-error.ts';

export interface LoopParts
  extends Pick<PassParts, 'config' | 'clock' | 'log' | 'mesos' | 'monitor' | 'watch'> {
  readonly wake: Wake;
  /** Resolves with the milliseconds until the next pass is due. */
  readonly pass: (signal: AbortSignal) => Promise<number>;
  readonly onPassEnd: () => void;
}

/** The delay before the next pass if the cluster record could not be stored. */
const STORE_RETRY_MS = 1_000;

/**
 * Runs passes in a loop until `signal` aborts or Mesos permanently removes the framework. Rejects with a
 * {@link SchedulerError} (`no-master`) if no master accepts the framework within `config.masterTimeoutMs`.
 */
export async function runPasses(parts: LoopParts, signal: AbortSignal): Promise<void> {
  const { clock, log, wake, mesos, monitor } = parts;
  const startMs = clock.monotonicMs();
  while (!signal.aborted) {
    let waitMs: number;
    try {
      waitMs = await parts.pass(signal);
    } catch (error) {
      if (!(error instanceof StateStoreError)) throw error;
      const problem = describeError(error);
      monitor.onStoreFailure(problem);
      log.error(
        'the cluster record could not be stored; the scheduler takes no action until a retry succeeds',
        { error: problem },
      );
      waitMs = STORE_RETRY_MS;
      await clock.sleep(STORE_RETRY_MS, signal);
    }
    parts.onPassEnd();
    if (mesos.isRemoved) return;
    if (mesos.view.subscriptions === 0) waitMs = Math.min(waitMs, timeLeftMs(parts, startMs));
    await wake.next(waitMs, signal);
    // To a pass, a member that the scheduler has not asked lately looks like one that is down (rule E8).
    await parts.watch.catchUp(signal);
  }
}

/** Returns the time left for a master to accept the framework. Throws if the timeout has expired. */
function timeLeftMs({ config, clock, mesos }: LoopParts, startMs: number): number {
  const { masterTimeoutMs } = config;
  if (masterTimeoutMs === 0) return Number.POSITIVE_INFINITY;
  const leftMs = startMs + masterTimeoutMs - clock.monotonicMs();
  if (leftMs > 0) return leftMs;
  const seconds = Math.round(masterTimeoutMs / 1000);
  throw new SchedulerError(
    'no-master',
    `no Mesos master has accepted the framework in ${seconds} s: ${mesos.view.problem}`,
    { hint: sentences`Check ${option('--master')}, or increase ${option('--master-timeout')}.` },
  );
}

/** Wakes the scheduler loop while it is sleeping between passes. */
export interface Wake {
  /** Requests a pass. Multiple calls before the next pass are coalesced. */
  mark(): void;
  /** Resolves when `mark` is called, `waitMs` elapses or `signal` aborts. The minimum wait is {@link SPACING_MS}. */
  next(waitMs: number, signal: AbortSignal): Promise<void>;
}

/** The minimum delay between passes. */
const SPACING_MS = 5;
/** The loop is throttled after this many back-to-back passes, because it is probably spinning. */
const BURST_MAX = 200;
const BURST_SPACING_MS = 250;
/** A sleep of at least this length resets the count of back-to-back passes. */
const REST_MS = 50;
/** The maximum delay between passes. */
const WAIT_MS_MAX = 60_000;

export function createWake(clock: Clock): Wake {
  let marked = false;
  let sleeper = new AbortController();
  let burst = 0;
  return {
    mark() {
      marked = true;
      sleeper.abort('marked');
    },
    async next(waitMs, signal) {
      const startMs = clock.monotonicMs();
      await clock.sleep(burst > BURST_MAX ? BURST_SPACING_MS : SPACING_MS, signal);
      sleeper = new AbortController();
      const restMs = Math.min(WAIT_MS_MAX, Math.max(0, waitMs) - (clock.monotonicMs() - startMs));
      if (!marked && restMs > 0) await clock.sleep(restMs, AbortSignal.any([signal, sleeper.signal]));
      marked = false;
      burst = clock.monotonicMs() - startMs >= REST_MS ? 0 : burst + 1;
    },
  };
}
