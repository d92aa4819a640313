import path from 'node:path';
import type { NewDataDirectory, RestoreProgram } from '../../backup/restore/data-directory.ts';
import { restoreDataDirectory, restoreSnapshot, type SnapshotOptions } from '../../backup/restore/restore.ts';
import { onlyReadableBy, planRestore } from '../../backup/restore/restore-plan.ts';
import type { RestoreReport } from '../../backup/restore/restore-report.ts';
import type { RestoreTarget } from '../../backup/restore/restore-target.ts';
import { findOutputPlace } from './output-place.ts';
import { type OpenOutput, openOutput } from './restore-output.ts';
import {
  createEtcdHost,
  findEtcdPrograms,
  findRestoreProgram,
  type NamedPrograms,
} from './restore-programs.ts';
import { assertFreeSpace } from './restore-room.ts';

export { disagreementText } from '../../backup/restore/restore-proofs.ts';
export { parseTarget, timeText } from '../../backup/restore/restore-target.ts';

export interface RestoreRequest
  extends Pick<SnapshotOptions, 'archive' | 'method' | 'raiseBy' | 'acceptsMismatch' | 'proofsMax'> {
  readonly target: RestoreTarget;
  /** The epoch to restore. See `planRestore` for the default. */
  readonly epoch?: number | undefined;
  readonly programs: NamedPrograms;
  readonly output: SnapshotOutput | DataDirectoryOutput;
  /** The owner of the restored files, as `USER` or `USER:GROUP`. Defaults to the destination directory's owner. */
  readonly owner?: string | undefined;
  /** The directory for temporary files, which need twice the space of the full backup. Defaults to the destination. */
  readonly workDirectory?: string | undefined;
  /** Whether to check for sufficient free disk space before starting. */
  readonly checksRoom: boolean;
}
/** A snapshot file in the format of `etcdctl snapshot save`. */
export interface SnapshotOutput {
  readonly kind: 'snapshot';
  readonly file: string;
}
export interface DataDirectoryOutput extends NewDataDirectory {
  readonly kind: 'data-directory';
}
export interface RestoreOutcome extends RestoreReport {
  /** The absolute path of the restored file or data directory. */
  readonly output: string;
  /** The program that created the data directory, or `null` if the output is a snapshot. */
  readonly program: RestoreProgram | null;
  readonly notes: readonly string[];
}

/**
 * Restores an archive into a file or data directory, which must be new or empty. A failed restore leaves nothing
 * behind. Rejects with a `RestoreError`, an `ArchiveError`, an `ArchiveStoreError` or an `EtcdBinaryError`.
 */
export async function restoreTo(
  request: RestoreRequest,
  { onProgress, signal }: Required<Pick<SnapshotOptions, 'onProgress' | 'signal'>>,
): Promise<RestoreOutcome> {
  const { archive, target, epoch, output, programs } = request;
  const name = path.resolve(output.kind === 'snapshot' ? output.file : output.directory);
  const place = await findOutputPlace(output.kind, name);
  const program = output.kind === 'snapshot' ? null : await findRestoreProgram(programs.etcdutl);
  const found = await planRestore(archive, target, { epoch, nowMs: Date.now(), signal });
  const plan = program === null ? found : onlyReadableBy(program, found);
  const open = await openOutput(place, request);
  try {
    if (request.checksRoom) await assertFreeSpace(plan, output.kind, open.written);
    const options: SnapshotOptions = {
      ...request,
      plan,
      work: open.work,
      host: createEtcdHost(),
      findPrograms: async () => await findEtcdPrograms(programs),
      onProgress,
      signal,
    };
    const report =
      output.kind === 'snapshot' || program === null
        ? await writeSnapshot(open, options)
        : await writeDataDirectory(open, options, program, output);
    return { ...report, output: name, program, notes: open.notes };
  } finally {
    await open.close();
  }
}

async function writeSnapshot(open: OpenOutput, options: SnapshotOptions): Promise<RestoreReport> {
  const { file, report } = await restoreSnapshot(options);
  try {
    await open.keepSnapshot(file);
    return report;
  } finally {
    await file.remove();
  }
}

async function writeDataDirectory(
  open: OpenOutput,
  options: SnapshotOptions,
  program: RestoreProgram,
  output: DataDirectoryOutput,
): Promise<RestoreReport> {
  const made = { ...output, directory: open.newDataDirectory };
  const report = await restoreDataDirectory(options, program, made);
  await open.keepDataDirectory();
  return report;
}
