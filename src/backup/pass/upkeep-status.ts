import type { ArchiveWork } from '../../protocol/api/archive-view.ts';
import type { RestoreTest } from '../catalogue/catalogue.ts';
import type { Full } from '../log/full.ts';
import { fullDueAtMs, isStandingFailure, repeatAtMs, testDueAtMs } from './next-job.ts';
import type { Upkeep } from './upkeep-state.ts';

export interface KnownFull extends Full {
  /** When the backup passed a test restore, or `null` if it has not. */
  readonly verifiedAtMs: number | null;
  /** Set if the backup failed its test restore. */
  readonly failedTest?: { readonly atMs: number; readonly problem: string } | undefined;
}

export interface UpkeepStatus {
  readonly lastFull: KnownFull | null;
  /** Why a full backup is needed, or `null` if none is needed. */
  readonly fullWanted: string | null;
  /** The last test restore. But a failed test of the newest revision stands until another such test has run. */
  readonly lastVerification: RestoreTest | null;
  /** When the next scheduled one is due (a past time if overdue), or `null` if there is no schedule. */
  readonly nextFullAtMs: number | null;
  readonly nextTestAtMs: number | null;
  /** Why the test that is due cannot run. */
  readonly testObstacle: string | null;
  readonly work?: ArchiveWork | undefined;
  readonly problem: string | null;
}

export function statusOf({ state, policy, clock }: Upkeep): UpkeepStatus {
  const { newest, needs, results, storedResults, resultsFailure } = state;
  const wanted = needs.find(
    ({ cause, isTried }) => isTried || repeatAtMs(state, cause) <= clock.monotonicMs(),
  );
  const isUnread = storedResults === null && resultsFailure !== null;

  return {
    lastFull: newest && withResult(newest, results.tests),
    fullWanted: wanted?.reason ?? null,
    lastVerification: results.tests.find(isStandingFailure) ?? results.tests.at(-1) ?? null,
    nextFullAtMs: fullDueAtMs(state, policy, clock.wallMs()),
    nextTestAtMs: testDueAtMs(state, policy, clock.wallMs()),
    testObstacle: isUnread
      ? `the earlier results cannot be read: ${resultsFailure.problem}`
      : results.obstacle,
    work: state.work,
    problem: [state.fullProblem, state.pruningProblem].filter((one) => one !== null).join('; ') || null,
  };
}

function withResult(full: Full, tests: readonly RestoreTest[]): KnownFull {
  const test = tests.find((one) => one.full === full.name);
  const problem = test?.problems[0];
  if (test === undefined || problem === undefined) return { ...full, verifiedAtMs: test?.atMs ?? null };

  return { ...full, verifiedAtMs: null, failedTest: { atMs: test.atMs, problem } };
}
