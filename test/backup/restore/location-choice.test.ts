import { expect, test } from 'vitest';
import type { Position } from '../../../src/backup/restore/epoch-ends.ts';
import { chooseLocations } from '../../../src/backup/restore/location-choice.ts';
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
  return { name, ends: ends.split(' ').map(positionOf), position: position ? positionOf(position) : null };
}

test.for([
  ['equal heads', 'head', '1:9 > 1:9', '1:9 > 1:9', ['first', 'second']],
  ['a higher revision', 'head', '1:8 > 1:8', '1:9 > 1:9', ['second']],
  ['a later epoch', 'head', '1:9 > 1:9', '1:9 2:3 > 2:3', ['second']],
  ['a head that the first cannot restore', 'head', '1:9', '1:8 > 1:8', ['second']],
  ['the head of an epoch that has ended', 'head', '1:9 2:0', '1:9 > 1:9', []],
  ['a number that only an ended epoch has', '7', '1:9 2:3', '1:9 > 1:7', []],
  ['a number that the first has pruned', '2', '1:9', '1:8 > 1:2', ['second']],
  ['a time after the end of the first', TIME, '1:5 > 1:5', '1:9 > 1:7', ['second']],
  ['a time in a gap of the first, after the end of the second', TIME, '1:9', '1:5 > 1:5', []],
  ['a time that the first has pruned', TIME, '1:9 2:3', '1:8 > 1:2', ['second']],
  ['a pin that only the second has', 'pin:a', '1:9 2:3', '1:9 > 1:9', ['second']],
] as const)('%s', ([, to, first, second, expected]) => {
  const offers = [offerOf('first', first), offerOf('second', second)];
  const chosen = chooseLocations(offers, { target: parseTarget(to) });

  expect(chosen.map(({ name }) => name)).toEqual(expected);
});
