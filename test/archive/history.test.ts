import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import { splice } from '../../src/backup/backend/splice.ts';
import type { Batch } from '../../src/backup/format/batch.ts';
import { fullDataKey, fullKey } from '../../src/backup/format/object-keys.ts';
import { listFulls, revisionOf } from '../../src/backup/log/full.ts';
import { readLog } from '../../src/backup/log/log-reader.ts';
import { writeReplayBase } from '../../src/backup/restore/replay.ts';
import { RestoreError } from '../../src/backup/restore/restore-error.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { createLocalFile } from '../../src/runtime/machine/local-file.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { contentOf, never, shown } from '../backup/sample-log.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { type ArchivedHistory, copyOfMemory, recordArchivedHistory } from './archived-history.ts';
import type { ArchiveTarget } from './archiving.ts';
import {
  expectedLeases,
  expectSame,
  expectWorks,
  leasesLoggedAsEnded,
  leasesOf,
  plain,
  restorableBinaries,
  restoreTo,
  withRestored,
} from './checks.ts';
import { modelAt } from './model.ts';
import { replayInto } from './replay.ts';
import { scaled } from './scale.ts';
import { observe, proofAt } from './workload.ts';

const SEED = Number(process.env['SEED'] ?? 1);
/** The number of random histories for each etcd version and configuration. */
const ROUNDS = Number(process.env['ROUNDS'] ?? scaled(1));
const STEPS = 60;
/** Number of ways in which each archive is truncated. */
const CUTS = 12;
/** How many random revisions are restored from each archive, in addition to those that the workload read. */
const REVISIONS = 4;

const binaries = restorableBinaries();
const cases = binaries.flatMap((binary) =>
  [true, false].flatMap((isContinuous) =>
    [false, true].flatMap((compacts) =>
      Array.from({ length: ROUNDS }, (_, round) => ({
        binary,
        isContinuous,
        compacts,
        seed: SEED + round,
        name:
          `etcd ${binary.version.text}, ${isContinuous ? 'continuous' : 'segments'}, ` +
          `${compacts ? 'with' : 'without'} compactions, seed ${SEED + round}`,
      })),
    ),
  ),
);

