import { afterAll, describe, expect, test } from 'vitest';
import { sampleOf } from '../sample.ts';
import { createHunter } from './hunt.ts';
import { MUTANTS } from './mutants.ts';

/** The saved seed and a few more. Most bugs survive a change to the simulation that way, and the time stays bounded. */
const SEEDS_MAX = 5;

describe.concurrent('a planted bug is detected', () => {
  const hunter = createHunter();
  afterAll(hunter.end);

  test.each(sampleOf(MUTANTS, 20))('$name: $about', async (mutant) => {
    const { problem } = await hunter.hunt(mutant, SEEDS_MAX);
    expect(problem, 'if the saved seeds are stale, run `npm run sim -- --mutants --save-seeds`').toBeNull();
  });
});
