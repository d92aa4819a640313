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
  /** `splice` edits the database directly. `replay` runs etcd. `auto` uses `splice` unless the schema is unknown. */
  readonly method: 'auto' | 'splice' | 'replay';
  readonly host: EtcdHost;
  /** Called only if a replay is needed. */
  readonly findPrograms: () => Promise<EtcdPrograms>;
}

/** Builds an etcd snapshot of the planned revision from the archive. */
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

/** Restores the planned revision from the archive into a new etcd data directory. */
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
