import { describeError } from '../../base/errors.ts';
import { isDamage } from '../errors.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { ArchivedHistory } from '../recovery/archived-history.ts';
import { type BackupPorts, fromCandidate, loadBackup } from '../recovery/backup-source.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import type { WorkingCopy } from '../recovery/working-copy.ts';
import { forReading } from '../store/unreadable-parts.ts';
import { findAncestry, withoutAncestors } from './ancestry.ts';
import { RestoreError } from './restore-error.ts';
import type { RestoredSnapshot, RestoreOptions } from './restore-options.ts';
import type { RestoreReport } from './restore-report.ts';
import { restoreWith, type Written } from './splice-restore.ts';
import type { WorkFile } from './work-directory.ts';

/* Runs the code of a recovery outside a recovery. Only a backup that has passed through here is called verified. */

type Control = Pick<RestoreOptions, 'onProgress' | 'signal'>;

const ignore = (): void => undefined;

/** Like `restoreBySplice`, but edits a copy of the full backup in place, as a recovery does. */
export async function restoreAsRecovery(options: RestoreOptions): Promise<RestoredSnapshot> {
  const writeSealed = async (file: WorkFile, full: Full): Promise<Written> => {
    const { copy, ...written } = await writeAsRecovery(file, full, options);
    const { sizeBytes } = await copy.seal();
    return { ...written, sizeBytes };
  };
  return await restoreWith(writeSealed, options);
}

/** Like {@link restoreAsRecovery}, but discards the result, which therefore needs no hash. A mismatch is only reported. */
export async function testAsRecovery(
  options: Omit<RestoreOptions, 'acceptsMismatch'>,
): Promise<RestoreReport> {
  const { file, report } = await restoreWith(writeAsRecovery, { ...options, acceptsMismatch: true });
  await file.remove();
  return report;
}

async function writeAsRecovery(
  file: WorkFile,
  full: Full,
  options: RestoreOptions,
): Promise<Written & { readonly copy: WorkingCopy }> {
  const { archive, plan, raiseBy, signal } = options;
  const history = new ArchivedHistory(archive, plan.ancestry, ignore, signal);
  const { copy, ...loaded } = await loadBackup(history, { full, to: plan.revision }, portsOf(file, options));
  const { revision } = copy.backend;
  if (revision !== plan.revision) {
    const why = `full backup ${full.name} and the log lead to revision ${revision} instead of ${plan.revision}`;
    throw history.damage ?? new RestoreError('unreachable', why);
  }
  options.checkMembers?.(await copy.backend.members());

  const raiseTo = raiseBy === undefined ? null : revision + raiseBy;
  await copy.detach(raiseTo);
  const { sizeBytes } = file;
  return { ...loaded, copy, notes: history.logNotes, revision, headRevision: raiseTo ?? revision, sizeBytes };
}

/**
 * Builds a recovery's database from one full backup, and discards it. Resolves with the reason why that failed, or with
 * `null`. Rejects if the store fails, or with an `ArchiveError` if the stored bytes are damaged.
 */
export async function testRestore(
  stored: Archive,
  full: Full,
  options: Pick<RestoreOptions, 'work'> & Control,
): Promise<string | null> {
  const [archive, { work, signal }] = [forReading(stored), options];
  let history: ArchivedHistory | undefined;
  const file = await work.newFile('result');
  try {
    const ancestry = withoutAncestors(await findAncestry(archive, full.document.epoch, signal));
    history = new ArchivedHistory(archive, ancestry, ignore, signal);
    const to = revisionOf(full);
    const { copy } = await fromCandidate(history, { full, to }, to, portsOf(file, options));
    await copy.detach(null);
    return null;
  } catch (error) {
    // Damage that is found before the backup is read lies elsewhere in the archive.
    if (!isDataError(error) || (history !== undefined && isDamage(error))) throw error;
    return describeError(error);
  } finally {
    await file.remove();
  }
}

function portsOf(file: WorkFile, { onProgress, signal }: Control): BackupPorts {
  return {
    emptyFile: () => Promise.resolve(file),
    onProgress: ({ step, doneBytes, totalBytes }) =>
      onProgress?.({ step, done: doneBytes, total: totalBytes, unit: 'bytes' }),
    signal,
  };
}
