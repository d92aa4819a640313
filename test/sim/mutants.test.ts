import { afterAll, describe, expect, test } from 'vitest';
import { createHunter } from './hunt.ts';
import { MUTANTS } from './mutants.ts';

describe.concurrent('a planted bug is detected by a simulation of the first tier', () => {
  const hunter = createHunter();
  afterAll(hunter.end);

  test.each(MUTANTS)('$name: $about', async (mutant) => {
    const { problem } = await hunter.hunt(mutant, 1);
    expect(problem, 'if the saved seeds are stale, run `npm run sim -- --mutants --save-seeds`').toBeNull();
  });
});
