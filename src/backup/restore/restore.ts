import { hasUnknownFormat } from '../backend/backend-error.ts';
import type { EtcdHost, EtcdPrograms } from './private-etcd.ts';
import { restoreByReplay } from './replay-restore.ts';
import type { RestoredSnapshot, RestoreOptions } from './restore-options.ts';
import { onlyReadableBy } from './restore-plan.ts';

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

/**
 * Builds an etcd snapshot from the archive, at the revision selected by `options.plan`.
 * @param splice carries out the `splice` method
 */
export async function restoreSnapshot(
  options: SnapshotOptions,
  splice: (options: RestoreOptions) => Promise<RestoredSnapshot>,
): Promise<RestoredSnapshot> {
  const { method, plan } = options;
  if (method !== 'replay') {
    try {
      return await splice(options);
    } catch (error) {
      if (method === 'splice' || !hasUnknownFormat(error)) throw error;
    }
  }
  const programs = await options.findPrograms();
  return await restoreByReplay({ ...options, programs, plan: await onlyReadableBy(programs.restore, plan) });
}
