import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { RestoreTest, TestRecord } from '../catalogue/catalogue.ts';
import { putTestRecord, readTestRecord } from '../catalogue/test-results.ts';
import { ArchiveError } from '../errors.ts';
import { reopenArchive } from '../log/archive.ts';
import { isStandingFailure } from './next-job.ts';
import type { Upkeep } from './upkeep-state.ts';

const STORE_MS = 10_000;

/** Test-restores the newest revision, and then the old backups whose turn it is. Never rejects. */
export async function testNewest(upkeep: Upkeep, signal: AbortSignal): Promise<void> {
  const { state, target, policy, clock, logger, onFailedTest } = upkeep;
  if (policy.verification === null) return;

  const { schedule, run, runOld } = policy.verification;
  state.isTestAsked = false;
  try {
    const { lost, ...result } = await run(signal);
    const [problem] = result.problems;
    // A directory that was unmounted meanwhile seems to have lost everything, and a failure would stand for a week.
    if (problem !== undefined) await reopenArchive(target.archive, signal);
    logger[problem === undefined ? 'info' : 'error']('archive verification finished', result);

    const atMs = clock.wallMs();
    const results = withTest(state.results, { atMs, full: null, ...result });
    state.results = { ...results, countedFromMs: schedule && atMs, obstacle: null };
    if (problem !== undefined) return onFailedTest(problem, lost && { reason: 'lost', ...lost });

    // The old backups can take hours, and a restart meanwhile must not lose this result.
    await syncResults(upkeep);
    await runOld?.(signal);
  } catch (error) {
    if (signal.aborted) return;
    state.results = { ...state.results, obstacle: describeError(error) };
    logger.warn('failed to verify the archive', { problem: describeError(error) });
  } finally {
    state.testedAtMs = clock.monotonicMs();
  }
}

/** Replaces the earlier test of the same kind. */
export function withTest(results: TestRecord, test: RestoreTest): TestRecord {
  const others = results.tests.filter(({ full }) => (full === null) !== (test.full === null));
  return { ...results, tests: [...others, test] };
}

/** Reads the results once, and stores their changes. Never rejects, because archiving must go on. */
export async function syncResults(upkeep: Upkeep): Promise<void> {
  const { state, target, clock, logger, closed } = upkeep;
  const inTime = async <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    await withDeadline(clock, STORE_MS, closed, work);

  state.syncs = state.syncs.then(async () => {
    try {
      if (state.storedResults === null) adopt(upkeep, await inTime((signal) => readResults(upkeep, signal)));

      const { results } = state;
      if (JSON.stringify(results) !== JSON.stringify(state.storedResults))
        await inTime((signal) => putTestRecord(target.archive, results, signal));
      state.storedResults = results;
    } catch (error) {
      const problem = describeError(error);
      state.resultsFailure = { atMs: clock.monotonicMs(), problem };
      if (!closed.aborted) logger.warn('failed to keep the results of test restores', { problem });
    }
  });
  await state.syncs;
}

/** Results count only for the epoch in which they were found. */
async function readResults({ target, logger }: Upkeep, signal: AbortSignal): Promise<TestRecord> {
  const empty = { epoch: target.epoch.document.epoch, tests: [], countedFromMs: null, obstacle: null };

  try {
    const record = await readTestRecord(target.archive, signal);
    return record?.epoch === empty.epoch ? record : empty;
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    logger.warn('the results of earlier test restores are lost', { problem: error.message });
    // It may have held a failure, so a test is due.
    return { ...empty, obstacle: error.message };
  }
}

function adopt({ state, policy, clock, onFailedTest }: Upkeep, stored: TestRecord): void {
  const results = state.results.tests.reduce(withTest, stored);
  state.storedResults = stored;
  state.results =
    policy.verification?.schedule == null
      ? { ...results, countedFromMs: null, obstacle: null }
      : { ...results, countedFromMs: stored.countedFromMs ?? clock.wallMs() };

  const last = results.tests.at(-1);
  if (last !== undefined && isStandingFailure(last)) onFailedTest(last.problems[0] ?? '', null);
}
