import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import { type CuttingLanes, expectFollowed, startCuttingLanes } from '../real-etcd/cut-streams.ts';
import { awaitLeader, type PlainCluster, startPlainCluster } from '../real-etcd/plain-cluster.ts';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { scaled } from './scale.ts';
import { recordWatch } from './watch-recorder.ts';

/** How many times the stream is cut. The positions are chosen at random near frame boundaries. */
const EDGES = scaled(12);
/** Cut positions relative to the end of a frame. They cover both edges of the next frame's 9-byte header. */
const OFFSETS = [-1, 0, 1, 8, 9, 10];

describe.for(etcdBinaries().map((binary) => ({ binary, name: binary.version.text })))(
  'a watch of etcd $name whose connection is cut',
  ({ binary }) => {
    let cluster: PlainCluster;
    let url: string;
    let clusterId: string;
    let etcd3: Etcd3;
    let lanes: CuttingLanes;
    beforeAll(async () => {
      cluster = await startPlainCluster(binary, 1);
      const [status] = await awaitLeader(cluster);
      clusterId = status?.clusterId ?? '';
      url = cluster.members[0]?.clientUrl ?? '';
      etcd3 = new Etcd3({ hosts: url });
      lanes = await startCuttingLanes(url);
    });
    afterAll(async () => {
      etcd3.close();
      await lanes.close();
      await cluster.close();
    });

    const put = async (key: string, bytes: number): Promise<bigint> => {
      const { header } = await etcd3.kv.put({ key: Buffer.from(key), value: Buffer.alloc(bytes, key) });
      return BigInt(header.revision);
    };
    /** The revisions that an uninterrupted watch reports. */
    const watchRevisions = async (first: bigint, last: bigint): Promise<readonly RevisionEvents[]> => {
      const watch = recordWatch(url, first);
      // The last revision may still be incomplete, so write another revision and wait for it.
      await watch.reach(await put('end', 1));
      const revisions = watch.revisions().filter(({ revision }) => revision <= last);
      watch.close();
      return revisions;
    };

    test(`at frame boundaries delivers each revision intact and exactly once, even if fragmented`, async () => {
      const first = (await put('large', 1)) + 1n;
      // Delete a thousand long keys in one revision, so that etcd fragments the watch response.
      const long = (at: number) => Buffer.from(`long/${String(at).padStart(4, '0')}/${'k'.repeat(2_500)}`);
      for (let at = 0; at < 1_000; at += 100) {
        const success = Array.from({ length: 100 }, (_, index) => ({
          request_put: { key: long(at + index), value: Buffer.alloc(10, at) },
        }));
        await etcd3.kv.txn({ success });
      }
      const deleted = await etcd3.kv.deleteRange({
        key: Buffer.from('long/'),
        range_end: Buffer.from('long0'),
      });
      const last = BigInt(deleted.header.revision);
      const history = await watchRevisions(first, last);
      const largest = Math.max(
        ...history.map(({ events }) => [...events].reduce((sum, event) => sum + event.byteLength, 0)),
      );
      expect(largest).toBeGreaterThan(2.1 * 1024 * 1024);
      const { first: proxy } = lanes;
      await expectFollowed(proxy, clusterId, history);
      const frames = proxy.frameEnds.length;
      expect(frames).toBeGreaterThan(200);
      console.log(
        `${proxy.passedBytes} bytes in ${frames} frames; to reproduce: SEED=${SEED} npx vitest run --project archive cuts`,
      );
      const allEdges = Array.from({ length: frames }, (_, frame) =>
        OFFSETS.map((offset) => ({ frame, offset })),
      ).flat();
      const edges = createChance(SEED).stream('edges').shuffle(allEdges).slice(0, EDGES);
      await lanes.run(edges, async (through, { frame, offset }) => {
        through.cutNextAtFrame(frame, offset);
        await expectFollowed(through, clusterId, history);
      });
    }, 900_000);
  },
);
