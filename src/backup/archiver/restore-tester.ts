import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';
import type { RestoreTest, TestRecord } from '../catalogue/catalogue.ts';
import { putTestRecord, readTestRecord } from '../catalogue/test-results.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import type { Archive } from '../log/archive.ts';
import type { ArchiveVerification } from '../upkeep/scheduled-verification.ts';

export interface VerificationOptions {
  /** `null` disables scheduled verification. */
  readonly schedule: Schedule | null;
  readonly run: (signal: AbortSignal) => Promise<ArchiveVerification>;
  /** Tests some thinned and pinned backups, and stores the results itself. */
  readonly runOld?: (signal: AbortSignal) => Promise<void>;
}

export interface RestoreTesterOptions {
  readonly archive: Archive;
  /** Results count only for the epoch in which they were found. */
  readonly epoch: number;
  readonly verification: VerificationOptions | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long after the start a missed test is made up for. */
  readonly catchUpMs: number;
  /** Whether an epoch without any test gets one as soon as it has a full backup, unless there is no schedule. */
  readonly testsAtOnce?: boolean | undefined;
  readonly hasFull: () => boolean;
  /** Also called for an earlier scheduler's failure, if no tested full backup has followed it. */
  readonly onFailure: (problem: string, gap: Gap | null) => void;
  /** Called if tests have passed in this epoch, but it has no full backup any more. */
  readonly onNoFullLeft?: () => void;
  /** Cancels reading and writing the record. */
  readonly closed: AbortSignal;
}

export interface RestoreTesterStatus {
  /** The last test restore. But a failed test of the newest revision stands until another such test has run. */
  readonly lastVerification: RestoreTest | null;
  /** When the next scheduled test is due (a past time if overdue), or `null` if there is no schedule. */
  readonly nextTestAtMs: number | null;
  /** Why the test that is due cannot run. */
  readonly testObstacle: string | null;
}

/** A longer sleep could miss a jump of the wall clock. */
const CHECK_MS_MAX = 60_000;
const RETRY_MS = 10 * 60_000;
const STORE_MS = 10_000;
const FIRST_FULL_CHECK_MS = 250;
/** A hash is taken after each full backup. It is usually in the log after this time, so that the test can compare it. */
const FIRST_HASH_MS = 2_500;

/** Test-restores the newest revision on a schedule, and keeps the results of all test restores in the archive. */
export class RestoreTester {
  readonly #options: RestoreTesterOptions;
  #record: TestRecord;
  /** What the archive holds, or `null` until that has been read. */
  #stored: TestRecord | null = null;
  #readProblem: string | null = null;
  #syncs = Promise.resolve();
  #isAsked = false;
  #wake = new AbortController();

  constructor(options: RestoreTesterOptions) {
    this.#options = options;
    this.#record = { epoch: options.epoch, tests: [], countedFromMs: null, obstacle: null };
  }

  status(): RestoreTesterStatus {
    const { tests, obstacle } = this.#record;
    return {
      lastVerification: tests.find(isStandingFailure) ?? tests.at(-1) ?? null,
      nextTestAtMs: this.#nextAtMs(),
      testObstacle: this.#readProblem ?? obstacle,
    };
  }

  testOf(full: string): RestoreTest | undefined {
    return this.#record.tests.find((test) => test.full === full);
  }

  /** Resolves after one attempt to store the result. */
  async add(test: RestoreTest): Promise<void> {
    this.#record = { ...this.#record, tests: withTest(this.#record.tests, test) };
    await this.sync();
  }

