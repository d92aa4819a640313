import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { checkedDatabase, sealSnapshot } from '../../src/backup/backend/snapshot-file.ts';
import { openBolt } from '../../src/backup/bolt/reader.ts';
import { BoltWriter } from '../../src/backup/bolt/writer.ts';
import { encodeDocument } from '../../src/backup/format/documents.ts';
import { fullDataKey, fullKey } from '../../src/backup/format/object-keys.ts';
import { readFull } from '../../src/backup/log/full.ts';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../src/backup/restore/restore-target.ts';
import { verifyNewest } from '../../src/backup/upkeep/scheduled-verification.ts';
import { openLocalFile } from '../../src/runtime/machine/local-file.ts';
import { withWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { findEtcdPrograms } from '../../src/runtime/restore/restore-programs.ts';
import {
  type RestoreOutcome,
  type RestoreRequest,
  restoreTo,
} from '../../src/runtime/restore/run-restore.ts';
import { startNewestWithin } from '../../src/runtime/restore/run-start-check.ts';
import { listFulls } from '../backup/listings.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { never } from '../backup/sample-log.ts';
import { restoreProgram } from '../real-etcd/binaries.ts';
import { createChance } from '../sim/prng.ts';
import { clock } from '../wait.ts';
import { type ArchivedHistory, copyOfMemory, recordArchivedHistory } from './archived-history.ts';
import { expectedLeases, expectSame, leasesOf, plain, restorableBinaries } from './checks.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { observe } from './workload.ts';

const STEPS = 40;
const RAISE = 1_000_000_000n;

describe.for(restorableBinaries())('an archive of etcd $version.text', (binary) => {
  let directory = '';
  let history: ArchivedHistory;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-restore-'));
    const random = createChance(7).stream('restore');
    const shared = { binary, directory, random, compacts: false, isContinuous: false };
    history = await recordArchivedHistory({ ...shared, steps: STEPS });
  });
  afterAll(async () => await rm(directory, { recursive: true, force: true }));

  const restore = async (
    name: string,
    target: RestoreTarget,
    {
      archive = history.target.archive,
      raiseBy,
      method = 'auto',
    }: Partial<Pick<RestoreRequest, 'archive' | 'raiseBy' | 'method'>> = {},
  ): Promise<RestoreOutcome> =>
    await restoreTo(
      {
        archive,
        plan: await planRestore(archive, target, { nowMs: Date.now(), signal: never }),
        raiseBy,
        method,
        programs: { etcdutl: restoreProgram(binary) ?? undefined, etcd: binary.path },
        checksRoom: true,
        output: {
          kind: 'data-directory',
          directory: join(directory, name),
          name: 'm0',
          initialCluster: 'm0=http://127.0.0.1:2380',
          token: 't',
          peerUrls: 'http://127.0.0.1:2380',
        },
      },
      { onProgress: () => undefined, signal: never },
    );

  test.for(['splice', 'replay'] as const)(
    'is restored by a %s to a data directory from which etcd continues at a higher revision, with all leases',
    async (method, { skip }) => {
      const help = spawnSync(restoreProgram(binary) ?? '', ['snapshot', 'restore', '--help'], {
        encoding: 'utf8',
      });
      skip(method === 'replay' && !help.stdout.includes('--bump-revision'), 'this etcd’s tool cannot raise');

      const seen = history.workload.observations.at(-1) ?? expect.fail('there is no observation');
      const outcome = await restore(
        `raised-${method}`,
        { kind: 'revision', revision: seen.revision },
        { raiseBy: RAISE, method },
      );
      expect(outcome).toMatchObject({
        revision: String(seen.revision),
        headRevision: String(seen.revision + RAISE),
        program: { version: binary.version.text },
      });
      expect((await readdir(directory)).filter((name) => name.startsWith('.'))).toEqual([]);
      const etcd = await startLoneEtcd(binary, join(directory, `raised-${method}`));
      try {
        const now = await observe(etcd.etcd3);
        expect(now.revision).toBe(seen.revision + RAISE);
        expect(plain({ ...now, revision: seen.revision })).toEqual(plain(seen));
        expect(await leasesOf(etcd, seen)).toEqual(expectedLeases(seen, history.workload.granted));
        await expect(etcd.etcd3.getAll().revision(Number(seen.revision)).keys()).rejects.toThrow('compacted');
        const { header } = await etcd.etcd3.kv.put({ key: Buffer.from('after'), value: Buffer.from('x') });
        expect(BigInt(header.revision)).toBe(now.revision + 1n);
      } finally {
        await etcd.stop();
      }
    },
  );

  test('is identical when it is restored by a replay through etcd', async () => {
    const seen = history.workload.observations.at(-1) ?? expect.fail('there is no observation');
    const target = { kind: 'revision', revision: seen.revision } as const;
    const spliced = await restore('spliced', target);
    const replayed = await restore('replayed', target, { method: 'replay' });
    expect(replayed).toMatchObject({ method: 'replay', revision: spliced.revision });
    expect(replayed.proofs.agreeing).toBeGreaterThan(0);
    const [left, right] = [await contentOf('spliced'), await contentOf('replayed')];
    expect(right.hash).toEqual(left.hash);
    expect(right.leases).toEqual(left.leases);
    await expectSame(right.backend, seen);
    for (const { database } of [left, right]) await database.close();
  });

  test('is restored by a replay if a full backup contains an unknown bucket', async () => {
    const store = copyOfMemory(history.target.archive.store);
    const archive = { ...history.target.archive, store };
    for (const full of await listFulls(archive, history.target.epoch, never)) {
      const bytes = await withUnknownBucket(await buffer(readFull(archive, full, never)));
      store.objects.set(fullDataKey(1, full.name), bytes);
      const sha256 = createHash('sha256').update(bytes).digest('hex');
      const document = {
        ...full.document,
        compressed: undefined,
        revision: null,
        sizeBytes: bytes.byteLength,
        sha256,
      };
      store.objects.set(fullKey(1, full.name), encodeDocument(document));
    }
    const seen = history.workload.observations.at(-1) ?? expect.fail('there is no observation');
    const target = { kind: 'revision', revision: seen.revision } as const;
    await expect(restore('never', target, { archive, method: 'splice' })).rejects.toMatchObject({
      code: 'schema-unknown',
    });
    const outcome = await restore('unknown', target, { archive });
    expect(outcome).toMatchObject({ method: 'replay', revision: String(seen.revision) });
  });

  const contentOf = async (name: string) => {
    const database = await openLocalFile(join(directory, name, 'member', 'snap', 'db'));
    const backend = await openBackend(database);
    const leases: string[] = [];
    for await (const { id, ttlSeconds } of backend.leases()) leases.push(`${id} ${ttlSeconds}`);
    return { database, backend, hash: await hashKv(backend), leases };
  };

  test('passes verification, including starting etcd on the restored data', async () => {
    const verified = await withWorkDirectory(
      directory,
      async (work) =>
        await verifyNewest(history.target.archive, { work, nowMs: clock.wallMs(), signal: never }),
    );
    expect(Number(verified.revision)).toBeGreaterThan(1);
    const programs = await findEtcdPrograms({
      etcd: binary.path,
      etcdutl: restoreProgram(binary) ?? undefined,
    });
    const started = await startNewestWithin(history.target.archive, programs, {
      within: directory,
      onProgress: () => undefined,
      signal: never,
    });
    expect(started).toMatchObject({
      revision: verified.revision,
      etcdVersion: binary.version.text,
      problems: [],
    });
    expect(started.keys).toBeGreaterThan(10);
    const left = (await readdir(directory)).filter((name) => /scratch|^\./.test(name));
    expect(left).toEqual([]);
  });
});

/** Returns a copy of the snapshot with an extra bucket that is unknown to all current etcd versions. */
async function withUnknownBucket(snapshot: Uint8Array): Promise<Buffer> {
  const database = await openBolt(await checkedDatabase(createMemoryFile(snapshot)));
  const file = createMemoryFile();
  const writer = new BoltWriter(file, database.pageSizeBytes);
  for await (const buckets of database.root.leaves()) {
    for (let each = 0; each < buckets.count; each += 1) {
      const bucket = await database.root.bucket(buckets.key(each));
      writer.begin(buckets.key(each), bucket?.sequence);
      for await (const leaf of bucket?.leaves() ?? []) writer.appendLeaf(leaf);
    }
  }
  writer.begin(Buffer.from('zone'));
  writer.append(Buffer.from('a'), Buffer.from('b'));
  await writer.finish();
  await sealSnapshot(file);
  return file.bytes;
}
