import { expect, test } from 'vitest';
import { runScenario } from './scenario.ts';

/** One seed for each ailment of `cure-run.ts`. `npm run sim -- --scenario cure` runs many more. */
test.each([
  { seed: 6, ailment: 'too little memory' },
  { seed: 1, ailment: 'an option that makes etcd crash' },
  { seed: 2, ailment: 'a bad flag' },
  { seed: 3, ailment: 'new addresses' },
  { seed: 4, ailment: 'new addresses and new agent IDs' },
  { seed: 5, ailment: 'a harmful change while a member is down' },
])('a cluster with $ailment is healed', async ({ seed }) => {
  const { failure } = await runScenario({ seed, scenario: 'cure' });
  expect(failure, `npm run sim -- --scenario cure --seed ${seed} --story`).toBeNull();
});
