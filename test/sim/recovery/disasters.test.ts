import { expect, test } from 'vitest';
import { explain } from '../report.ts';
import { runSeed } from '../run-seed.ts';
import { DISASTER_NAMES, type ScenarioName } from '../scenario-names.ts';

async function hashOfPassingRun(scenario: ScenarioName, seed: number): Promise<string> {
  const report = await runSeed({ seed, scenario, storage: 'persistent', mutant: null });
  expect(report.failure, explain(report)).toBeNull();
  return report.hash;
}

test.for(DISASTER_NAMES)('the disaster %s ends as expected', async (name) => {
  await hashOfPassingRun(name, 1);
});

test.for([
  [1101, 'the source of a recovery was moved, and its disk was destroyed too early'],
  [1127, 'the removal of a voter that had returned blocked all repairs'],
  [2002, 'unrecovered data was deleted after the record had been lost'],
  [2094, 'the check of the loss bound forgot that an agent was marked gone when its host rebooted'],
  [2095, 'the timeout check objected to a recovery without a host that an operator had switched off'],
  [2049, 'a serving cluster was not adopted, because a recovery had started it with only one member'],
  [2020, 'a volume of the current epoch was reported as an old disk after the record was rolled back'],
  [6017, 'the stored record of an adopted cluster forgot which old data must be kept'],
  [6057, 'a record from before a recovery started the old cluster alongside the new one'],
  [1000528, 'a rolled-back record let an operator discard the volume of the only member'],
  [1000873, 'a scheduler that had missed the new epoch’s quorum recovered again without approval'],
  [1002216, 'a scheduler whose clock was ahead took over, and shortened the loss bound'],
] as const)('seed %i: %s', async ([seed]) => {
  await hashOfPassingRun('disasters', seed);
});

test('the same seed produces the same disaster', async () => {
  expect(await hashOfPassingRun('disasters', 1)).toBe(await hashOfPassingRun('disasters', 1));
});
