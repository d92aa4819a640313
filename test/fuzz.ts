import { test } from 'vitest';
import { commitOf, commitSeeds } from './sim/commit.ts';
import { createChance, type RandomStream } from './sim/prng.ts';

/** The seed of random tests. It is new for each commit, unless the variable SEED sets it. */
export const SEED: number = Number(
  process.env['SEED'] ?? commitSeeds(commitOf(import.meta.dirname), 1).seeds[0],
);

const FUZZ_MS = Number(process.env['FUZZ_S'] ?? 1) * 1000;
/** When its time is over, a fuzzer has until this run to reach its cases. A count is fair to a slow machine. */
const RUNS_MAX = 4000;
const OVERTIME_MS = 300_000;

/** One random run. It must not depend on earlier runs. It calls `reach` for each case that occurs. */
export type FuzzRun = (random: RandomStream, reach: (name: string) => void) => void | Promise<void>;

/**
 * Defines a test that repeats a random run for FUZZ_S seconds, and then until it has reached its cases. Each run has
 * its own seed, so the command in a failure begins with the run that failed.
 * @param rates each case must occur more often than this, per run. Otherwise the test would prove too little.
 */
export function fuzzTest(
  name: string,
  rates: Readonly<Record<string, number>>,
  prepare: () => FuzzRun | Promise<FuzzRun>,
): void {
  test(name, { timeout: FUZZ_MS + OVERTIME_MS }, async ({ task: { file }, signal }) => {
    const again = (seed: number): string =>
      `to reproduce: SEED=${seed} npx vitest run --project ${file.projectName} ${file.name}`;
    console.log(again(SEED));
    const run = await prepare();
    const counts: Record<string, number> = {};
    const reach = (reached: string): void => {
      counts[reached] = (counts[reached] ?? 0) + 1;
    };
    let runs = 0;
    const rare = (): string[] =>
      Object.entries(rates).flatMap(([each, rate]) => ((counts[each] ?? 0) > rate * runs ? [] : [each]));
    const endMs = performance.now() + FUZZ_MS;
    while (performance.now() < endMs || (rare().length > 0 && runs < RUNS_MAX)) {
      signal.throwIfAborted();
      const seed = SEED + runs;
      try {
        await run(createChance(seed).stream('fuzz'), reach);
      } catch (error) {
        throw new Error(`a run failed; ${again(seed)}`, { cause: error });
      }
      runs += 1;
    }
    const summary = `${runs} runs reached ${JSON.stringify(counts)}`;
    if (rare().length > 0) throw new Error(`too rare: ${rare().join(', ')}; ${summary}; ${again(SEED)}`);
    console.log(summary);
  });
}
