import { expect, test } from 'vitest';
import type { SignedOrder } from '../../src/protocol/orders.ts';
import { createFenceCheck } from './fence-check.ts';

const order = (id: string, generation: number): SignedOrder => ({
  order: JSON.stringify({
    id,
    cluster: 'c',
    task: 't',
    epoch: 1,
    attempt: 1,
    generation,
    counter: 1,
    kind: 'fence',
    args: {},
  }),
  signature: '',
});

test('reports an executed order from a stale generation, but ignores a repeated response', () => {
  const check = createFenceCheck();
  expect(check.done('t', order('a', 1))).toBeNull();
  expect(check.done('t', order('b', 2))).toBeNull();
  expect(check.done('t', order('a', 1))).toBeNull();
  expect(check.done('another', order('c', 1))).toBeNull();
  expect(check.done('t', order('d', 1))).toBe(
    'fence violated: t executed a fence order from generation 1.1 after an order from generation 1.2',
  );
});
