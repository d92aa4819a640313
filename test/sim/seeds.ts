import { expect } from 'vitest';
import { explain } from './report.ts';
import { runSeed } from './run-seed.ts';
import type { SimStorage } from './sim-config.ts';

/** Runs the seeds `first`, `first + 2` … below `end`. Two test files share the seeds, so that they run in parallel. */
export async function testEverySecondSeed(first: number, end: number): Promise<void> {
  for (let seed = first; seed < end; seed += 2) await testSeed(seed);
}

/** @param storage where the members store their data. Default: persistent volumes. */
export async function testSeed(seed: number, storage: SimStorage = 'persistent'): Promise<void> {
  const report = await runSeed({ seed, storage, mutant: null });
  expect(report.failure, explain(report)).toBeNull();
}

/** The exclusive upper bound of the fixed seeds that the test suite runs. */
const SEEDS_END = 41;
/** The number of seeds per test. A failing test prints the seed that failed. */
export const SEEDS_PER_TEST = 20;
export const batches = (): number[] =>
  Array.from(
    { length: Math.ceil((SEEDS_END - 1) / SEEDS_PER_TEST) },
    (_, batch) => batch * SEEDS_PER_TEST + 1,
  );
