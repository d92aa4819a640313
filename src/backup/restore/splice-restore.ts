import { describeError } from '../../base/errors.ts';
import { type EtcdBackend, openBackend } from '../backend/backend.ts';
import { BackendError, hasUnknownFormat } from '../backend/backend-error.ts';
import { databaseIn } from '../backend/snapshot-file.ts';
import { type SpliceResult, splice } from '../backend/splice.ts';
import { BoltError } from '../bolt/bolt-error.ts';
import type { ReadableFile, WritableFile } from '../bolt/file-port.ts';
import { ArchiveError } from '../errors.ts';
import type { Full } from '../log/full.ts';
import { changesAfter, copyFull, type LogNotes, noUsableFull } from './archive-source.ts';
import { RestoreError } from './restore-error.ts';
import type { RestoredSnapshot, RestoreOptions, RestoreProgress } from './restore-options.ts';
import { fullsToTry, type RestorePlan, type SkippedFull } from './restore-plan.ts';
import {
  collectProofs,
  compareProofs,
  createProofCollection,
  disagreementText,
  PROOF_LOOKBACK_REVISIONS,
  type ProofReport,
} from './restore-proofs.ts';
import { reportOf } from './restore-report.ts';
import type { WorkFile } from './work-directory.ts';

/** What a {@link SnapshotWriter} has written. */
export interface Written extends SpliceResult {
  /** The revisions of the full backup alone. */
  readonly base: Pick<EtcdBackend, 'revision' | 'compactRevision'>;
  readonly notes: LogNotes;
}
/** Fills an empty file with the database at the plan's revision, made from `full` and the log. */
type SnapshotWriter = (file: WorkFile, full: Full, options: RestoreOptions) => Promise<Written>;

/** Builds a compact snapshot, by writing a full backup's records and the logged changes into a new database. */
export async function restoreBySplice(options: RestoreOptions): Promise<RestoredSnapshot> {
  return await restoreWith(writeCompact, options);
}

/**
 * Lets `write` build a snapshot from a full backup and the log, and checks the result against the recorded hashes.
 * Falls back to the previous full backup if a backup is damaged or a hash does not match.
 *
 * Rejects with a {@link RestoreError}: `unreachable` if no full backup is usable or the log is unreadable, or
 * `disproved` on a hash mismatch. Rejects with {@link BackendError} (`schema-unknown`) if the backend schema is
 * unsupported. Temporary files are deleted on failure.
 */
export async function restoreWith(write: SnapshotWriter, options: RestoreOptions): Promise<RestoredSnapshot> {
  const { plan, acceptsMismatch = false } = options;
  const skipped = [...plan.skipped];
  let disproved: { readonly full: Full; readonly proofs: ProofReport } | null = null;
  let unknownSchema: BackendError | null = null;
  for await (const full of fullsToTry(plan)) {
    try {
      const { file, report } = await restoreFrom(write, full, options, skipped);
      const [first] = report.proofs.disagreeing;
      if (first === undefined) return { file, report };
      await file.remove();
      disproved ??= { full, proofs: report.proofs };
      skipped.push({ full: full.name, why: disagreementText(first) });
    } catch (error) {
      if (!isUnusableFull(error)) throw error;
      if (hasUnknownFormat(error)) unknownSchema ??= error;
      skipped.push({ full: full.name, why: describeError(error) });
    }
  }
  if (disproved !== null) {
    const { full, proofs } = disproved;
    if (!acceptsMismatch) throw disprovedError(plan, full, proofs);
    return await restoreFrom(
      write,
      full,
      options,
      skipped.filter((other) => other.full !== full.name),
    );
  }
  if (unknownSchema !== null) throw unknownSchema;
  throw noUsableFull(plan, skipped);
}

/** Whether the error is specific to one full backup, so that an older backup is worth trying. */
export function isUnusableFull(error: unknown): error is ArchiveError | BackendError | BoltError {
  return error instanceof ArchiveError || error instanceof BackendError || error instanceof BoltError;
}

