import type { Archive } from '../../backup/log/archive.ts';
import type { EtcdPrograms } from '../../backup/restore/private-etcd.ts';
import type { RestoreOptions } from '../../backup/restore/restore-options.ts';
import { type StartCheck, startNewest } from '../../backup/upkeep/start-check.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { createEtcdHost } from './restore-programs.ts';

/** Runs {@link startNewest} in a temporary directory, which is created under `options.within` if that is set. */
export async function startNewestWithin(
  archive: Archive,
  programs: EtcdPrograms,
  options: Pick<RestoreOptions, 'onProgress' | 'signal'> & { readonly within: string | null },
): Promise<StartCheck> {
  return await withWorkDirectory(
    options.within,
    async (work) => await startNewest(archive, programs, { ...options, work, host: createEtcdHost() }),
  );
}
