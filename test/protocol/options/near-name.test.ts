import { expect, test } from 'vitest';
import { nearest } from '../../../src/protocol/options/near-name.ts';

const NAMES = ['port', 'role', 'cluster-size'];

test.each([
  ['prot', 'port'],
  ['ETCD_MESOS_RLOE', 'role'],
  ['clutser-sizes', 'cluster-size'],
  ['ETCD_MESOS_HOME', null],
])('%s is a typo of %s', (word, meant) => {
  expect(nearest(word, NAMES)).toBe(meant);
});
