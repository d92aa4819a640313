import { expect } from 'vitest';
import { MOVE_CASES, MOVE_FAULTS } from './move-run.ts';
import { runScenario } from './scenario.ts';

const FAULTS = MOVE_FAULTS.length;
const STEPS = MOVE_CASES / FAULTS;

/** Each fault once, at one step after the other. */
export const BASIC_CASES: readonly number[] = MOVE_FAULTS.map((_, fault) => (fault % STEPS) * FAULTS + fault);

export const OTHER_CASES: readonly number[] = Array.from({ length: MOVE_CASES }, (_, seed) => seed).filter(
  (seed) => !BASIC_CASES.includes(seed),
);

export async function testMove(seed: number): Promise<void> {
  const { failure } = await runScenario({ seed, scenario: 'move-in' });
  expect(failure, `npm run sim -- --scenario move-in --seed ${seed} --story`).toBeNull();
}