describe.for(cases)('an archived history: $name', ({ binary, isContinuous, compacts, seed }) => {
  let directory: string;
  let history: ArchivedHistory;
  let random: RandomStream;

  beforeAll(async () => {
    console.log(`seed ${seed}; to reproduce: SEED=${seed} ROUNDS=1 npx vitest run --project archive history`);
    random = createChance(seed).stream(`history ${isContinuous} ${compacts}`);
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    history = await recordArchivedHistory({
      binary,
      directory,
      random,
      steps: STEPS,
      compacts,
      isContinuous,
    });
  });
  afterAll(async () => await rm(directory, { recursive: true, force: true }));

  const restore = async ({ archive }: ArchiveTarget, revision: bigint | null) =>
    await restoreTo(archive, revision, directory);

  /** Returns the revision of the first full backup, which is the oldest restorable revision. */
  const firstRestorable = async ({ archive, epoch }: ArchiveTarget): Promise<bigint> => {
    const fulls = await listFulls(archive, epoch, never);
    return revisionOf(fulls[0] ?? expect.fail('there is no full backup'));
  };

  test('the archive has every revision that an independent watch reported', async () => {
    const { revisions, gaps } = await contentOf(history.target);
    expect(gaps.map(({ reason }) => reason)).toEqual(['begin']);
    const from = BigInt(gaps[0]?.to ?? 0) + 1n;
    const last = revisions.at(-1)?.revision ?? 0n;
    expect(shown(revisions)).toEqual(
      shown(history.watched.filter(({ revision }) => revision >= from && revision <= last)),
    );
    expect(last).toBeGreaterThanOrEqual(history.workload.observations.at(-1)?.revision ?? 0n);
    expect(revisions.some(({ events }) => events.length > 128)).toBe(true);
    const { problems } = await verifyArchive(history.target.archive, { signal: never });
    expect(problems).toEqual([]);
  });

  test('a restore to any archived revision has the same fields and hashes as etcd had', async () => {
    const first = await firstRestorable(history.target);
    const { observations, proofs, granted } = history.workload;
    const seen = [...observations, ...history.samples].filter(({ revision }) => revision >= first);
    expect(seen.length).toBeGreaterThan(2);
    const head = observations.at(-1)?.revision ?? 0n;
    const others = Array.from({ length: REVISIONS }, () =>
      BigInt(random.integer(Number(first), Number(head))),
    );
    let compared = 0;
    for (const revision of new Set([...seen.map((one) => one.revision), ...others])) {
      const { backend, report, snapshot } = await restore(history.target, revision);
      expect(report).toMatchObject({ revision: String(revision), unknownLeases: [], passedOver: [] });
      expect(report.proofs.disagreeing).toEqual([]);
      compared += report.proofs.agreeing;
      await expectSame(backend, modelAt(history.watched, revision));
      for (const one of seen.filter((each) => each.revision === revision)) await expectSame(backend, one);
      for (const proof of [...proofs, ...history.proofs]) {
        if (proof.revision > revision || proof.compactRevision < backend.compactRevision) continue;
        if (proof.revision < backend.compactRevision) continue;
        expect((await hashKv(backend, proof)).hash, `hash at ${proof.revision}`).toBe(proof.hash);
        compared += 1;
      }
      for await (const { id, ttlSeconds } of backend.leases()) {
        const grantedTtl = granted.get(id);
        if (ttlSeconds > 1n) expect(grantedTtl, `lease ${id}`).toBe(ttlSeconds);
      }
      await snapshot.remove();
    }
    expect(compared).toBeGreaterThan(5);
  });

  test('a truncated archive is restored up to its last remaining revision', async () => {
    const complete = await contentOf(history.target);
    for (let cut = 0; cut < CUTS; cut += 1) {
      const { target, what } = await truncateAnywhere(history.target, random);
      const { revisions } = await contentOf(target);
      expect(shown(revisions), what).toEqual(shown(complete.revisions.slice(0, revisions.length)));
      const fulls = (await listFulls(target.archive, target.epoch, never)).map(revisionOf);
      try {
        const { backend, report, snapshot } = await restore(target, null);
        await expectSame(backend, modelAt(history.watched, BigInt(report.revision)));
        expect(report.proofs.disagreeing, what).toEqual([]);
        // Expect the newest full backup or the end of the log, whichever is later. The log needs an earlier backup.
        const last = revisions.at(-1)?.revision ?? 0n;
        const reachable = fulls.some((revision) => revision <= last) ? last : 0n;
        const latest = fulls.reduce((one, other) => (one > other ? one : other), reachable);
        expect(BigInt(report.revision), what).toBe(latest);
        await snapshot.remove();
      } catch (error) {
        if (!(error instanceof RestoreError)) throw new Error(what, { cause: error });
        expect(error.code, what).toBe('unreachable');
        expect(fulls, `${what}: ${error.message}`).toEqual([]);
      }
    }
  });

  test('an etcd with restored data has the same keys and leases, and continues to work', async () => {
    const first = await firstRestorable(history.target);
    const seen = history.workload.observations.findLast(({ keys }) =>
      keys.some(({ lease }) => lease !== '0'),
    );
    if (seen === undefined || seen.revision < first) throw new Error('no lease was ever seen');
    const { backend, snapshot } = await restore(history.target, seen.revision);
    const proofOf = await hashKv(backend);
    await snapshot.close();
    const loggedAsEnded = await leasesLoggedAsEnded(history.target, history.workload.ended);
    await withRestored(binary, snapshot.path, join(directory, 'restored'), async (etcd) => {
      expect(plain(await observe(etcd.etcd3))).toEqual(plain(seen));
      expect(await proofAt(etcd.client, seen.revision)).toEqual(proofOf);
      expect(await leasesOf(etcd, seen)).toEqual(
        expectedLeases(seen, history.workload.granted, loggedAsEnded),
      );
      await expectWorks(etcd, seen);
    });
  });

  test('a replay through etcd has the same hash', async () => {
    const { archive, epoch } = history.target;
    const first = await firstRestorable(history.target);
    const base = await restore(history.target, first);
    const path = join(directory, 'base.db');
    const file = await createLocalFile(path);
    await writeReplayBase(file, base.backend.database);
    await file.close();
    const batches: Batch[] = [];
    for await (const item of readLog(archive, epoch, { from: first + 1n, signal: never })) {
      if (item.kind === 'batch') batches.push(item.batch);
    }
    const spliced = createMemoryFile();
    const { revision } = await splice(spliced, { full: base.backend, batches, revision: null });
    await withRestored(binary, path, join(directory, 'replayed'), async (etcd) => {
      await replayInto(etcd, batches, { after: first, to: revision });
      const { compactRevision } = base.backend;
      const backend = await openBackend(await checkedDatabase(spliced));
      expect(await proofAt(etcd.client, revision)).toEqual(await hashKv(backend, { compactRevision }));
    });
    await base.snapshot.remove();
  });
});

/**
 * Simulates a crash, or a store that lost its newest objects. The log is cut after a segment, or mid-segment if the
 * store supports appends. Some of the newest full backups are deleted, or lose just their metadata.
 */
async function truncateAnywhere(
  { archive, epoch }: ArchivedHistory['target'],
  random: RandomStream,
): Promise<{ readonly target: ArchiveTarget; readonly what: string }> {
  const store = copyOfMemory(archive.store);
  const segments = [...store.objects.keys()].filter((key) => key.includes('/log/')).toSorted();
  const last = random.integer(0, segments.length - 1);
  for (const key of segments.slice(last + 1)) store.objects.delete(key);
  const key = segments[last] ?? expect.fail('the archive has no log');
  const bytes = store.objects.get(key) ?? Buffer.alloc(0);
  const left = store.growing === null ? bytes.byteLength : random.integer(0, bytes.byteLength);
  store.objects.set(key, bytes.subarray(0, left));
  const fulls = await listFulls(archive, epoch, never);
  const kept = random.integer(0, fulls.length);
  for (const { name } of fulls.slice(kept)) {
    store.objects.delete(fullKey(epoch.document.epoch, name));
    if (random.chance(0.5)) store.objects.delete(fullDataKey(epoch.document.epoch, name));
  }
  const what = `cut after ${left} of ${bytes.byteLength} bytes of ${key}, ${kept} of ${fulls.length} backups kept`;
  return { target: { archive: { ...archive, store }, epoch }, what };
}
