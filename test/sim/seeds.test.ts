import { describe, test } from 'vitest';
import { testSeed } from './seeds.ts';

/** Beyond the seeds that are tried for planted bugs, so that the first tier has not run them. */
const SEEDS = Array.from({ length: 10 }, (_, at) => 1001 + at);

describe.for(['faults', 'disasters', 'slow-store'] as const)('a cluster survives the %s', (scenario) => {
  test.for(SEEDS)('of seed %i', async (seed) => {
    await testSeed(seed, 'persistent', scenario);
  });
});
