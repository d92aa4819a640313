import { expect, test } from 'vitest';
import { rankOffers } from '../../../src/backup/reading/ranking.ts';
import type { Position } from '../../../src/backup/restore/epoch-ends.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';

const TIME = '2026-03-01T09:30:00Z';

/** Parses `EPOCH:REVISION`. */
function positionOf(text: string): Position {
  const [epoch = '', revision = ''] = text.split(':');
  return { epoch: Number(epoch), revision: BigInt(revision) };
}

/** Parses `ENDS > POSITION`, where a location that lacks the target has no position. */
function offerOf(name: string, text: string) {
  const [ends = '', position] = text.split(' > ');
  return { name, ends: ends.split(' ').map(positionOf), positions: [position ? positionOf(position) : null] };
}

test.for([
  ['equal heads', 'head', '1:9 > 1:9', '1:9 > 1:9', 'first'],
  ['a higher revision', 'head', '1:8 > 1:8', '1:9 > 1:9', 'second'],
  ['a later epoch', 'head', '1:9 > 1:9', '1:9 2:3 > 2:3', 'second'],
  ['a head that the first cannot restore', 'head', '1:9', '1:8 > 1:8', 'second'],
  ['the head of an epoch that has ended', 'head', '1:9 2:0', '1:9 > 1:9', 'first'],
  ['a number that only an ended epoch has', '7', '1:9 2:3', '1:9 > 1:7', 'first'],
  ['a number that the first has pruned', '2', '1:9', '1:8 > 1:2', 'second'],
  ['a time after the end of the first', TIME, '1:5 > 1:5', '1:9 > 1:7', 'second'],
  ['a time in a gap of the first, after the end of the second', TIME, '1:9', '1:5 > 1:5', 'first'],
  ['a time that the first has pruned', TIME, '1:9 2:3', '1:8 > 1:2', 'second'],
  ['a time in a gap of the second, after the end of the first', TIME, '1:5 > 1:5', '1:9', 'second'],
  ['a number that the first has only in an ended epoch', '7', '1:9 > 1:7', '1:9 2:8 > 2:7', 'second'],
  ['a pin that only the second has', 'pin:a', '1:9 2:3', '1:9 > 1:9', 'second'],
] as const)('%s', ([, to, first, second, expected]) => {
  const offers = [offerOf('first', first), offerOf('second', second)];
  const [chosen] = rankOffers(offers, [{ target: parseTarget(to) }]);

  expect(chosen?.name).toBe(expected);
});

test('the location that has all of the moments wins over one that reaches further', () => {
  const offers = [
    { name: 'first', ends: [positionOf('1:9')], positions: [positionOf('1:9'), null] },
    { name: 'second', ends: [positionOf('1:8')], positions: [positionOf('1:8'), positionOf('1:2')] },
  ];
  const moments = ['head', '2'].map((to) => ({ target: parseTarget(to) }));

  expect(rankOffers(offers, moments)[0]?.name).toBe('second');
});
