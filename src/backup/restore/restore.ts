import { BackendError } from '../backend/backend-error.ts';
import { makeDataDirectory, type NewDataDirectory, type RestoreProgram } from './data-directory.ts';
import type { EtcdHost, EtcdPrograms } from './private-etcd.ts';
import { restoreByReplay } from './replay-restore.ts';
import { RestoreError } from './restore-error.ts';
import type { RestoredSnapshot, RestoreOptions } from './restore-options.ts';
import { onlyReadableBy } from './restore-plan.ts';
import type { RestoreReport } from './restore-report.ts';
import { restoreBySplice } from './splice-restore.ts';

export interface SnapshotOptions extends RestoreOptions {
  /**
   * How logged revisions are applied to the full backup. `splice` writes them directly into the database file, and
   * `replay` sends them to a temporary etcd. `auto` falls back to `replay` if `splice` does not know the file's schema.
   */
  readonly method: 'auto' | 'splice' | 'replay';
  readonly host: EtcdHost;
  /** Finds the etcd binaries. Called only if the restore uses the `replay` method. */
  readonly findPrograms: () => Promise<EtcdPrograms>;
}

/** Builds an etcd snapshot from the archive, at the revision selected by `options.plan`. */
export async function restoreSnapshot(options: SnapshotOptions): Promise<RestoredSnapshot> {
  const { method, plan, raiseBy } = options;
  if (method !== 'replay') {
    try {
      return await restoreBySplice(options);
    } catch (error) {
      const isUnknown = error instanceof BackendError && error.code === 'schema-unknown';
      if (method === 'splice' || !isUnknown) throw error;
    }
  }
  if (raiseBy !== undefined) {
    throw new RestoreError('bad-target', 'the replay method cannot raise the revision', {
      hint: 'Restore without --raise-by, then run `etcdutl snapshot restore --bump-revision --mark-compacted`.',
    });
  }
  const programs = await options.findPrograms();
  return await restoreByReplay({ ...options, programs, plan: onlyReadableBy(programs.restore, plan) });
}

/** Creates an etcd data directory from the archive, at the revision selected by `options.plan`. */
export async function restoreDataDirectory(
  options: SnapshotOptions,
  program: RestoreProgram,
  target: NewDataDirectory,
): Promise<RestoreReport> {
  const { host, signal } = options;
  const { file, report } = await restoreSnapshot(options);
  try {
    await file.close();
    await makeDataDirectory(program, file.path, target, { processes: host.processes, signal });
    return report;
  } finally {
    await file.remove();
  }
}
