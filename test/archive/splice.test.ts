import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type EtcdBackend, openBackend } from '../../src/backup/backend/backend.ts';
import { BackendError } from '../../src/backup/backend/backend-error.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import { type SpliceBatch, type SpliceResult, splice } from '../../src/backup/backend/splice.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { writeReplayBase } from '../../src/backup/restore/replay.ts';
import { createLocalFile, type LocalFile, openLocalFile } from '../../src/runtime/machine/local-file.ts';
import { revisionsOf } from '../backup/backend-content.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { until } from '../wait.ts';
import {
  expectedLeases,
  expectSame,
  expectWorks,
  leasesOf,
  plain,
  randomHistories,
  restorableBinaries,
  withRestored,
} from './checks.ts';
import { restoreSnapshot, startLoneEtcd } from './lone-etcd.ts';
import { runWithoutLoss } from './losses.ts';
import { replayInto } from './replay.ts';
import { recordWatch } from './watch-recorder.ts';
import { observe, proofAt, runWorkload, type WorkloadResult } from './workload.ts';

const STEPS = 60;
const RAISE = 1_000_000_000n;

const binaries = restorableBinaries();

/** The history of a cluster: two full backups, a watch, and observations. */
interface History {
  readonly full: EtcdBackend;
  readonly laterFull: EtcdBackend;
  readonly watched: readonly RevisionEvents[];
  readonly workload: WorkloadResult;
}

const cases = randomHistories(binaries, [
  { name: 'without compactions', compacts: false },
  { name: 'with compactions', compacts: true },
]);

