import { describe, expect, test } from 'vitest';
import { MUTANTS } from './mutants.ts';
import type { SeedReport } from './report.ts';
import { runSeed } from './run-seed.ts';
import { runSeeds, type SeedRange } from './run-seeds.ts';
import { createSeedRunner, HANGS } from './seed-runner.ts';

const range = (changes: Partial<SeedRange>): SeedRange => ({
  from: 1,
  seeds: 4,
  scenario: 'faults',
  storage: 'persistent',
  jobs: 2,
  untilFailure: false,
  signal: new AbortController().signal,
  onReport: () => {},
  ...changes,
});

describe('a run of many seeds', () => {
  test('reports the seeds in order, with the same results as in this process', async () => {
    const reports: SeedReport[] = [];
    const tally = await runSeeds(range({ from: 8, seeds: 3, onReport: (report) => reports.push(report) }));
    const here = [];
    for (const seed of [8, 9, 10]) here.push(await runSeed({ seed, storage: 'persistent', mutant: null }));
    expect(reports).toEqual(here);
    expect(tally).toMatchObject({ runs: 3, failed: 0, failures: [] });
    expect(tally.calls.get('save')).toBe(3);
    expect([...tally.faults.keys()].toSorted()).toEqual(
      [...new Set(here.flatMap(({ faults }) => faults))].toSorted(),
    );
  });

  test('stops when interrupted and returns the results so far', async () => {
    const interrupted = new AbortController();
    const runs: number[] = [];
    const onReport = ({ seed }: SeedReport) => {
      runs.push(seed);
      interrupted.abort();
    };
    const tally = await runSeeds(range({ seeds: 1_000_000, signal: interrupted.signal, onReport }));
    expect(runs).toEqual([1]);
    expect(tally.runs).toBe(1);
  });
});

describe('a process that runs seeds', () => {
  const spec = { seed: 1, storage: 'persistent', mutant: null } as const;

  test('is killed if a run takes too long', async () => {
    const runner = createSeedRunner(null, 20);
    const report = await runner.run(spec);
    expect(report.failure).toContain(HANGS);
    expect(report.replay).toBe('npm run sim -- --seed 1 --story');
  });

  test('plants the requested bug', async () => {
    const mutant = MUTANTS.find(({ name }) => name === 'go-not-stored');
    const runner = createSeedRunner(mutant?.name ?? '');
    try {
      const report = await runner.run({ ...spec, mutant: mutant?.name ?? '' });
      expect(report.failure).toContain('S5 violated');
      expect(report.tail.length).toBeGreaterThan(0);
      expect(report.replay).toBe('npm run sim -- --seed 1 --mutant go-not-stored --story');
    } finally {
      runner.end();
    }
  });

  test('reports why it cannot run', async () => {
    const runner = createSeedRunner('no-such-bug');
    await expect(runner.run(spec)).rejects.toThrow('there is no planted bug no-such-bug');
  });
});
