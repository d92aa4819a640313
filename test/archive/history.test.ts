import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { fullDataKey, fullKey } from '../../src/backup/format/object-keys.ts';
import { revisionOf } from '../../src/backup/log/full.ts';
import { RestoreError } from '../../src/backup/restore/restore-error.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { listFulls } from '../backup/listings.ts';
import { contentOf, never, shown } from '../backup/sample-log.ts';
import { SEED } from '../seed.ts';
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
  randomHistories,
  restorableBinaries,
  restoreTo,
  withRestored,
} from './checks.ts';
import { modelAt } from './model.ts';
import { observe, proofAt } from './workload.ts';

const STEPS = 60;
/** Number of ways in which each archive is truncated. */
const CUTS = 12;
/** How many random revisions are restored from each archive, in addition to those that the workload read. */
const REVISIONS = 4;

const cases = randomHistories(restorableBinaries(), [
  { name: 'continuous, without compactions', isContinuous: true, compacts: false },
  { name: 'continuous, with compactions', isContinuous: true, compacts: true },
  { name: 'segments, without compactions', isContinuous: false, compacts: false },
  { name: 'segments, with compactions', isContinuous: false, compacts: true },
]);

describe.for(cases)(
  'an archived history of etcd $binary.version.text: $name',
  ({ binary, isContinuous, compacts, seed }) => {
    let directory: string;
    let history: ArchivedHistory;
    let random: RandomStream;

    beforeAll(async () => {
      console.log(`to reproduce: SEED=${SEED} npx vitest run --project archive history`);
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
      const seen = history.workload.observations.at(-1) ?? expect.fail('there is no observation');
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
  },
);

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
