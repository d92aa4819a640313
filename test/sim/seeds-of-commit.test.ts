import { describe, expect, test } from 'vitest';
import { commitOf, commitSeeds, NO_COMMIT } from './commit.ts';
import { explain } from './report.ts';
import { runSeed } from './run-seed.ts';

const { commit, seeds } = commitSeeds(commitOf(import.meta.dirname), 10);

describe.for(['faults', 'disasters'] as const)(`%s with the seeds of ${commit}`, (scenario) => {
  test.for(seeds)('seed %i', async (seed) => {
    const report = await runSeed({ seed, scenario, storage: 'persistent', mutant: null });
    expect(report.failure, explain(report)).toBeNull();
  });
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
