import { expect, test } from 'vitest';
import { runScenario } from './scenario.ts';

/** One seed for each story of `tls-run.ts`. `npm run sim -- --scenario tls` runs many more. */
test.each([
  { seed: 6, story: 'is switched to TLS and back' },
  { seed: 7, story: 'comes back in the same epoch after everything has expired' },
  { seed: 2, story: 'gets a new certificate authority, and then survives a disaster' },
  { seed: 3, story: 'is turned around in the middle of a switch' },
  { seed: 10, story: 'survives the loss of the authority’s key' },
  { seed: 5, story: 'stays closed without the option and without its record' },
])('a simulated cluster $story', async ({ seed }) => {
  const { failure } = await runScenario({ seed, scenario: 'tls' });
  expect(failure, `npm run sim -- --scenario tls --seed ${seed} --story`).toBeNull();
});

test.each([
  { seed: 5, ailment: 'a wrong clock' },
  { seed: 1, ailment: 'a lost key' },
  { seed: 2, ailment: 'a failing store' },
  { seed: 3, ailment: 'a lost record' },
  { seed: 4, ailment: 'a --force that was meant for something else' },
])('a scheduler with $ailment turns no client away', async ({ seed }) => {
  const { failure } = await runScenario({ seed, scenario: 'harm' });
  expect(failure, `npm run sim -- --scenario harm --seed ${seed} --story`).toBeNull();
});
