import { command, sentences } from '../../base/message.ts';
import type { ReadableFile, WritableFile } from '../bolt/file-port.ts';
import { fillWorkFile } from '../bolt/fill-work-file.ts';
import { ArchiveError } from '../errors.ts';
import type { Batch } from '../format/batch.ts';
import { type Full, readFull } from '../log/full.ts';
import type { LoggedBatch } from '../log/log-reader.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { readLogs } from './ancestry.ts';
import { RestoreError } from './restore-error.ts';
import type { RestoreOptions } from './restore-options.ts';
import type { RestorePlan, SkippedFull } from './restore-plan.ts';
import type { ProofCollection } from './restore-proofs.ts';

/** The segment count and HashKV results that a restore collects while reading the log. */
export interface LogNotes {
  segments: number;
  readonly proofs: ProofCollection;
}

/** Copies a full backup to a private file, so that the data cannot change between verification and use. */
export async function copyFull(
  { archive, onProgress, signal }: Pick<RestoreOptions, 'archive' | 'onProgress' | 'signal'>,
  full: Full,
  to: ReadableFile & WritableFile,
): Promise<void> {
  const total = full.document.sizeBytes;
  const report = (done: number): void =>
    onProgress?.({ step: 'reading the full backup', done, total, unit: 'bytes' });
  report(0);
  await fillWorkFile(to, readFull(archive, full, signal), report, signal);
}

/** How far beyond its target a restore reads, because a lease's TTL follows its first key in the log. */
const LATE_TTL_MS = 10_000;

type LogSource = Pick<RestoreOptions, 'archive' | 'signal'> & {
  readonly plan: Pick<RestorePlan, 'ancestry' | 'revision'>;
};

/**
 * Yields the logged changes after `revision`, up to the plan's target revision. Throws an `unreachable`
 * {@link RestoreError} if the log cannot be read that far.
 * @param withLateTtls whether to go on with batches that have no revisions, only the TTLs of the next seconds
 */
export async function* changesAfter(
  source: LogSource,
  revision: bigint,
  notes: LogNotes,
  withLateTtls = false,
): AsyncGenerator<Batch, void, undefined> {
  for await (const { batch } of batchesAfter(source, revision, notes, withLateTtls)) yield batch;
}

/** Like {@link changesAfter}, with all that the log says about each batch. */
export async function* batchesAfter(
  { archive, plan, signal }: LogSource,
  revision: bigint,
  notes?: LogNotes,
  withLateTtls = false,
): AsyncGenerator<LoggedBatch, void, undefined> {
  if (plan.revision <= revision) return;
  let [last, lastMs] = [revision, 0];
  try {
    for await (const item of readLogs(archive, plan.ancestry, revision + 1n, signal)) {
      if (last >= plan.revision) {
        if (item.kind !== 'batch') continue;
        yield {
          ...item,
          times: [],
          batch: { atMs: item.batch.atMs, leases: item.batch.leases, revisions: [] },
        };
        if (Math.abs((item.times.at(-1) ?? 0) - lastMs) > LATE_TTL_MS) return;
        continue;
      }
      if (item.kind === 'segment' && notes !== undefined) notes.segments += 1;
      else if (item.kind === 'proof') notes?.proofs.add(item.proof);
      if (item.kind !== 'batch' || item.position.lastRevision <= revision) continue;
      yield item;
      if (item.times.length > 0) last = item.position.lastRevision;
      lastMs = item.times.at(-1) ?? 0;
      if (last >= plan.revision && !withLateTtls) return;
    }
  } catch (error) {
    // Trouble beyond the target must not fail a restore. Its report names the leases that have no TTL.
    if (last >= plan.revision && (error instanceof ArchiveError || error instanceof ArchiveStoreError))
      return;
    if (!(error instanceof ArchiveError)) throw error;
    throw new RestoreError(
      'unreachable',
      `the log cannot be read beyond revision ${last}: ${error.message}`,
      {
        cause: error,
        hint: `Restore to revision ${last} or earlier, or to the revision of a later full backup.`,
      },
    );
  }
}

export function noUsableFull({ revision }: RestorePlan, skipped: readonly SkippedFull[]): RestoreError {
  const why = skipped.map((each) => `${each.full}: ${each.why}`).join('; ');
  return new RestoreError(
    'unreachable',
    `no full backup can be used to restore revision ${revision}: ${why}`,
    {
      hint: sentences`Restore to an earlier revision or another --epoch. \`${command('backup verify')}\` shows what can be restored.`,
    },
  );
}
