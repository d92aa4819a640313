import {
  chmodSync,
  linkSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { until } from '../wait.ts';
import { startFakeMember, startFakeScheduler } from './fake-member.ts';
import { STEP_MS_MAX, startProxy, temporaryDirectory } from './proxy-process.ts';
import { viewOf } from './samples.ts';

const ask = (path: string): Promise<string> => text(connect({ path }));

test('a proxy binds its socket again, and is not ready while something else has the path', async (context) => {
  const directory = temporaryDirectory(context);
  const folder = join(directory, 'run');
  const path = join(folder, 'etcd.sock');
  mkdirSync(folder);
  chmodSync(folder, 0o711);

  const etcd = createServer((socket) => socket.end('served'));
  const member = await startFakeMember(context, 'a', etcd);
  const scheduler = await startFakeScheduler(context, viewOf([member.address]));
  const proxy = await startProxy(context, [
    `--scheduler=${scheduler.url}`,
    `--listen-client-urls=127.0.0.1:0,unix://${path}`,
  ]);
  const awaitServed = async (): Promise<void> => {
    await until('a client to be served', STEP_MS_MAX, async () => (await ask(path)) === 'served');
    await proxy.awaitStatus('the proxy to be ready', ({ ready }) => ready);
  };
  await awaitServed();

  // Like a container that has mounted the socket as a file.
  const mounted = join(directory, 'mounted.sock');
  linkSync(path, mounted);
  rmSync(folder, { recursive: true });
  await awaitServed();
  expect([statSync(folder).mode & 0o777, statSync(path).mode & 0o077]).toEqual([0o711, 0]);
  expect(await ask(mounted)).toBe('served');

  writeFileSync(join(folder, 'other'), 'not ours');
  renameSync(join(folder, 'other'), path);
  await proxy.awaitStatus('the proxy not to be ready', ({ ready }) => !ready);
  const readiness = await fetch(`${proxy.statusUrl}/readyz`);
  expect([readiness.status, await readiness.text()]).toEqual([503, expect.stringContaining(path)]);
  expect(readFileSync(path, 'utf8')).toBe('not ours');
  expect(await text(connect(proxy.port, '127.0.0.1'))).toBe('served');

  rmSync(path);
  await awaitServed();
  expect(await proxy.end('SIGTERM')).toBe(0);
});