  /** Tests the newest revision at once, if its last test has failed or one is due. */
  retry(): void {
    const isDue = (this.#nextAtMs() ?? Number.POSITIVE_INFINITY) <= this.#options.clock.wallMs();
    this.#isAsked = isDue || this.#record.tests.some(isStandingFailure);
    this.#wake.abort();
  }

  /** Reads the record once, and stores its changes. Never rejects, because archiving must go on. */
  async sync(): Promise<void> {
    const { archive, clock, logger, closed } = this.#options;
    const inTime = async <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
      await withDeadline(clock, STORE_MS, closed, work);
    this.#syncs = this.#syncs.then(async () => {
      try {
        if (this.#stored === null) this.#adopt(await inTime((signal) => this.#read(signal)));
        const record = this.#record;
        if (JSON.stringify(record) === JSON.stringify(this.#stored)) return;
        await inTime((signal) => putTestRecord(archive, record, signal));
        this.#stored = record;
      } catch (error) {
        if (closed.aborted) return;
        const problem = describeError(error);
        if (this.#stored === null) this.#readProblem = `the earlier results cannot be read: ${problem}`;
        logger.warn('failed to keep the results of test restores', { problem });
      }
    });
    await this.#syncs;
  }

  /** Runs until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { verification, clock, hasFull, catchUpMs } = this.#options;
    const untilDueMs = (): number => (this.#nextAtMs() ?? Number.POSITIVE_INFINITY) - clock.wallMs();
    let notBeforeMs = clock.monotonicMs() + (untilDueMs() > 0 ? 0 : catchUpMs);
    if (!hasFull()) await this.#forgetPassedTests();
    if (this.#wantsFirstTest && !hasFull()) await this.#awaitFirstFull(signal);
    this.#isAsked ||= this.#wantsFirstTest;
    while (!signal.aborted) {
      this.#wake = new AbortController();
      const leftMs = this.#isAsked ? 0 : Math.max(untilDueMs(), notBeforeMs - clock.monotonicMs());
      if (leftMs > 0 || verification === null || !hasFull()) {
        const pauseMs = leftMs > 0 ? Math.min(leftMs, CHECK_MS_MAX) : CHECK_MS_MAX;
        await clock.sleep(pauseMs, AbortSignal.any([signal, this.#wake.signal]));
      } else {
        this.#isAsked = false;
        await this.#test(verification, signal);
        notBeforeMs = clock.monotonicMs() + (this.#record.obstacle === null ? 0 : RETRY_MS);
      }
      if (!signal.aborted) await this.sync();
    }
  }

  /** A test that has passed needed a full backup. If the epoch has none now, it vouches for nothing. */
  async #forgetPassedTests(): Promise<void> {
    const { epoch, logger, onNoFullLeft } = this.#options;
    const failed = this.#record.tests.filter(({ problems }) => problems.length > 0);
    if (failed.length === this.#record.tests.length) return;

    logger.warn('the epoch has lost its full backups, so its earlier revisions cannot be restored', {
      epoch,
    });
    onNoFullLeft?.();
    this.#record = { ...this.#record, tests: failed };
    await this.sync();
  }

  get #wantsFirstTest(): boolean {
    return this.#options.testsAtOnce === true && this.#record.tests.length === 0 && this.#nextAtMs() !== null;
  }

  async #awaitFirstFull(signal: AbortSignal): Promise<void> {
    const { clock, hasFull } = this.#options;
    while (!hasFull() && !signal.aborted) await clock.sleep(FIRST_FULL_CHECK_MS, signal);
    await clock.sleep(FIRST_HASH_MS, signal);
  }

  async #test({ schedule, run, runOld }: VerificationOptions, signal: AbortSignal): Promise<void> {
    const { clock, logger, onFailure } = this.#options;
    try {
      const { lost, ...result } = await run(signal);
      const [problem] = result.problems;
      logger[problem === undefined ? 'info' : 'error']('archive verification finished', result);
      const atMs = clock.wallMs();
      const tests = withTest(this.#record.tests, { atMs, full: null, ...result });
      this.#record = { ...this.#record, tests, countedFromMs: schedule && atMs, obstacle: null };
      if (problem !== undefined) onFailure(problem, lost && { reason: 'lost', ...lost });
      else if (runOld !== undefined) {
        // That can take hours, and a restart meanwhile must not lose this result.
        await this.sync();
        await runOld(signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#record = { ...this.#record, obstacle: describeError(error) };
      logger.warn('failed to verify the archive', { problem: describeError(error) });
    }
  }

  async #read(signal: AbortSignal): Promise<TestRecord> {
    const { archive, epoch, logger } = this.#options;
    const empty = { epoch, tests: [], countedFromMs: null, obstacle: null };
    try {
      const record = await readTestRecord(archive, signal);
      return record?.epoch === epoch ? record : empty;
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      logger.warn('the results of earlier test restores are lost', { problem: error.message });
      // It may have held a failure, so a test is due.
      return { ...empty, obstacle: error.message };
    }
  }

  #adopt(stored: TestRecord): void {
    const { verification, clock, onFailure } = this.#options;
    const tests = this.#record.tests.reduce(withTest, stored.tests);
    this.#record =
      verification?.schedule == null
        ? { ...stored, tests, countedFromMs: null, obstacle: null }
        : { ...stored, tests, countedFromMs: stored.countedFromMs ?? clock.wallMs() };
    [this.#stored, this.#readProblem] = [stored, null];
    const last = tests.at(-1);
    if (last !== undefined && isStandingFailure(last)) onFailure(last.problems[0] ?? '', null);
  }

  #nextAtMs(): number | null {
    const { verification, clock } = this.#options;
    const { countedFromMs, obstacle } = this.#record;
    if (verification?.schedule == null || countedFromMs === null) return null;
    // A clock that is set back must not delay the next test.
    if (clock.wallMs() < countedFromMs) this.#record = { ...this.#record, countedFromMs: clock.wallMs() };
    const nextMs = verification.schedule.nextMs(Math.min(countedFromMs, clock.wallMs()));
    return obstacle === null ? nextMs : Math.min(nextMs, clock.wallMs());
  }
}

const isStandingFailure = ({ full, problems }: RestoreTest): boolean => full === null && problems.length > 0;

/** Replaces the earlier test of the same kind. */
function withTest(tests: readonly RestoreTest[], test: RestoreTest): readonly RestoreTest[] {
  return [...tests.filter(({ full }) => (full === null) !== (test.full === null)), test];
}
