import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { findAncestry } from '../../src/backup/restore/ancestry.ts';
import { restorableRanges } from '../../src/backup/restore/restore-plan.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { contentOf, never, shown } from '../backup/sample-log.ts';
import { type ArchiverProcess, startArchiver } from '../real-etcd/archiving-process.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { clock, until } from '../wait.ts';
import { type ArchiveTarget, createArchiveTarget } from './archiving.ts';
import { expectSame, restoreTo } from './checks.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { findLoss, type RunResult, runWithoutLoss } from './losses.ts';
import { modelAt } from './model.ts';
import { scaled } from './scale.ts';
import { recordWatch } from './watch-recorder.ts';
import { runWorkload } from './workload.ts';

/** The number of archivers that are killed or replaced in one test. */
const KILLS = scaled(10);
const AFTER_START_MS_MAX = 700;

describe.for([
  ['without compactions', false],
  ['with compactions', true],
] as const)('archivers that are killed repeatedly, %s,', ([, compacts]) => {
  const binary = scenarioEtcd();
  let directory: string;
  beforeEach(async () => {
    console.log(
      `to reproduce: SEED=${SEED} TEST_ETCD=3.${binary.version.minor} npx vitest run --project archive kills`,
    );
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  });
  afterEach(async () => await rm(directory, { recursive: true, force: true }));

  test(
    `lose no revision that they reported as archived, and record every gap (${KILLS} kills)`,
    async () => {
      const random = createChance(SEED).stream(`kills ${compacts}`);
      const { target, watched, durable } = await runWithoutLoss(binary, async (attempt) => {
        return await runAndKillArchivers(random, join(directory, `attempt-${attempt}`));
      });
      const { revisions, gaps } = await contentOf(target);
      const last = revisions.at(-1)?.revision ?? 0n;
      expect(last).toBeGreaterThanOrEqual(durable);
      if (!compacts) expect(gaps.map(({ reason }) => reason)).toEqual(['begin']);
      // Apart from the gaps, the archive must match an uninterrupted watch.
      const isMissing = (revision: bigint): boolean =>
        gaps.some(({ from, to }) => revision >= BigInt(from) && revision <= BigInt(to));
      const isArchived = ({ revision }: RevisionEvents): boolean => revision <= last && !isMissing(revision);
      expect(shown(revisions.filter(isArchived))).toEqual(shown(watched.filter(isArchived)));

      const { problems } = await verifyArchive(target.archive, { signal: never });
      const others = problems.filter(({ problem }) => !problem.includes('are an incomplete frame'));
      expect(others).toEqual([]);
      const ancestry = await findAncestry(target.archive, null, never);
      const ranges = await restorableRanges(target.archive, ancestry, never);
      expect(ranges.length).toBeGreaterThan(0);
      for (const { from, to } of ranges) {
        for (const revision of new Set([from, BigInt(random.integer(Number(from), Number(to))), to])) {
          const { backend, report, snapshot } = await restoreTo(target.archive, revision, directory);
          expect(report.proofs.disagreeing).toEqual([]);
          await expectSame(backend, modelAt(watched, revision));
          await snapshot.remove();
        }
      }
    },
    300_000 + KILLS * 30_000,
  );

  interface KillsResult extends RunResult {
    readonly target: ArchiveTarget;
    readonly watched: readonly RevisionEvents[];
    /** The latest revision that any archiver reported as archived. */
    readonly durable: bigint;
  }

  async function runAndKillArchivers(random: RandomStream, root: string): Promise<KillsResult> {
    const [data, archived] = [join(root, 'data'), join(root, 'archive')];
    await mkdir(data, { recursive: true });
    const etcd = await startLoneEtcd(binary, data);
    const watch = recordWatch(etcd.url, 2n);
    const { clusterId } = await etcd.client.status(AbortSignal.timeout(10_000));
    const target = await createArchiveTarget(await openDirectoryArchiveStore(archived), clusterId);
    const archivers: ArchiverProcess[] = [];
    const limits = { segmentBytesMax: 60_000, proofMs: 100 };
    const start = (generation: number): ArchiverProcess => {
      const archiver = startArchiver(archived, etcd.url, generation, limits);
      archivers.push(archiver);
      return archiver;
    };
    const writers = { isOver: false };
    const writes = (async () => {
      while (!writers.isOver) {
        await runWorkload(etcd, random, {
          steps: 30,
          compacts,
          atHalf: async () => await Promise.resolve(),
          watched: watch.reach,
        });
      }
    })();
    try {
      for (let generation = 1; generation <= KILLS; generation += 1) {
        const archiver = start(generation);
        // Some archivers are killed before they have archived anything.
        if (random.chance(0.8)) {
          await until(`generation ${generation} archives`, 60_000, () => archiver.archivedRevision() > 0n);
        }
        await clock.sleep(random.integer(0, AFTER_START_MS_MAX));
        // Leave some archivers running, so that the next archiver has to fence them.
        if (random.chance(0.8)) archiver.child.kill('SIGKILL');
      }
      writers.isOver = true;
      await writes;
      const end = BigInt((await etcd.client.status(AbortSignal.timeout(10_000))).revision);
      const final = start(KILLS + 1);
      await until('all revisions are archived', 60_000, () => final.archivedRevision() >= end);
      await watch.reach(final.archivedRevision());
      final.child.kill('SIGKILL');
      await final.closed;
      const durable = archivers.map((archiver) => archiver.archivedRevision());
      return {
        target,
        loss: await findLoss(target, { etcd, generation: KILLS + 2, directory: root }),
        watched: watch.revisions(),
        durable: durable.reduce((one, other) => (one > other ? one : other)),
      };
    } finally {
      writers.isOver = true;
      for (const { child } of archivers) child.kill('SIGKILL');
      await Promise.all(archivers.map(async ({ closed }) => await closed));
      await writes.catch(() => undefined);
      watch.close();
      await etcd.stop();
    }
  }
});
