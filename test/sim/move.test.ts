import { expect, test } from 'vitest';
import { MOVE_CASES } from './move-run.ts';
import { runScenario } from './scenario.ts';

const SEEDS = Array.from({ length: MOVE_CASES }, (_, seed) => seed);

test.each(SEEDS)('a move survives one fault at one step: case %i', async (seed) => {
  const { failure } = await runScenario({ seed, scenario: 'move-in' });
  expect(failure, `npm run sim -- --scenario move-in --seed ${seed} --story`).toBeNull();
});
