import { expect, test } from 'vitest';
import { DAY_MS } from '../../src/base/duration.ts';
import { timesOf } from '../../src/reconcile/clocks.ts';
import { seenWithClocks } from './seen-clocks.ts';

test.for([
  ['no member has answered', [], { earliestMs: 0, latestMs: 0, confirmedMs: null }],
  ['the clocks differ by seconds', [-5_000, 5_000], { earliestMs: 0, latestMs: 0, confirmedMs: 0 }],
  ['the scheduler is ahead', [-DAY_MS, -DAY_MS], { earliestMs: -DAY_MS, commonMs: -DAY_MS, latestMs: 0 }],
  ['the scheduler is behind its only member', [DAY_MS], { earliestMs: 0, latestMs: DAY_MS }],
  ['one member of three is ahead', [0, DAY_MS, 0], { earliestMs: 0, latestMs: 0 }],
  ['one member of three is behind', [0, -DAY_MS, 0], { confirmedMs: -DAY_MS, commonMs: 0 }],
] as const)('the times if %s', ([, aheadMs, expected]) => {
  expect(timesOf(seenWithClocks(0, ...aheadMs))).toMatchObject(expected);
});
