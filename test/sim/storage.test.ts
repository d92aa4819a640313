import { describe, test } from 'vitest';
import { testSeed } from './seeds.ts';

/** The exclusive upper bound of the seeds. */
const SEEDS_END = 11;
const SEEDS_PER_TEST = 10;
const firsts = Array.from({ length: (SEEDS_END - 1) / SEEDS_PER_TEST }, (_, at) => 1 + at * SEEDS_PER_TEST);

describe.each(['sandbox', 'mount'] as const)('a cluster with %s storage', (storage) => {
  test.each(firsts)('recovers from random faults, seeds starting at %i', async (first) => {
    for (let seed = first; seed < first + SEEDS_PER_TEST; seed += 1) await testSeed(seed, storage);
  });
});