/** Restores from one full backup. Hash mismatches are reported in the result rather than thrown. */
async function restoreFrom(
  write: SnapshotWriter,
  full: Full,
  options: RestoreOptions,
  skipped: readonly SkippedFull[],
): Promise<RestoredSnapshot> {
  const file = await options.work.newFile('result');
  try {
    const written = await write(file, full, options);
    const proofs = await compareHashes(options, file, written);
    const found = { fullRevision: written.base.revision, segments: written.notes.segments, skipped, proofs };
    return { file, report: reportOf(options, full, { method: 'splice', ...found, ...written }) };
  } catch (error) {
    await file.remove();
    throw error;
  }
}

async function writeCompact(file: WorkFile, full: Full, options: RestoreOptions): Promise<Written> {
  const { plan, work, raiseBy, signal } = options;
  const source = await work.newFile('full');
  try {
    await copyFull(options, full, source);
    const base = await openBackend(databaseIn(source));
    const notes: LogNotes = { segments: 0, proofs: createProofCollection() };
    const result = await splice(withProgress(file, full, options), {
      full: base,
      batches: changesAfter(options, base.revision, notes, true),
      revision: plan.revision,
      signal,
      ...(raiseBy === undefined ? {} : { raiseTo: plan.revision + raiseBy }),
    });
    options.onProgress?.(bytesWritten(file.sizeBytes, file.sizeBytes));
    return { ...result, base, notes };
  } finally {
    await source.remove();
  }
}

/** Wraps `file` to report write progress. The full backup's size is used as an estimate of the total. */
function withProgress(
  file: WorkFile,
  { document }: Full,
  { onProgress }: RestoreOptions,
): ReadableFile & WritableFile {
  return {
    get sizeBytes() {
      return file.sizeBytes;
    },
    readAt: async (target, offset) => await file.readAt(target, offset),
    writeAt: async (bytes, offset) => {
      await file.writeAt(bytes, offset);
      const total = file.sizeBytes <= document.sizeBytes ? document.sizeBytes : null;
      onProgress?.(bytesWritten(file.sizeBytes, total));
    },
  };
}

const bytesWritten = (done: number, total: number | null): RestoreProgress => ({
  step: 'writing the result',
  done,
  total,
  unit: 'bytes',
});

async function compareHashes(
  { archive, plan, proofsMax, onProgress, signal }: RestoreOptions,
  file: ReadableFile,
  { base: full, notes: { proofs } }: Written,
): Promise<ProofReport> {
  const { ancestry, revision } = plan;
  const { compactRevision } = full;
  const earliest = full.revision - PROOF_LOOKBACK_REVISIONS;
  const from = earliest > compactRevision ? earliest : compactRevision + 1n;
  await collectProofs(proofs, archive, ancestry, { from, to: full.revision, signal });
  await collectProofs(proofs, archive, ancestry, { from: revision, to: revision, signal });
  // The archived hashes refer to the original revision numbers, so ignore the `--raise-by` bump here.
  const result = { ...(await openBackend(file)), revision, compactRevision };
  return await compareProofs(result, proofs.within(compactRevision + 1n, revision), {
    countMax: proofsMax,
    onProgress: (done, total) => onProgress?.({ step: 'comparing hashes', done, total, unit: 'hashes' }),
    signal,
  });
}

function disprovedError({ revision }: RestorePlan, full: Full, proofs: ProofReport): RestoreError {
  const [first] = proofs.disagreeing;
  const what = first === undefined ? '' : disagreementText(first);
  const advice =
    proofs.newestAgreeing === null
      ? 'No earlier revision could be verified with this full backup either.'
      : `Restore to revision ${proofs.newestAgreeing}, the latest verified revision.`;
  return new RestoreError(
    'disproved',
    `the data restored to revision ${revision} from full backup ${full.name} does not match the original cluster: ${what}`,
    { hint: `${advice} To keep the mismatched data anyway, pass --accept-mismatch.` },
  );
}
