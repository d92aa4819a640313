import { test } from 'vitest';
import { FUZZ_SCALE, SEED } from './seed.ts';
import { createChance, type RandomStream } from './sim/prng.ts';

/** After its usual runs, a fuzzer has this many more to reach its cases. */
const EXTRA_RUNS_MAX = 4000;
const TIMEOUT_MS = 300_000;

/** One random run. It must not depend on earlier runs. It calls `reach` for each case that occurs. */
export type FuzzRun = (random: RandomStream, reach: (name: string) => void) => void | Promise<void>;

/**
 * Defines a test that repeats a random run `count` times FUZZ_SCALE, and then until it has reached its cases. Each run
 * has its own seed, so the command in a failure begins with the run that failed.
 * @param count as many runs as take about a second
 * @param rates each case must occur more often than this, per run. Otherwise the test would prove too little.
 */
export function fuzzTest(
  name: string,
  count: number,
  rates: Readonly<Record<string, number>>,
  prepare: () => FuzzRun | Promise<FuzzRun>,
): void {
  test(name, { timeout: TIMEOUT_MS * FUZZ_SCALE }, async ({ task: { file }, signal }) => {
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
    const usual = count * FUZZ_SCALE;
    while (runs < usual || (rare().length > 0 && runs < usual + EXTRA_RUNS_MAX)) {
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
