import { constants, copyFile, readdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { openBackend } from '../../backup/backend/backend.ts';
import { hasUnknownFormat } from '../../backup/backend/backend-error.ts';
import { checkCopy } from '../../backup/bolt/check-copy.ts';
import type { JobProgress } from '../../backup/recovery/build-ports.ts';
import { snapFileName } from '../../backup/recovery/raft-snapshot.ts';
import { batchesOf, planReplay } from '../../backup/recovery/replay-plan.ts';
import { SalvageError } from '../../backup/recovery/salvage-error.ts';
import {
  applyEntries,
  salvageContent,
  salvageEnd,
  salvageRequests,
} from '../../backup/recovery/salvage-etcd.ts';
import {
  isDamagedContent,
  type MemberFiles,
  planSalvage,
  type SalvagePlan,
} from '../../backup/recovery/salvage-plan.ts';
import { UnusableSourceError } from '../../backup/recovery/unusable-source.ts';
import type { Clock, Processes } from '../../base/ports.ts';
import { syncDirectory } from '../../member/durable-file.ts';
import { SETPRIV, setprivArguments } from '../../member/etcd-command.ts';
import { openLocalFile } from '../machine/local-file.ts';
import { type DiskPaths, databaseOf, snapDirectoryOf, withMemberFiles } from './member-disk.ts';
import { completeDirectory, resetDirectories } from './write-data-directory.ts';

export interface SalvageOptions {
  /** The data of a stopped member. The salvage does not modify it. */
  readonly disk: DiskPaths;
  /**
   * Where to write the resulting database. Unlike a snapshot file, it has no hash at the end. An existing file is
   * deleted first. The caller must sync the file.
   */
  readonly output: string;
  /** A path on the same volume as `output`. The salvage creates and removes this directory. */
  readonly scratchDirectory: string;
  /** The last log entry to apply. By default, all entries are applied. */
  readonly upToIndex?: bigint;
  readonly etcd: {
    /** An absolute path, or a name in PATH. */
    readonly program: string;
    readonly env: Readonly<Record<string, string>>;
    readonly quotaBytes: number;
  };
  readonly processes: Processes;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onProgress?: (progress: JobProgress) => void;
}

export interface SalvageResult {
  readonly revision: bigint;
  /** All revisions up to this one are known to have been committed by the old cluster. */
  readonly committedRevision: bigint;
  /** The index of the last log entry that is included in the resulting database. */
  readonly index: bigint;
  /** Pass this as `upToIndex` to leave out the entries that the member did not know to be committed. */
  readonly committedIndex: bigint;
}

/**
 * Copies a member's database and applies the member's log to the copy. Rejects with a {@link SalvageError} whose code
 * is `damaged` if the member's data is damaged, or with an {@link UnusableSourceError} if its format is unknown. After
 * any other error, trying again may help.
 */
export async function salvageDisk(options: SalvageOptions): Promise<SalvageResult> {
  const { disk, output, signal, onProgress } = options;
  await rm(output, { force: true });

  return await withSalvage(options, async (files, upToIndex) => {
    const plan = await planSalvage(files, upToIndex, signal);

    onProgress?.({ step: 'copying the database', doneBytes: 0, totalBytes: null });
    const database = path.join(snapDirectoryOf(disk), plan.databaseName);
    const revision = await writeOutput(
      plan,
      options,
      async (to) => await copyDatabase(database, to, options),
    );

    return resultOf(plan, revision, isCommitted(plan) ? revision : plan.backend.revision);
  });
}

/** Like {@link salvageDisk}, but applies the member's log to the full backup that is at `output`. */
export async function replayOnBackup(options: SalvageOptions): Promise<SalvageResult> {
  const { output, signal } = options;

  return await withSalvage(options, async ({ wal }, upToIndex) => {
    const backup = await openLocalFile(output);
    const plan = await planReplay(wal, backup, upToIndex, signal).finally(() => backup.close());

    let { revision } = plan.backend;
    let committedRevision = revision;
    for (const batch of batchesOf(plan)) {
      revision = await writeOutput(batch, options, async (to) => await rename(output, to));
      if (isCommitted(batch)) committedRevision = revision;
    }
    return resultOf(plan, revision, committedRevision);
  });
}

/** Opens the member's files for `work`, classifies its errors, and removes the scratch directory. */
async function withSalvage(
  { disk, scratchDirectory, upToIndex }: SalvageOptions,
  work: (files: MemberFiles, upToIndex: number) => Promise<SalvageResult>,
): Promise<SalvageResult> {
  try {
    return await withMemberFiles(
      disk,
      async (files) => await work(files, Number(upToIndex ?? Number.POSITIVE_INFINITY)),
    );
  } catch (cause) {
    if (hasUnknownFormat(cause)) throw new UnusableSourceError('unsuitable', cause.message, { cause });
    if (!isDamagedContent(cause)) throw cause;
    throw new SalvageError('damaged', `the member's data is damaged: ${cause.message}`, { cause });
  } finally {
    await rm(scratchDirectory, { recursive: true, force: true });
  }
}

function isCommitted({ entries, committedIndex }: SalvagePlan): boolean {
  return entries.every(({ index }) => index <= committedIndex);
}

function resultOf(plan: SalvagePlan, revision: bigint, committedRevision: bigint): SalvageResult {
  return {
    revision,
    committedRevision,
    index: BigInt(plan.index),
    committedIndex: BigInt(plan.committedIndex),
  };
}

/**
 * Returns the revision of the output.
 * @param placeDatabase puts the database that the plan starts from at the given path
 */
async function writeOutput(
  plan: SalvagePlan,
  options: SalvageOptions,
  placeDatabase: (to: string) => Promise<void>,
): Promise<bigint> {
  const { output, etcd, processes, clock, signal, onProgress } = options;
  const copy: DiskPaths = { dataDirectory: options.scratchDirectory, logDirectory: null };
  await resetDirectories(copy);
  await placeDatabase(databaseOf(copy));
  if (plan.entries.length > 0) {
    onProgress?.({ step: 'applying the log', doneBytes: 0, totalBytes: null });
    await completeDirectory(copy, salvageContent(plan), salvageRequests(plan));
    await applyEntries(plan, {
      start: async (args, onLine) =>
        await processes.start({
          command: SETPRIV,
          args: setprivArguments(etcd.program, args),
          cwd: copy.dataDirectory,
          env: etcd.env,
          onLine,
        }),
      hasSnapshot: async (position) =>
        (await readdir(snapDirectoryOf(copy))).includes(snapFileName(position)),
      quotaBytes: etcd.quotaBytes,
      clock,
      signal,
    });
  }
  const revision = await verifyApplied(databaseOf(copy), plan);
  await rename(databaseOf(copy), output);
  await syncDirectory(path.dirname(output));
  return revision;
}

async function copyDatabase(from: string, to: string, { onProgress, signal }: SalvageOptions): Promise<void> {
  await copyFile(from, to, constants.COPYFILE_FICLONE);
  const original = await openLocalFile(from);
  try {
    const copy = await openLocalFile(to);
    const report = (doneBytes: number): void =>
      onProgress?.({ step: 'checking the copy', doneBytes, totalBytes: original.sizeBytes });
    await checkCopy(original, copy, report, signal).finally(() => copy.close());
  } finally {
    await original.close();
  }
}

/** Checks that the database has applied exactly the planned log entries. Returns the database's revision. */
async function verifyApplied(database: string, plan: SalvagePlan): Promise<bigint> {
  const file = await openLocalFile(database);
  try {
    const { consistentIndex, revision } = await openBackend(file);
    const expected = plan.entries.length > 0 ? BigInt(salvageEnd(plan).index) : plan.backend.consistentIndex;
    if (consistentIndex !== expected) {
      throw new SalvageError(
        'not-applied',
        `the salvaged database ends at entry ${consistentIndex} instead of ${expected}`,
      );
    }
    return revision;
  } finally {
    await file.close();
  }
}
