import { expect, test } from 'vitest';
import { covers, type Right } from '../../src/base/rights.ts';

const read = (from: string, to: string): Right => ({ mode: 'read', from, to });

test.for<[string, readonly Right[], boolean]>([
  ['the same range', [read('b', 'f')], true],
  ['ranges that touch, in any order', [read('d', 'z'), read('a', 'd')], true],
  ['ranges with a gap', [read('a', 'c'), read('d', 'z')], false],
  ['a range that begins later', [read('c', 'z')], false],
  ['a range that ends earlier', [read('a', 'e')], false],
  ['another mode', [{ mode: 'write', from: 'a', to: 'z' }], false],
  ['nothing', [], false],
])('a right to read from b to f, against %s', ([, rights, isCovered]) => {
  expect(covers(rights, [read('b', 'f')])).toBe(isCovered);
});

test('a user without rights loses none', () => {
  expect(covers([], [])).toBe(true);
});
