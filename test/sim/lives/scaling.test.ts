import { expect, test } from 'vitest';
import { SCALING_FAULTS } from '../faults-of-scaling.ts';
import { runScenario } from '../scenario.ts';

const SEEDS_MIN = 4;
const SEEDS_MAX = 16;

test('a cluster whose size is changed at random moments ends with the requested number of members', async () => {
  const unreached = new Set(SCALING_FAULTS.map(({ name }) => name));
  for (let seed = 1; seed <= (unreached.size > 0 ? SEEDS_MAX : SEEDS_MIN); seed += 1) {
    const { failure, plan, faults } = await runScenario({ seed, theme: 'size' });
    expect(failure, `seed ${seed}: ${plan.join(', ')}`).toBeNull();
    for (const name of faults) unreached.delete(name);
  }
  expect([...unreached]).toEqual([]);
});
