import { backoffMs } from '../../base/backoff.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/duration.ts';
import type { RestoreTest } from '../catalogue/catalogue.ts';
import type { Cause } from './full-needs.ts';
import {
  type Attempts,
  NO_ATTEMPTS,
  type UpkeepOptions,
  type UpkeepPolicy,
  type UpkeepState,
} from './upkeep-state.ts';

/* Decides what the upkeep of one backup location does next. Every pause between two jobs is in this file. */

/** `results` reads and stores the results of the tests. */
export type Job =
  | { readonly kind: 'full'; readonly reason: string }
  | { readonly kind: 'test' | 'results' | 'pruning' };

type Seen = Readonly<UpkeepState>;
type Rules = Pick<UpkeepOptions, 'policy' | 'limits'>;
type Now = { readonly wallMs: number; readonly monotonicMs: number };
type Plan = { readonly job: Job; readonly inMs: number };

/** These causes may come back after each full backup. So the pause doubles, until a day has needed none (rule H11). */
const REPEAT_PAUSES: Record<Cause, { firstMs: number; maxMs: number; countsFailures: boolean }> = {
  leases: { firstMs: 5_000, maxMs: 10 * MINUTE_MS, countsFailures: true },
  loss: { firstMs: MINUTE_MS, maxMs: 6 * HOUR_MS, countsFailures: true },
  safeguard: { firstMs: 30_000, maxMs: 6 * HOUR_MS, countsFailures: false },
};
/** After a snapshot was given up, the next one waits this long, and until the store accepts a probe (rule H11). */
export const HOLDOFF_MS = 10 * MINUTE_MS;
const RETRY = { firstMs: 100, wastedFirstMs: 30_000, maxMs: 5 * MINUTE_MS };
const AGAIN_MS = { probe: 30_000, results: MINUTE_MS, test: 10 * MINUTE_MS };
/** A hash is taken after each full backup. It is usually in the log after this time, so that the test can compare it. */
const FIRST_HASH_MS = 2_500;
/** A longer wait could miss a jump of the wall clock. */
const WAIT_MS_MAX = MINUTE_MS;

/** One job of each kind may run, so that a test or a pruning that hangs holds up no full backup. */
export function nextJob(
  seen: Seen,
  rules: Rules,
  now: Now,
): Job | { readonly kind: 'wait'; readonly ms: number } {
  const saveAtMs = (seen.resultsFailure?.atMs ?? -Infinity) + AGAIN_MS.results;
  const plans: readonly Plan[] = [
    ...planFulls(seen, rules, now),
    { job: { kind: 'test' }, inMs: testInMs(seen, rules, now) },
    {
      job: { kind: 'results' },
      inMs: seen.results === seen.storedResults ? Infinity : saveAtMs - now.monotonicMs,
    },
    { job: { kind: 'pruning' }, inMs: seen.isPruningDue ? 0 : Infinity },
  ];

  const possible = plans.filter(({ job }) => !seen.running.has(job.kind));
  const due = possible.find(({ inMs }) => inMs <= 0);
  return due?.job ?? { kind: 'wait', ms: Math.min(WAIT_MS_MAX, ...possible.map(({ inMs }) => inMs)) };
}

function planFulls(seen: Seen, { policy, limits }: Rules, now: Now): readonly Plan[] {
  // Somebody waits for the answer.
  const request = seen.requests.find(({ cause }) => cause === undefined);
  if (request !== undefined) return [{ job: { kind: 'full', reason: request.reason }, inMs: 0 }];

  const plan = (reason: string, dueInMs: number, atMs = attemptAtMs(seen, true)): Plan => ({
    job: { kind: 'full', reason },
    inMs: Math.max(dueInMs, atMs - now.monotonicMs),
  });
  const needs: readonly { reason: string; cause?: Cause; isTried?: true }[] = [
    ...seen.requests,
    ...seen.needs,
  ];
  const isLogLong = seen.logBytes >= (limits.logBytesPerFull ?? Infinity);

  return [
    ...needs.map(({ reason, cause, isTried = false }) =>
      plan(reason, repeatAtMs(seen, cause) - now.monotonicMs, attemptAtMs(seen, isTried)),
    ),
    plan(`${seen.logBytes} bytes logged since the last full backup`, isLogLong ? 0 : Infinity),
    plan('scheduled', (fullDueAtMs(seen, policy, now.wallMs) ?? Infinity) - now.wallMs),
  ];
}