describe.for(cases)('etcd $binary.version.text, $name', ({ binary, compacts, seed }) => {
  let directory: string;
  let history: History;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    console.log(`to reproduce: SEED=${SEED} npx vitest run --project archive splice`);
    const random = createChance(seed).stream(`history ${compacts}`);
    history = await runWithoutLoss(binary, async (attempt) => {
      const workload = await recordHistory(binary, join(directory, `attempt-${attempt}`), random, compacts);
      return { ...workload, loss: await lossOf(workload) };
    });
  });
  const files: LocalFile[] = [];
  afterEach(async () => {
    for (const file of files.splice(0)) await file.close();
  });
  afterAll(async () => await rm(directory, { recursive: true, force: true }));

  async function spliceTo(
    name: string,
    batches: AsyncIterable<SpliceBatch> | Iterable<SpliceBatch>,
    revision: bigint | null,
    raiseTo?: bigint,
  ): Promise<{ path: string; result: SpliceResult; backend: EtcdBackend }> {
    const path = join(directory, name);
    await rm(path, { force: true });
    const file = await createLocalFile(path);
    files.push(file);
    const raise = raiseTo === undefined ? {} : { raiseTo };
    const result = await splice(file, { full: history.full, batches, revision, ...raise });
    return { path, result, backend: await openBackend(await checkedDatabase(file)) };
  }

  test('a splice to any revision has the same data and hashes as etcd had', async () => {
    const later = history.workload.observations.filter(({ revision }) => revision >= history.full.revision);
    let compared = 0;
    for (const seen of later) {
      const { result, backend } = await spliceTo('at.db', watched(history), seen.revision);
      expect(result).toMatchObject({ revision: seen.revision, unknownLeases: [] });
      await expectSame(backend, seen);
      for (const proof of history.workload.proofs) {
        const isInRange = proof.revision >= history.full.revision && proof.revision <= seen.revision;
        if (!isInRange || proof.compactRevision < history.full.compactRevision) continue;
        expect(await hashKv(backend, proof), `proof at ${proof.revision}`).toMatchObject({
          hash: proof.hash,
        });
        compared += 1;
      }
    }
    expect(later.length).toBeGreaterThan(2);
    expect(history.watched.some(({ events }) => events.length > 50)).toBe(true);
    expect(compared).toBeGreaterThan(0);
  });

  // These tests need the entire history, because compaction removes the evidence of a missing event.
  if (!compacts) {
    test('a dropped event changes the next hash, and a dropped revision fails the splice', async () => {
      const proof = history.workload.proofs.at(-1);
      const after = history.watched.filter(({ revision }) => revision > history.full.revision);
      const at = after.findIndex(({ events }) => events.length > 1);
      const [lossy = expect.fail('no revision had several changes')] = after.slice(at);
      const without = (index: number) => ({ ...lossy, events: [...lossy.events].toSpliced(index, 1) });
      for (const index of [0, lossy.events.length - 1]) {
        const { backend } = await spliceTo(
          'lossy.db',
          [{ revisions: after.with(at, without(index)), leases: [] }],
          null,
        );
        expect((await hashKv(backend, proof)).hash).not.toBe(proof?.hash);
      }
      const gap = spliceTo('gap.db', [{ revisions: after.toSpliced(at, 1), leases: [] }], null);
      await expect(gap).rejects.toMatchObject({ code: 'gap' });
    });

    test('a later full backup has the same revisions, and gives the same result when it is spliced', async () => {
      const from = history.full.revision + 1n;
      const revisions: RevisionEvents[] = [];
      for await (const revision of revisionsOf(history.laterFull, from)) revisions.push(revision);
      expect(revisions.length).toBeGreaterThan(0);
      const leases = [...history.workload.granted].map(([id, ttlSeconds]) => ({ id, ttlSeconds }));
      const { backend } = await spliceTo('later.db', [{ revisions, leases }], null);
      expect((await hashKv(backend)).hash).toBe(
        (await hashKv(history.laterFull, { compactRevision: history.full.compactRevision })).hash,
      );
      expect(revisions).toEqual(history.watched.filter(({ revision }) => revision >= from));
    });
  }

  test('etcd verifies and restores the spliced snapshot, and works normally afterwards', async () => {
    const seen = history.workload.observations.at(-1) ?? expect.fail('there is no observation');
    const { path, backend } = await spliceTo('restore.db', watched(history), seen.revision);
    await withRestored(binary, path, join(directory, 'restored'), async (etcd) => {
      expect(plain(await observe(etcd.etcd3))).toEqual(plain(seen));
      const proof = await proofAt(etcd.client, seen.revision);
      expect(await hashKv(backend, { revision: seen.revision })).toMatchObject({ hash: proof?.hash });
      expect(await leasesOf(etcd, seen)).toEqual(expectedLeases(seen, history.workload.granted));

      // Our hash must still match etcd's hash after a compaction.
      const compactRevision =
        seen.revision - 3n > history.full.compactRevision ? seen.revision - 3n : seen.revision;
      await etcd.client.compact(String(compactRevision), true, AbortSignal.timeout(10_000));
      expect(await hashKv(backend, { revision: seen.revision, compactRevision })).toEqual(
        await proofAt(etcd.client, seen.revision),
      );

      await expectWorks(etcd, seen);
    });
  });

  test('a replay through etcd has the same hash', async () => {
    const { result, backend } = await spliceTo('whole.db', watched(history), null);
    const { revision, compactRevision } = history.full;
    const base = await createLocalFile(join(directory, 'base.db'));
    files.push(base);
    await writeReplayBase(base, history.full.database);
    await withRestored(binary, join(directory, 'base.db'), join(directory, 'replayed'), async (etcd) => {
      await replayInto(etcd, watched(history), { after: revision, to: result.revision });
      const proof = await proofAt(etcd.client, result.revision);
      expect(proof).toEqual(await hashKv(backend, { compactRevision }));
    });
  });

  test('etcd resumes at the raised revision, and a watch of an old revision fails as compacted', async () => {
    const seen = history.workload.observations.at(-1) ?? { revision: 0n, keys: [] };
    const raiseTo = seen.revision + RAISE;
    const { path, backend } = await spliceTo('raised.db', watched(history), seen.revision, raiseTo);
    expect(backend.revision).toBe(raiseTo);
    await withRestored(binary, path, join(directory, 'raised'), async (etcd) => {
      const now = await observe(etcd.etcd3);
      expect(now.revision).toBe(raiseTo);
      expect(plain({ ...now, revision: seen.revision })).toEqual(plain(seen));
      const written = await etcd.etcd3.kv.put({ key: Buffer.from('after'), value: Buffer.from('more') });
      expect(BigInt(written.header.revision)).toBe(raiseTo + 1n);
      const watch = recordWatch(etcd.url, seen.revision + 1n);
      await until('the watch is cancelled', 10_000, () => {
        try {
          watch.revisions();
          return false;
        } catch (error) {
          return /cancelled/.test(String(error));
        }
      });
      watch.close();
      const before = etcd.etcd3.kv.range({ key: Buffer.from('after'), revision: String(seen.revision) });
      await expect(before).rejects.toThrow('compacted');
    });
  });
});

