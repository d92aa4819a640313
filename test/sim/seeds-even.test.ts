import { describe, test } from 'vitest';
import { batches, SEEDS_PER_TEST, testEverySecondSeed } from './seeds.ts';

describe('a simulated cluster recovers from random faults', () => {
  test.each(batches())('even seeds starting at %i', async (first) => {
    await testEverySecondSeed(first + 1, first + SEEDS_PER_TEST);
  });
});
