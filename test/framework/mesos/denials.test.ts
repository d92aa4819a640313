import { expect, test } from 'vitest';
import { isDenial, shortenDenial } from '../../../src/framework/mesos/denials.ts';

test.for([
  ["Principal 'p' no authorized to perform action RESERVE_RESOURCES", ' on object {"value":"etcd"}'],
  ["Principal 'p' no authorized to launch task t of framework f under user 'root'", ''],
  ['Framework f is not authorized to launch task', ` name: "etcd-0"\n${'resources {}\n'.repeat(500)}`],
  ["Not authorized to destroy persistent volumes as 'p'", ''],
] as const)('a denial is shortened to: %s', ([reason, details]) => {
  expect(isDenial(reason + details)).toBe(true);
  expect(shortenDenial(reason + details)).toBe(reason);
});

test('other errors are left unchanged', () => {
  const message = `Invalid DESTROY on object ${'x'.repeat(500)}`;
  expect(shortenDenial(message)).toBe(message);
});
