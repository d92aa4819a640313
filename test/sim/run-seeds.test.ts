import { describe, expect, test } from 'vitest';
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
    const tally = await runSeeds(range({ from: 8, seeds: 2, onReport: (report) => reports.push(report) }));
    const here = [];
    for (const seed of [8, 9]) here.push(await runSeed({ seed, storage: 'persistent', mutant: null }));
    expect(reports).toEqual(here);
    expect(tally).toMatchObject({ runs: 2, failed: 0, failures: [] });
    expect(tally.calls.get('save')).toBe(2);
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
    const runner = createSeedRunner(20);
    const report = await runner.run(spec);
    expect(report.failure).toContain(HANGS);
    expect(report.replay).toBe('npm run sim -- --seed 1 --story');
  });

  test('plants the requested bug, and leaves nothing of it for the next run', async () => {
    const runner = createSeedRunner();
    try {
      const report = await runner.run({ ...spec, mutant: 'go-not-stored' });
      expect(report.failure).toContain('S5 violated');
      expect(report.tail.length).toBeGreaterThan(0);
      expect(report.replay).toBe('npm run sim -- --seed 1 --mutant go-not-stored --story');
      expect(await runner.run(spec)).toEqual(await runSeed(spec));
    } finally {
      runner.end();
    }
  });

  test('reports why it cannot run', async () => {
    const runner = createSeedRunner();
    await expect(runner.run({ ...spec, mutant: 'no-such-bug' })).rejects.toThrow(
      'there is no planted bug no-such-bug',
    );
  });
});