async function recordHistory(
  binary: EtcdBinary,
  dataDirectory: string,
  random: RandomStream,
  compacts: boolean,
): Promise<History> {
  await mkdir(dataDirectory);
  const etcd = await startLoneEtcd(binary, dataDirectory);
  const watch = recordWatch(etcd.url, 2n);
  try {
    let full: Buffer | null = null;
    const atHalf = async () => {
      full = await etcd.snapshot();
    };
    const workload = await runWorkload(etcd, random, {
      steps: STEPS,
      compacts,
      atHalf,
      watched: watch.reach,
    });
    // Ignore revisions after the last observation, because short leases may still expire.
    const last = workload.observations.at(-1)?.revision ?? 0n;
    await watch.reach(last);
    if (full === null) throw new Error('no full backup was taken');
    return {
      full: await open(full),
      laterFull: await open(await etcd.snapshot()),
      watched: watch.revisions().filter(({ revision }) => revision <= last),
      workload,
    };
  } finally {
    watch.close();
    await etcd.stop();
  }
}

/** Detects dropped watch events from a missing revision or a wrong final hash. Returns `null` if there are none. */
async function lossOf(history: History): Promise<string | null> {
  const proof = history.workload.proofs.at(-1) ?? expect.fail('there is no hash');
  const file = createMemoryFile();
  try {
    await splice(file, { full: history.full, batches: watched(history), revision: proof.revision });
  } catch (error) {
    if (error instanceof BackendError && error.code === 'gap') return error.message;
    throw error;
  }
  const { hash } = await hashKv(await openBackend(await checkedDatabase(file)), proof);
  return hash === proof.hash ? null : `the hash at ${proof.revision} differs`;
}

const open = async (snapshot: Buffer): Promise<EtcdBackend> =>
  await openBackend(await checkedDatabase(createMemoryFile(snapshot)));

function* watched({ watched, workload }: History): Generator<SpliceBatch> {
  const leases = [...workload.granted].map(([id, ttlSeconds]) => ({ id, ttlSeconds }));
  for (let from = 0; from < watched.length; from += 7) {
    yield { revisions: watched.slice(from, from + 7), leases };
  }
}

test('a snapshot of each version can be restored by the tools of the same or a newer version', async () => {
  expect(binaries.length).toBeGreaterThan(0);
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  for (const binary of binaries) {
    await mkdir(join(directory, 'data'));
    const etcd = await startLoneEtcd(binary, join(directory, 'data'));
    await etcd.etcd3.kv.put({ key: Buffer.from('a'), value: Buffer.from('1') });
    const full = await open(await etcd.snapshot());
    await etcd.stop();
    const path = join(directory, 'spliced.db');
    const file = await createLocalFile(path);
    await splice(file, { full, batches: [], revision: null });
    await file.close();
    for (const newer of binaries.filter(({ version }) => version.minor >= binary.version.minor)) {
      await restoreSnapshot(newer, path, join(directory, 'restored'));
      const database = await openLocalFile(join(directory, 'restored', 'member', 'snap', 'db'));
      expect((await openBackend(database)).revision).toBe(full.revision);
      await database.close();
      await rm(join(directory, 'restored'), { recursive: true });
    }
    await rm(join(directory, 'data'), { recursive: true });
    await rm(path);
  }
  await rm(directory, { recursive: true });
});
