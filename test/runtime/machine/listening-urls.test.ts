import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, test } from 'vitest';
import { listeningUrls } from '../../../src/runtime/machine/listening-urls.ts';
import { skipUnless } from '../../needs.ts';

const hasIpv6 = networkInterfaces()['lo']?.some(({ address }) => address === '::1') === true;

test.for([
  ['127.0.0.2', '127.0.0.2'],
  ['0.0.0.0', '127.0.0.1'],
  ['::1', '[::1]'],
  ['::', '[::1]'],
] as const)('a socket on %s is found at %s, and only for its own process', async ([host, shown], context) => {
  skipUnless(context, hasIpv6 || !host.includes(':'), 'IPv6');
  const server = createServer().listen(0, host);
  context.onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = `http://${shown}:${(server.address() as AddressInfo).port}`;
  expect(await listeningUrls(process.pid)).toContain(url);
  expect(await listeningUrls(process.ppid)).not.toContain(url);
});
