import { describeError } from '../base/errors.ts';
import { type Clock, StateStoreError } from '../base/ports.ts';
import type { PassParts } from './run-pass.ts';
import { SchedulerError } from './scheduler-error.ts';

export interface LoopParts extends Pick<PassParts, 'config' | 'clock' | 'log' | 'mesos' | 'monitor'> {
  readonly wake: Wake;
  /** Resolves with the milliseconds until the next pass is due. */
  readonly pass: (signal: AbortSignal) => Promise<number>;
  readonly onPassed: () => void;
}

/** If the record cannot be stored, the next pass begins after this time. */
const STORE_RETRY_MS = 1_000;

/**
 * Makes one pass after the other until `signal` aborts or Mesos has removed the framework for good. Rejects
 * with a {@link SchedulerError} `no-master` if no master accepts the framework in time.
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
      log.error('the cluster record could not be stored; nothing is done until it can', { error: problem });
      waitMs = STORE_RETRY_MS;
      await clock.sleep(STORE_RETRY_MS, signal);
    }
    parts.onPassed();
    if (mesos.isRemoved) return;
    if (mesos.view.subscriptions === 0) waitMs = Math.min(waitMs, patienceMs(parts, startMs));
    await wake.next(waitMs, signal);
  }
}

/** Milliseconds that are left to find a master that accepts the framework. */
function patienceMs({ config, clock, mesos }: LoopParts, startMs: number): number {
  const { masterTimeoutMs } = config;
  if (masterTimeoutMs === 0) return Number.POSITIVE_INFINITY;
  const leftMs = startMs + masterTimeoutMs - clock.monotonicMs();
  if (leftMs > 0) return leftMs;
  const seconds = Math.round(masterTimeoutMs / 1000);
  throw new SchedulerError(
    'no-master',
    `no Mesos master has accepted the framework in ${seconds} s: ${mesos.view.problem}`,
    { hint: 'Check --master, or give it longer with --master-timeout.' },
  );
}

/** Ends the pause between two passes. */
export interface Wake {
  /** Something has happened. Everything that happens until the next pass is seen together. */
  mark(): void;
  /** Resolves when marked, after `waitMs`, or when `signal` aborts; but not before {@link SPACING_MS}. */
  next(waitMs: number, signal: AbortSignal): Promise<void>;
}

/** Between two passes. */
const SPACING_MS = 5;
/** After so many passes without a rest something is wrong, and the pause is longer. */
const BURST_MAX = 200;
const BURST_SPACING_MS = 250;
/** A pause of this length is a rest. */
const REST_MS = 50;
/** The longest pause. */
const WAIT_MS_MAX = 60_000;

export function createWake(clock: Clock): Wake {
  let marked = false;
  let sleeper = new AbortController();
  let burst = 0;
  return {
    mark() {
      marked = true;
      sleeper.abort();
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
