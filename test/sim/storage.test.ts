import { describe, test } from 'vitest';
import { testSeed } from './seeds.ts';

describe.for(['sandbox', 'mount'] as const)('a cluster with %s storage', (storage) => {
  test.for([1, 2, 3, 4])('recovers from the random faults of seed %i', async (seed) => {
    await testSeed(seed, storage);
  });
});
