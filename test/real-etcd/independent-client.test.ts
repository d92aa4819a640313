import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { KvClient } from '../../src/etcd/port.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';
import { createKvClient } from './kv-client.ts';
import { awaitLeader, type PlainCluster, type PlainEtcd, startPlainCluster } from './plain-cluster.ts';

const timeout = () => AbortSignal.timeout(5_000);
/** Converts an ID from etcd3's decimal format to our client's hexadecimal format. */
const hexOf = (id: string): string => BigInt(id).toString(16);

// Cross-checks our custom protobuf codec against an independent etcd client, in both directions.
describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s with our client and etcd3',
  ([, binary]) => {
    let cluster: PlainCluster;
    let member: PlainEtcd;
    let ourClient: KvClient;
    let etcd3: Etcd3;
    beforeAll(async () => {
      cluster = await startPlainCluster(binary, 1);
      await awaitLeader(cluster);
      member = cluster.members[0] as PlainEtcd;
      ourClient = createKvClient({ url: member.clientUrl }, createSystemClock());
      etcd3 = new Etcd3({
        hosts: member.clientUrl,
        defaultCallOptions: () => ({ deadline: Date.now() + 5_000 }),
      });
    });
    afterAll(async () => {
      ourClient.close();
      etcd3.close();
      await cluster.close();
    });

    test.for([
      ['a', '1'],
      ['/registry/pods/größe-日本-🦉', 'Wert mit „Zeichen“ and \u0000 inside'],
      ['empty', ''],
      ['long', 'x'.repeat(1_000_000)],
    ] as const)('etcd3 reads the value that our client wrote to %j', async ([key, value]) => {
      const { revision } = await ourClient.put(key, value, timeout());
      expect(await etcd3.get(key).string()).toBe(value);
      const found = (await etcd3.get(key).exec()).kvs[0];
      expect(found?.mod_revision).toBe(revision);
    });

    test('our client reads a range that etcd3 wrote, in order and up to a limit', async () => {
      const keys = ['range/a', 'range/b', 'range/c', 'range/ü'];
      for (const key of keys.toReversed()) await etcd3.put(key).value(`value of ${key}`).exec();
      await etcd3.put('rangf').value('behind the range').exec();
      const read = await ourClient.range('range/', 'range0', 10, timeout());
      expect(read.map(({ key }) => key)).toEqual(keys);
      for (const { key, value, modRevision } of read) {
        expect(value).toBe(`value of ${key}`);
        expect(modRevision).toBe((await etcd3.get(key).exec()).kvs[0]?.mod_revision);
      }
      expect((await ourClient.range('range/', 'range0', 2, timeout())).map(({ key }) => key)).toEqual(
        keys.slice(0, 2),
      );
    });

    test('both clients report the same status', async () => {
      const [status, seen] = [await member.client.status(timeout()), await etcd3.maintenance.status()];
      expect(status).toMatchObject({
        version: seen.version,
        memberId: hexOf(seen.header.member_id),
        clusterId: hexOf(seen.header.cluster_id),
        leaderId: hexOf(seen.leader),
        raftTerm: seen.raftTerm,
        revision: seen.header.revision,
      });
      expect(status.dbSizeBytes).toBeGreaterThan(0);
      expect(await member.client.alarms(timeout())).toEqual([]);
    });

    test('both clients list the same members, including a learner that our client added', async () => {
      const peerUrl = 'http://127.0.0.1:1';
      const { memberId } = await until(
        'the learner is added',
        20_000,
        async () => await member.client.memberAddLearner(peerUrl, timeout()),
      );
      const seen = (await etcd3.cluster.memberList({})).members.map((listed) => ({
        id: hexOf(listed.ID),
        name: listed.name,
        peerUrls: listed.peerURLs,
        clientUrls: listed.clientURLs,
      }));
      const ourMembers = await member.client.members(timeout());
      expect(ourMembers.map(({ isLearner: _, ...rest }) => rest)).toEqual(seen);
      expect(ourMembers.find(({ id }) => id === memberId)).toMatchObject({
        peerUrls: [peerUrl],
        isLearner: true,
      });
      await etcd3.cluster.memberRemove({ ID: BigInt(`0x${memberId}`).toString() });
      expect(await member.client.members(timeout())).toHaveLength(1);
    });
  },
);