/** A new need may mean that etcd is back, so it skips the usual pause after a failure, but none that spares etcd. */
function attemptAtMs({ failures, wasted, abandoned, offer, offerByMs }: Seen, isTried: boolean): number {
  const usualMs = isTried ? backoffMs(failures.count, RETRY.firstMs, RETRY.maxMs) : 0;
  if (offer !== null) return failures.endedAtMs + usualMs;
  if (abandoned !== null) return Math.max(abandoned.atMs + HOLDOFF_MS, failures.endedAtMs + AGAIN_MS.probe);

  const wastedMs = backoffMs(wasted, RETRY.wastedFirstMs, RETRY.maxMs);
  return Math.max(offerByMs, failures.endedAtMs + Math.max(usualMs, wastedMs));
}

export function repeatAtMs({ repeats }: Seen, cause: Cause | undefined): number {
  if (cause === undefined) return -Infinity;

  const { count, endedAtMs } = repeats.get(cause) ?? NO_ATTEMPTS;
  return endedAtMs + backoffMs(Math.max(1, count), REPEAT_PAUSES[cause].firstMs, REPEAT_PAUSES[cause].maxMs);
}

/** The repeats of a cause, after one more attempt. */
export function repeated({ repeats }: Seen, cause: Cause, isStored: boolean, endedAtMs: number): Attempts {
  const before = repeats.get(cause) ?? NO_ATTEMPTS;
  const count = endedAtMs - before.endedAtMs >= DAY_MS ? 0 : before.count;
  return { count: isStored || REPEAT_PAUSES[cause].countsFailures ? count + 1 : count, endedAtMs };
}

function testInMs(seen: Seen, { policy, limits }: Rules, now: Now): number {
  const { tests, obstacle } = seen.results;
  if (seen.newest === null || policy.verification === null) return Infinity;

  const dueInMs = (testDueAtMs(seen, policy, now.wallMs) ?? Infinity) - now.wallMs;
  if (seen.isTestAsked && (dueInMs <= 0 || tests.some(isStandingFailure))) return 0;
  if (dueInMs === Infinity) return Infinity;

  if (seen.testedAtMs !== null)
    return obstacle === null ? dueInMs : seen.testedAtMs + AGAIN_MS.test - now.monotonicMs;
  if (policy.testsAtOnce && tests.length === 0) return seen.newestAtMs + FIRST_HASH_MS - now.monotonicMs;

  // A test that was missed before the start waits, because repairs of the cluster come first.
  const ageMs = now.monotonicMs - seen.startedAtMs;
  return obstacle !== null || dueInMs + ageMs <= 0 ? limits.testCatchUpMs - ageMs : dueInMs;
}

/** By the wall clock: a past time if overdue, or `null` if there is no schedule. */
export function fullDueAtMs(
  { newest, countedFromMs }: Seen,
  { fullSchedule }: UpkeepPolicy,
  wallMs: number,
): number | null {
  return (
    newest && (fullSchedule?.nextMs(Math.min(newest.document.startedAtMs, countedFromMs, wallMs)) ?? null)
  );
}

/** Like {@link fullDueAtMs}. A test that could not run is still due. */
export function testDueAtMs(
  { results }: Seen,
  { verification }: UpkeepPolicy,
  wallMs: number,
): number | null {
  if (verification?.schedule == null || results.countedFromMs === null) return null;

  const nextMs = verification.schedule.nextMs(Math.min(results.countedFromMs, wallMs));
  return results.obstacle === null ? nextMs : Math.min(nextMs, wallMs);
}

/** A failed test of the newest revision stands until another such test has run. */
export const isStandingFailure = ({ full, problems }: RestoreTest): boolean =>
  full === null && problems.length > 0;
