import { expect } from 'vitest';
import { revisionOf } from '../../src/backup/log/full.ts';
import { type ArchiveVerification, verifyNewest } from '../../src/backup/upkeep/scheduled-verification.ts';
import { watchDefectsOf } from '../../src/protocol/etcd-versions.ts';
import { withWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { listFulls } from '../backup/listings.ts';
import { contentOf, never } from '../backup/sample-log.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { clock, until } from '../wait.ts';
import { type ArchiveTarget, archiveEtcd } from './archiving.ts';
import { expectSame, restoreTo } from './checks.ts';
import type { LoneEtcd } from './lone-etcd.ts';
import { observe } from './workload.ts';

/** Maximum number of attempts with an etcd version whose watch loses events. */
const ATTEMPTS_MAX = 5;

/** The result of a run. `loss` describes the events that the watch dropped, or is `null` if none were dropped. */
export interface RunResult {
  readonly loss: string | null;
}

/**
 * Repeats `run` until an attempt loses no watch events. Only etcd versions with known watch defects may lose events.
 * `run` must fail if a loss goes undetected.
 */
export async function runWithoutLoss<Result extends RunResult>(
  { version }: EtcdBinary,
  run: (attempt: number) => Promise<Result>,
): Promise<Result> {
  const mayLose = watchDefectsOf(version.text).length > 0;
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const result = await run(attempt);
    if (result.loss === null) return result;
    if (!mayLose)
      expect.fail(`etcd ${version.text} has no known watch defect but lost events: ${result.loss}`);
    console.log(`etcd ${version.text} lost watch events, and the loss was detected: ${result.loss}`);
  }
  return expect.fail(`etcd ${version.text} lost watch events in all ${ATTEMPTS_MAX} attempts`);
}

/**
 * Starts another archiver to verify the archive of an idle etcd. Expects a gap and a new full backup for any missing
 * events, and expects a restore to match etcd's data. Returns the lost revisions, or `null` if there are none.
 */
export async function findLoss(
  target: ArchiveTarget,
  { etcd, generation, directory }: { etcd: LoneEtcd; generation: number; directory: string },
): Promise<string | null> {
  const startedAtMs = clock.wallMs();
  let result: ArchiveVerification | null = null;
  const stop = new AbortController();
  const archiver = archiveEtcd(
    target,
    etcd.url,
    {
      generation,
      limits: { segmentMs: 0, testCatchUpMs: 0 },
      verification: {
        schedule: { nextMs: (afterMs) => (result === null ? afterMs : Number.POSITIVE_INFINITY) },
        run: async (signal) => {
          result = await withWorkDirectory(
            directory,
            async (work) => await verifyNewest(target.archive, { work, nowMs: clock.wallMs(), signal }),
          );
          return result;
        },
      },
    },
    stop.signal,
  );
  try {
    const verified = await until('the archive is verified', 60_000, () => result);
    await until('no full backup is pending', 60_000, () => archiver.status().fullWanted === null);
    stop.abort();
    await archiver.ended;
    const { gaps } = await contentOf(target);
    const fulls = await listFulls(target.archive, target.epoch, never);
    const { lost } = verified;
    if (lost !== null) {
      expect(gaps.at(-1)).toEqual({ reason: 'lost', ...lost });
      const filling = fulls.findLast(({ document }) => document.startedAtMs >= startedAtMs);
      expect(filling === undefined ? 0n : revisionOf(filling)).toBeGreaterThanOrEqual(BigInt(lost.to));
    } else {
      expect(verified.problems).toEqual([]);
    }
    const { backend, report, snapshot } = await restoreTo(target.archive, null, directory);
    expect(report.proofs.disagreeing).toEqual([]);
    await expectSame(backend, await observe(etcd.etcd3));
    await snapshot.remove();
    const found = gaps.filter(({ reason }) => reason === 'lost');
    return found.length === 0 ? null : found.map(({ from, to }) => `revisions ${from} to ${to}`).join(', ');
  } finally {
    stop.abort();
    await archiver.ended;
  }
}
