import { expect, test } from 'vitest';
import { isLoopback } from '../../src/base/http-address.ts';

test.for([
  ...['127.0.0.1', '127.0.1.1', '127.255.255.254', 'localhost', 'LOCALHOST'],
  ...['::1', '[::1]', '0:0:0:0:0:0:0:1', '::ffff:127.0.1.1'],
])('%s is a loopback address', (host) => {
  expect(isLoopback(host)).toBe(true);
});

test.for([
  ...['', '0.0.0.0', '10.0.0.1', '128.0.0.1', '1127.0.0.1', '127.0.0.256'],
  ...['::', '::2', 'fd00::1', '::ffff:10.0.0.1', '::ffff:7.240.0.1'],
  ...['127.example', '127.0.0.1.example', 'localhost.example'],
])('"%s" is no loopback address', (host) => {
  expect(isLoopback(host)).toBe(false);
});
