import type { SeedReport } from './report.ts';
import type { ScenarioName } from './scenario-names.ts';
import { createSeedRunner } from './seed-runner.ts';
import type { SimStorage } from './sim-config.ts';

export interface SeedRange {
  readonly from: number;
  readonly seeds: number;
  readonly scenario: ScenarioName;
  readonly storage: SimStorage;
  /** Number of processes. */
  readonly jobs: number;
  /** Stops at the first seed that fails. */
  readonly untilFailure: boolean;
  /** Aborting this signal kills the runs in progress. The results so far are still returned. */
  readonly signal: AbortSignal;
  /** Called once for each seed, in order. */
  readonly onReport: (report: SeedReport) => void;
}

/** A summary of many runs. Its size is bounded regardless of the number of runs. */
export interface Tally {
  readonly runs: number;
  readonly failed: number;
  /** The reports of the first {@link FAILURES_KEPT} failed runs. */
  readonly failures: readonly SeedReport[];
  /** Kind of call → number of runs in which it was made. */
  readonly calls: ReadonlyMap<string, number>;
  readonly kills: ReadonlyMap<string, number>;
  readonly faults: ReadonlyMap<string, number>;
}

export const FAILURES_KEPT = 50;
/** The maximum number of seeds by which the workers may run ahead of the oldest unfinished seed. */
const AHEAD_MAX = 64;

/** Runs consecutive seeds. Rejects if a worker process exits unexpectedly. */
export async function runSeeds(range: SeedRange): Promise<Tally> {
  const { from, seeds, scenario, storage, signal } = range;
  const tally = createTally();
  const waiting = new Map<number, SeedReport>();
  const runners = Array.from({ length: Math.min(range.jobs, seeds) }, () => createSeedRunner());
  const end = () => {
    for (const runner of runners) runner.end();
  };
  let next = from;
  let nextToReport = from;
  let stopped = signal.aborted;
  let room = Promise.withResolvers<void>();

  const reportInOrder = () => {
    for (
      let report = waiting.get(nextToReport);
      report !== undefined && !stopped;
      report = waiting.get(nextToReport)
    ) {
      waiting.delete(nextToReport);
      nextToReport += 1;
      tally.add(report);
      range.onReport(report);
      if (report.failure !== null && range.untilFailure) stop();
    }
    room.resolve();
    room = Promise.withResolvers();
  };
  const stop = () => {
    stopped = true;
    end();
  };

  const work = async (runner: (typeof runners)[number]): Promise<void> => {
    while (!stopped && next < from + seeds) {
      if (next - nextToReport >= AHEAD_MAX) {
        await room.promise;
        continue;
      }
      const seed = next;
      next += 1;
      waiting.set(seed, await runner.run({ seed, scenario, storage, mutant: null }));
      reportInOrder();
    }
  };
  const unlessStopped = (error: unknown) => {
    if (!stopped) throw error;
  };

  signal.addEventListener('abort', stop);
  try {
    await Promise.all(runners.map((runner) => work(runner).catch(unlessStopped)));
  } finally {
    signal.removeEventListener('abort', stop);
    end();
  }
  return tally;
}

function createTally(): Tally & { add(report: SeedReport): void } {
  const failures: SeedReport[] = [];
  const counts = { calls: new Map<string, number>(), kills: new Map(), faults: new Map() };
  let runs = 0;
  let failed = 0;
  return {
    get runs() {
      return runs;
    },
    get failed() {
      return failed;
    },
    failures,
    ...counts,
    add: (report) => {
      runs += 1;
      if (report.failure !== null) failed += 1;
      if (report.failure !== null && failures.length < FAILURES_KEPT) failures.push(report);
      for (const kind of ['calls', 'kills', 'faults'] as const) {
        for (const name of new Set(report[kind])) counts[kind].set(name, (counts[kind].get(name) ?? 0) + 1);
      }
    },
  };
}
