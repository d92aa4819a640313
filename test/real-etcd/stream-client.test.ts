import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { archiveEtcd, createArchiveTarget } from '../archive/archiving.ts';
import { listFulls } from '../backup/listings.ts';
import { never } from '../backup/sample-log.ts';
import { type StreamSubject, streamClientContract } from '../contract/stream-client.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock, freePorts, until } from '../wait.ts';
import { type EtcdBinary, etcdBinaries } from './binaries.ts';
import { startExternalCluster } from './external-cluster.ts';
import { createKvClient } from './kv-client.ts';
import { awaitLeader, startPlainCluster } from './plain-cluster.ts';

async function startSubject(binary: EtcdBinary): Promise<StreamSubject & { readonly url: string }> {
  const cluster = await startPlainCluster(binary, 1);
  await awaitLeader(cluster);
  const url = cluster.members[0]?.clientUrl ?? '';
  const kv = createKvClient({ url }, clock);
  const plain = createEtcdClient({ url }, clock);
  const otherClient = new Etcd3({ hosts: url });
  let writes = 0;
  let users = 0;
  return {
    url,
    connect: () => createStreamClient({ url }, clock, createHttpTransport()),
    write: async () => {
      writes += 1;
      await kv.put(`key/${writes % 7}`, 'v'.repeat(writes), never);
    },
    compact: async (revision) => await plain.compact(String(revision), true, never),
    grant: async () => {
      const { ID } = await otherClient.leaseClient.leaseGrant({ TTL: 90 });
      return { id: BigInt(ID), ttlSeconds: 90n };
    },
    changeUsers: async () => {
      users += 1;
      await otherClient.auth.userAdd({ name: `user-${users}`, password: 'x' });
    },
    close: async () => {
      kv.close();
      plain.close();
      otherClient.close();
      await cluster.close();
    },
  };
}

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    streamClientContract(async () => await startSubject(binary));

    const { minor, patch } = binary.version;
    const hasHttpFlag = minor > 4 || patch >= 26;
    if (hasHttpFlag)
      test('a port without HTTP, as that of K3s, shows the state of the users', async (context) => {
        const [httpPort] = await freePorts(1);
        const flags = [`--listen-client-http-urls=http://127.0.0.1:${httpPort}`];
        const etcd = await startExternalCluster(context, binary, { flags });
        const client = createStreamClient({ url: etcd.url }, clock, createHttpTransport());
        context.onTestFinished(() => client.close());

        await etcd.run('role add reader');

        if (minor === 4) await expect(client.authState(never)).rejects.toThrow('serves no HTTP');
        else expect(await client.authState(never)).toEqual({ isEnabled: false, revision: 2n });
      });

    test('adding a user triggers a full backup', async () => {
      const subject = await startSubject(binary);
      const client = subject.connect();
      const { clusterId } = await client.status(never);
      client.close();
      const store = createMemoryArchiveStore();
      const target = await createArchiveTarget(store, clusterId);
      const { archive, epoch } = target;
      const stop = new AbortController();
      const archiver = archiveEtcd(
        target,
        subject.url,
        { limits: { segmentMs: 0, authMs: 50 } },
        stop.signal,
      );
      const fulls = async () =>
        (await listFulls(archive, epoch, never)).map(({ document }) => document.authRevision);
      try {
        await until('the first full backup', 20_000, () => archiver.status().lastFull);
        expect(await fulls()).toEqual(['1']);
        await subject.changeUsers();
        await until('the second full backup', 20_000, async () => (await fulls()).length === 2);
        expect(await fulls()).toEqual(['1', '2']);
        await clock.sleep(200);
        expect(await fulls()).toHaveLength(2);
      } finally {
        stop.abort();
        await archiver.ended;
        await subject.close();
      }
    });
  },
);
