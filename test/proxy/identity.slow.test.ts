import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { until } from '../wait.ts';
import { startFakeMember, startFakeScheduler, supervisorStatus } from './fake-member.ts';
import { type ProxyProcess, STEP_MS_MAX, startProxy, temporaryDirectory } from './proxy-process.ts';
import { viewOf } from './samples.ts';

/* Runs the built proxy in front of one stand-in, which changes its cluster or its epoch and keeps its ports. */

async function world(context: TestContext) {
  const directory = temporaryDirectory(context);
  const received: string[] = [];
  const etcd = createServer((socket) => {
    socket.on('data', (bytes) => received.push(String(bytes))).pipe(socket);
  });
  const member = await startFakeMember(context, 'a', etcd);
  const scheduler = await startFakeScheduler(context, viewOf([member.address]));
  const start = (...args: readonly string[]): Promise<ProxyProcess> =>
    startProxy(context, ['--scheduler', scheduler.url, '--data-dir', directory, ...args]);
  return { epochFile: join(directory, 'epoch'), received, etcd, member, scheduler, start };
}

/** Resolves when the member has answered, or the connection has ended. */
async function send({ port }: ProxyProcess, text: string): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  socket.write(text);
  await Promise.race([once(socket, 'data'), once(socket, 'close')]).catch(() => undefined);
  socket.destroy();
}

async function exitCodeOf(proxy: ProxyProcess): Promise<number | null> {
  await until('the proxy to give up', STEP_MS_MAX, () => proxy.lines.join().includes('another epoch serves'));
  return await proxy.end('SIGCONT');
}

test('a proxy says why it keeps away from a reinstalled cluster, and its advice works', async (context) => {
  const { member, scheduler, start } = await world(context);
  const first = await start();
  await first.awaitServing([member.address.client]);

  member.status = { ...supervisorStatus('a', 1, { clusterId: 'd1' }), cluster: 'new' };
  scheduler.view = viewOf([member.address], { cluster: 'new', clusterId: 'd1' });
  await first.awaitServing([]);
  await first.end('SIGTERM');

  const second = await start();
  const { warnings } = await second.awaitStatus(
    'a refusal',
    ({ otherCluster, members }) =>
      otherCluster?.from === 'scheduler' && members[0]?.state === 'other-cluster',
  );
  const [advice = ''] = warnings;
  const health = await fetch(`${second.statusUrl}/readyz`);
  expect([health.status, await health.text()]).toEqual([503, expect.stringContaining(advice)]);

  await second.end('SIGTERM');
  expect(second.lines.filter((line) => line.includes('has found another cluster (new)'))).toHaveLength(1);
  rmSync(/delete (\S+) and start/.exec(advice)?.[1] ?? expect.unreachable(advice));
  await (await start()).awaitServing([member.address.client]);
});

test('with --one-epoch, no client reaches the next epoch until the file is deleted, also after a crash', async (context) => {
  const { epochFile, received, member, scheduler, start } = await world(context);
  const first = await start('--one-epoch', epochFile);
  await send(first, 'before');
  expect(readFileSync(epochFile, 'utf8')).toBe('c1\n');
  await first.end('SIGKILL');

  // The proxy runs on while the next epoch has no member, and its clients wait.
  member.status = supervisorStatus('a', 2, { leaderId: null });
  scheduler.view = viewOf([member.address], { epoch: 2 });
  const second = await start('--one-epoch', epochFile);
  const waiting = send(second, 'stale');
  await second.awaitStatus(
    'a waiting client',
    ({ following, connections }) => following?.epoch === 2 && connections.waiting === 1,
  );
  member.status = supervisorStatus('a', 2);
  expect(await exitCodeOf(second)).toBe(15);
  await waiting;

  rmSync(epochFile);
  await send(await start('--one-epoch', epochFile), 'after');
  expect(received).toEqual(['before', 'after']);
});

test('with --one-epoch, an epoch that begins between a check and a connection gets no request', async (context) => {
  const { epochFile, received, etcd, member, start } = await world(context);
  const proxy = await start('--one-epoch', epochFile);
  await send(proxy, 'before');
  etcd.prependListener('connection', () => {
    member.status = supervisorStatus('a', 2);
  });

  await send(proxy, 'stale');

  expect([await exitCodeOf(proxy), member.accepted(), received]).toEqual([15, 2, ['before']]);
});
