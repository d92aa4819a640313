import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Job, runJobs } from '../../scripts/checks/job-pool.ts';

interface Planned {
  readonly exclusive: Job['exclusive'];
  readonly turns: number;
}

/** Returns, for each job that began, the indexes of all that ran then. Its own is the last. */
async function observe(planned: readonly Planned[], size: number): Promise<readonly number[][]> {
  const running = new Set<number>();
  const moments: number[][] = [];
  const jobs = planned.map(({ exclusive, turns }, index) => ({
    exclusive,
    async run(): Promise<void> {
      running.add(index);
      moments.push([...running]);
      for (let turn = 0; turn < turns; turn += 1) await nextTurn();
      running.delete(index);
    },
  }));

  expect(await runJobs(jobs, size, () => true)).toEqual([]);
  expect(running.size).toBe(0);
  return moments;
}

test('every job runs once, within the size, and shares nothing that is exclusive', async () => {
  const job = fc.record({
    exclusive: fc.constantFrom<Job['exclusive']>(undefined, 'ports', 'machine'),
    turns: fc.integer({ min: 1, max: 5 }),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(job), fc.integer({ min: 1, max: 4 }), async (planned, size) => {
      const moments = await observe(planned, size);
      expect(new Set(moments.map((moment) => moment.at(-1))).size).toBe(planned.length);
      expect(moments).toHaveLength(planned.length);

      for (const moment of moments) {
        const needs = moment.map((index) => planned[index]?.exclusive);
        expect(moment.length).toBeLessThanOrEqual(needs.includes('machine') ? 1 : size);
        expect(needs.filter((need) => need === 'ports').length).toBeLessThanOrEqual(1);
      }
    }),
  );
});

test('a job that waits for the ports is overtaken, and one that waits for the machine is not', async () => {
  const needs = ['ports', 'ports', undefined, undefined, 'machine', undefined] as const;
  const moments = await observe(
    needs.map((exclusive) => ({ exclusive, turns: 1 })),
    3,
  );
  expect(moments.map((moment) => moment.at(-1))).toEqual([0, 2, 3, 1, 4, 5]);
  expect(moments[2]).toEqual([0, 2, 3]);
});
