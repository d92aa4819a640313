import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const GIVEN_UP = /has received nothing/;

/** One seed for each course of `spares-run.ts`. `npm run sim -- --scenario spares` runs many more. */
test.each([
  { seed: 6, spare: 'a spare that drops incoming packets', situation: [/drops-incoming/, GIVEN_UP] },
  { seed: 1, spare: 'a spare that drops all packets', situation: [/drops-all/, GIVEN_UP] },
  { seed: 2, spare: 'a single spare whose firewall is opened late', situation: [GIVEN_UP, /is opened/] },
  { seed: 3, spare: 'a spare on a slow link', situation: [/while the snapshot is on its way/] },
  { seed: 4, spare: 'maintenance of every agent', situation: [/(is taken down.*){4}/s] },
  { seed: 5, spare: 'a spare whose window is not near', situation: [/that of the spare is/] },
])('a cluster with $spare keeps or regains three voters', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'spares' }, situation);
});
