import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const REMOVED: RegExp = /the obstacles are removed/;

/** `npm run sim -- --scenario obstacles` runs many more. */
test.each([
  {
    seed: 1,
    trouble: 'a full database, and a disk that no agent has',
    situation: [/a quota of 64 MiB and a disk of 19800 MiB/, /disarm/, REMOVED],
  },
  {
    seed: 4,
    trouble: 'dead members during a scale-down',
    situation: [/wants 3 members/, /remove \w+ is committed/, REMOVED],
  },
  {
    seed: 7,
    trouble: 'a silent host and the default timeouts',
    situation: [/the power fails/, /promote \w+ is committed/, REMOVED],
  },
])('a cluster does what it can with $trouble', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'obstacles' }, situation);
});
