import type { Clock } from '../../base/ports.ts';
import type { CheckInfo, CheckStatusInfo, HealthCheck } from '../../mesos/wire.ts';

/** Mesos's defaults (`mesos.proto`, HealthCheck and CheckInfo). */
const DELAY_SECONDS = 15;
const INTERVAL_SECONDS = 10;
const TIMEOUT_SECONDS = 20;
const GRACE_PERIOD_SECONDS = 10;
const CONSECUTIVE_FAILURES = 3;

/** Resolves to whether the checked port accepts a TCP connection within the timeout. */
export type Probe = (timeoutMs: number, signal: AbortSignal) => Promise<boolean>;

interface Checking<Check> {
  readonly check: Check;
  readonly clock: Clock;
  /** Stops the checks when aborted. */
  readonly signal: AbortSignal;
  readonly probe: Probe;
}

export interface HealthCheckOptions extends Checking<HealthCheck> {
  /** Called after every failure, after the first success, and whenever the task recovers. */
  readonly onHealth: (healthy: boolean) => void;
  /** Called after `onHealth` when the limit on consecutive failures is reached. */
  readonly onTooManyFailures: () => void;
}

/**
 * Runs a task's health check the way Mesos's executors do. Waits for the initial delay, then probes at the configured
 * interval. Failures are ignored until the grace period ends or a probe succeeds.
 */
export async function runHealthCheck(options: HealthCheckOptions): Promise<void> {
  const { check, clock } = options;
  const gracePeriodMs = (check.grace_period_seconds ?? GRACE_PERIOD_SECONDS) * 1000;
  const failuresMax = check.consecutive_failures ?? CONSECUTIVE_FAILURES;
  const startedMs = clock.monotonicMs();
  let hasOutcome = false;
  let failures = 0;
  await repeat(options, (succeeded) => {
    if (succeeded) {
      if (!hasOutcome || failures > 0) options.onHealth(true);
      hasOutcome = true;
      failures = 0;
      return true;
    }
    if (!hasOutcome && gracePeriodMs > 0 && clock.monotonicMs() - startedMs <= gracePeriodMs) return true;
    hasOutcome = true;
    failures += 1;
    options.onHealth(false);
    if (failures < failuresMax) return true;
    options.onTooManyFailures();
    return false;
  });
}

/** The status of a check that has not produced a result yet. */
export const EMPTY_CHECK_STATUS: CheckStatusInfo = { type: 'TCP', tcp: {} };

export interface CheckOptions extends Checking<CheckInfo> {
  /** Called when the result of the check changes. */
  readonly onStatus: (status: CheckStatusInfo) => void;
}

/** Runs a Mesos check. Unlike a health check, it only reports results and never kills the task. */
export async function runCheck(options: CheckOptions): Promise<void> {
  let last: boolean | null = null;
  await repeat(options, (succeeded) => {
    if (succeeded !== last) options.onStatus({ type: 'TCP', tcp: { succeeded } });
    last = succeeded;
    return true;
  });
}

/** @param onOutcome receives each result, and returns `false` to stop checking */
async function repeat(
  { check, clock, signal, probe }: Checking<HealthCheck | CheckInfo>,
  onOutcome: (succeeded: boolean) => boolean,
): Promise<void> {
  const intervalMs = (check.interval_seconds ?? INTERVAL_SECONDS) * 1000;
  // Use the default if the timeout is zero, so that a probe cannot hang. Real Mesos treats zero as unlimited.
  const timeoutMs = (check.timeout_seconds || TIMEOUT_SECONDS) * 1000;
  for (let waitMs = (check.delay_seconds ?? DELAY_SECONDS) * 1000; ; waitMs = intervalMs) {
    await clock.sleep(waitMs, signal);
    if (isAborted(signal)) return;
    const succeeded = await probe(timeoutMs, signal);
    if (isAborted(signal) || !onOutcome(succeeded)) return;
  }
}

/** This function exists because TypeScript wrongly assumes that `signal.aborted` cannot change across an `await`. */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}
