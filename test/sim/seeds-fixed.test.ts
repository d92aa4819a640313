import { test } from 'vitest';
import { testSeed } from './seeds.ts';

const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);

test.for(SEEDS)('a simulated cluster recovers from the random faults of seed %i', async (seed) => {
  await testSeed(seed);
});
