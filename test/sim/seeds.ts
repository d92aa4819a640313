import { expect } from 'vitest';
import { explain } from './report.ts';
import { runSeed } from './run-seed.ts';
import type { ScenarioName } from './scenario-names.ts';
import type { SimStorage } from './sim-config.ts';

/** @param storage where the members store their data. Default: persistent volumes. */
export async function testSeed(
  seed: number,
  storage: SimStorage = 'persistent',
  scenario: ScenarioName = 'faults',
): Promise<void> {
  const report = await runSeed({ seed, scenario, storage, mutant: null });
  expect(report.failure, explain(report)).toBeNull();
}
