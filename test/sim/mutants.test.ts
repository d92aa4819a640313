import { afterAll, describe, expect, test } from 'vitest';
import { createHunter } from './hunt.ts';
import { MUTANTS } from './mutants.ts';

/** Tests only the bugs that are detected quickly. `npm run sim -- --mutants` tests all of them. */
describe.concurrent('a planted bug is detected', () => {
  const hunter = createHunter();
  afterAll(hunter.end);

  test.each(MUTANTS.filter(({ isQuick }) => isQuick === true))('$name: $about', async (mutant) => {
    const { problem } = await hunter.hunt(mutant);
    expect(problem).toBeNull();
  });
});
