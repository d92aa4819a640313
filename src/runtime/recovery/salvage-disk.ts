import { constants, copyFile, readdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { openBackend } from '../../backup/backend/backend.ts';
import { hasUnknownFormat } from '../../backup/backend/backend-error.ts';
import { checkCopy } from '../../backup/bolt/check-copy.ts';
import type { JobProgress } from '../../backup/recovery/build-ports.ts';
import { snapFileName } from '../../backup/recovery/raft-snapshot.ts';
import { SalvageError } from '../../backup/recovery/salvage-error.ts';
import {
  applyEntries,
  salvageContent,
  salvageEnd,
  salvageRequests,
} from '../../backup/recovery/salvage-etcd.ts';
import { isDamagedContent, planSalvage, type SalvagePlan } from '../../backup/recovery/salvage-plan.ts';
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
  const { disk, output, scratchDirectory, signal } = options;
  await rm(output, { force: true });
  try {
    return await withMemberFiles(disk, async (files) => {
      const plan = await planSalvage(files, Number(options.upToIndex ?? Number.POSITIVE_INFINITY), signal);
      const revision = await writeOutput(plan, options);
      const isCommitted = plan.entries.every(({ index }) => index <= plan.committedIndex);
      return {
        revision,
        committedRevision: isCommitted ? revision : plan.backend.revision,
        index: BigInt(plan.index),
        committedIndex: BigInt(plan.committedIndex),
      };
    });
  } catch (cause) {
    if (hasUnknownFormat(cause)) throw new UnusableSourceError('unsuitable', cause.message, { cause });
    if (!isDamagedContent(cause)) throw cause;
    throw new SalvageError('damaged', `the member's data is damaged: ${cause.message}`, { cause });
  } finally {
    await rm(scratchDirectory, { recursive: true, force: true });
  }
}

/** Returns the revision of the output. */
async function writeOutput(plan: SalvagePlan, options: SalvageOptions): Promise<bigint> {
  const { disk, output, etcd, processes, clock, signal, onProgress } = options;
  const copy: DiskPaths = { dataDirectory: options.scratchDirectory, logDirectory: null };
  onProgress?.({ step: 'copying the database', doneBytes: 0, totalBytes: null });
  await resetDirectories(copy);
  await copyDatabase(path.join(snapDirectoryOf(disk), plan.databaseName), databaseOf(copy), options);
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
