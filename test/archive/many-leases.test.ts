import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import type { GrowingObjects } from '../../src/backup/store/store-port.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { memorySharesOf } from '../../src/framework/tasks/member-task.ts';
import { fullAt } from '../backup/aged-archive.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { sampleArchive, sampleWriter } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';

const WRITES = 300_000;

test.for([1, 50_000])(
  'a log with a lease for each write, %i to a batch, is recovered within a supervisor’s heap',
  async (perBatch) => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-leases-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const store = createMemoryArchiveStore();
    const create: GrowingObjects['create'] = async (key, first) => {
      const parts = [first];
      return {
        append: async (bytes) => void parts.push(bytes),
        close: async () => void store.objects.set(key, Buffer.concat(parts)),
      };
    };
    const place = await sampleArchive({ ...store, growing: { create } });
    await fullAt(place, 2);
    const writer = await sampleWriter(place, 1, { segmentBytesMax: 2 ** 26 });
    await writer.writeGap({ reason: 'begin', from: '1', to: '2' });
    for (let done = 0; done < WRITES; done += perBatch) {
      const ids = Array.from({ length: perBatch }, (_, at) => BigInt(3 + done + at));
      const lock = (id: bigint): Buffer =>
        encodeFields([
          [1, `lock/${id}`],
          [3, id],
          [6, id],
        ]);
      await writer.write({
        atMs: 3000,
        leases: ids.map((id) => ({ id, ttlSeconds: id })),
        revisions: ids.map((id) => ({ revision: id, events: [encodeFields([[2, lock(id)]])] })),
      });
    }
    await writer.close();
    for (const [key, bytes] of store.objects) {
      await mkdir(dirname(join(directory, 'archive', key)), { recursive: true });
      await writeFile(join(directory, 'archive', key), bytes);
    }

    const args = ['restore', `--archive=${directory}/archive`, `--data-dir=${directory}/data`];
    const NODE_OPTIONS = `--max-old-space-size=${memorySharesOf(256).supervisorHeapMb} --max-semi-space-size=1`;
    const { code, stderr } = await runCli(args, { NODE_OPTIONS }, null, 240_000);
    expect(code, stderr).toBe(0);
    const backend = await openBackend(
      createMemoryFile(await readFile(join(directory, 'data/member/snap/db'))),
    );
    const leases = await Array.fromAsync(backend.leases());
    expect(leases.filter(({ id, ttlSeconds }) => id === ttlSeconds)).toHaveLength(WRITES);
  },
);
