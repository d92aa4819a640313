import { describe, expect, test } from 'vitest';
import { commitOf, commitSeeds, NO_COMMIT } from './commit.ts';
import { testSeed } from './seeds.ts';

const SEEDS = 10;
const SEEDS_PER_TEST = 5;

const { commit, seeds } = commitSeeds(commitOf(import.meta.dirname), SEEDS);

describe.for(['faults', 'disasters'] as const)(`seeds of ${commit} with %s`, (scenario) => {
  const firsts = Array.from({ length: SEEDS / SEEDS_PER_TEST }, (_, batch) => batch * SEEDS_PER_TEST);

  test.each(firsts.map((first) => seeds.slice(first, first + SEEDS_PER_TEST)))(
    '%i and four more',
    async (...batch) => {
      process.stdout.write(`seeds of ${commit} with ${scenario}: ${batch.join(', ')}\n`);
      for (const seed of batch) await testSeed(seed, 'persistent', scenario);
    },
  );
});

test('a commit always has the same seeds, and another commit has different ones', () => {
  expect(commitSeeds('a', 5).seeds).toEqual(commitSeeds('a', 5).seeds);
  expect(commitSeeds('a', 5).seeds).not.toEqual(commitSeeds('b', 5).seeds);
  expect(new Set(commitSeeds('a', 40).seeds).size).toBe(40);
});

test('seeds can also be derived outside a git repository', () => {
  expect(commitOf('/')).toBe(NO_COMMIT);
  expect(commitSeeds(NO_COMMIT, 3).seeds).toHaveLength(3);
});
