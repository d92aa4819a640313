import { keyPages } from '../../etcd/key-pages.ts';
import type { EtcdClient } from '../../etcd/port.ts';
import { openBackend } from '../backend/backend.ts';
import { hashKv } from '../backend/hash-kv.ts';
import { listKeys } from '../backend/key-list.ts';
import { databaseIn } from '../backend/snapshot-file.ts';
import type { Archive } from '../log/archive.ts';
import { type EtcdHost, type EtcdPrograms, withPrivateEtcd } from '../restore/private-etcd.ts';
import { restoreAsRecovery } from '../restore/recovery-restore.ts';
import { writeReplayBase } from '../restore/replay.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import { onlyReadableBy, planRestore } from '../restore/restore-plan.ts';

/** The result of restoring an archive's newest revision and starting etcd on the restored data. */
export interface StartCheck {
  readonly revision: string;
  readonly etcdVersion: string;
  readonly etcd: string;
  /** The HashKV result that the temporary etcd returned for `revision`. */
  readonly hash: number;
  readonly keys: number;
  /** Empty if etcd's data matches the archive. */
  readonly problems: readonly string[];
}

/** Restores the latest revision into a temporary etcd, and verifies the hash and key count that etcd reports. */
export async function startNewest(
  archive: Archive,
  programs: EtcdPrograms,
  options: Pick<RestoreOptions, 'work' | 'onProgress' | 'signal'> & { readonly host: EtcdHost },
): Promise<StartCheck> {
  const { host, signal } = options;
  const newest = await planRestore(archive, { kind: 'head' }, { nowMs: host.clock.wallMs(), signal });
  const plan = await onlyReadableBy(programs.restore, newest);
  // Accept hash mismatches here, because the preceding archive verification has already reported them.
  const { file, report } = await restoreAsRecovery({ ...options, archive, plan, acceptsMismatch: true });
  const backend = await openBackend(databaseIn(file));
  const expected = {
    hash: (await hashKv(backend)).hash,
    keys: (await listKeys(backend)).length,
  };
  const snapshot = backend.isAuthEnabled ? await options.work.newFile('result') : file;
  if (snapshot !== file)
    await writeReplayBase(snapshot, backend.database).finally(async () => await file.remove());
  return await withPrivateEtcd(programs, snapshot, options, async ({ client }) => {
    const { revision } = report;
    const { hash, compactRevision } = await client.hashKv(revision, signal);
    const keys = await countKeys(client, signal);
    const problems = [
      ...(hash === expected.hash
        ? []
        : [
            `etcd reports hash ${hash}, but the restored data has hash ${expected.hash} ` +
              `(revision ${revision}, compact revision ${compactRevision})`,
          ]),
      ...(keys === expected.keys
        ? []
        : [`etcd reports ${keys} keys, but the restored data has ${expected.keys}`]),
    ];
    const { version, path } = programs.etcd;
    return { revision, etcdVersion: version, etcd: path, hash, keys, problems };
  });
}

async function countKeys(client: EtcdClient, signal: AbortSignal): Promise<number> {
  let count = 0;
  for await (const { keys } of keyPages(client, signal)) count += keys.length;
  return count;
}
