import { describe, test } from 'vitest';
import { batches, SEEDS_PER_TEST, testEverySecondSeed } from './seeds.ts';

describe('a simulated cluster recovers from random faults', () => {
  test.each(batches())('odd seeds starting at %i', async (first) => {
    await testEverySecondSeed(first, first + SEEDS_PER_TEST);
  });
});
