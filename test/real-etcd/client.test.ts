import { describe, expect, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { codeOf, etcdClientContract } from '../contract/etcd-client.ts';
import { freePorts, until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';
import { startPlainCluster } from './plain-cluster.ts';
import { enableAuthentication } from './users.ts';

const clock = createSystemClock();

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    etcdClientContract(async (size, quotaBytes) => await startPlainCluster(binary, size, quotaBytes));

    test('with authentication enabled, the quorum check succeeds only while there is a quorum', async () => {
      const cluster = await startPlainCluster(binary, 3);
      try {
        const [first, ...others] = cluster.members;
        if (first === undefined) throw new Error('no member was started');
        const confirmQuorum = async () => await first.client.confirmQuorum(AbortSignal.timeout(3000));
        await until('a quorum is available', 20_000, async () => !(await confirmQuorum()).needsUser);
        await enableAuthentication(first.clientUrl);
        await until('etcd requires authentication', 5000, async () => (await confirmQuorum()).needsUser);
        // Some versions report their status without authentication, others do not.
        expect(['done', 'needs-user']).toContain(
          await codeOf(first.client.status(AbortSignal.timeout(3000))),
        );
        for (const { process } of others) process.signal('SIGKILL');
        await until('the quorum check fails', 10_000, async () => (await codeOf(confirmQuorum())) !== 'done');
        expect(await codeOf(confirmQuorum())).not.toBe('needs-user');
      } finally {
        await cluster.close();
      }
    });
  },
);

test('a downgrade by one minor version can be enabled and cancelled', async (context) => {
  const binary = etcdBinaries().find(({ version }) => version.minor >= 6);
  if (binary === undefined) return context.skip('there is no etcd 3.6');
  const cluster = await startPlainCluster(binary, 1);
  try {
    const client = cluster.members[0]?.client;
    if (client === undefined) throw new Error('no member was started');
    const timeout = (): AbortSignal => AbortSignal.timeout(5000);
    const older = `3.${binary.version.minor - 1}`;
    const awaitStorageVersion = async (minor: number): Promise<void> =>
      void (await until(`storage version 3.${minor}`, 30_000, async () => {
        const { storageVersion } = await client.status(timeout());
        return storageVersion === `3.${minor}.0`;
      }));
    await awaitStorageVersion(binary.version.minor);
    await client.enableDowngrade(older, timeout());
    expect(await codeOf(client.enableDowngrade(older, timeout()))).toBe('downgrade-enabled');
    expect((await client.status(timeout())).downgradeTo).toBe(`${older}.0`);
    await awaitStorageVersion(binary.version.minor - 1);
    await client.cancelDowngrade(timeout());
    expect((await client.status(timeout())).downgradeTo).toBeNull();
    await awaitStorageVersion(binary.version.minor);
    expect(['done', 'no-downgrade']).toContain(await codeOf(client.cancelDowngrade(timeout())));
  } finally {
    await cluster.close();
  }
});

test('a request to a port without a member fails quickly as unavailable', async () => {
  const [port = 0] = await freePorts(1);
  const client = createEtcdClient({ url: `http://127.0.0.1:${port}` }, clock);
  const beforeMs = clock.monotonicMs();
  expect(await codeOf(client.status(AbortSignal.timeout(5000)))).toBe('unavailable');
  expect(clock.monotonicMs() - beforeMs).toBeLessThan(2000);
  client.close();
});
