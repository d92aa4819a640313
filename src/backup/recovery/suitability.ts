import { joinMessages, option, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { BUCKETS, type EtcdBackend } from '../backend/backend.ts';
import { HASH_BYTES } from '../backend/snapshot-file.ts';
import { UnusableSourceError } from './unusable-source.ts';

const CLUSTER_VERSION = Buffer.from('clusterVersion');

/** Rejects data from a newer etcd minor version than `etcdVersion`, because etcd would refuse to start on it. */
export async function checkVersion({ database, schema }: EtcdBackend, etcdVersion: string): Promise<void> {
  // Check the cluster version, because during an upgrade the old etcd can still read an upgraded member's data.
  const stored = await (await database.root.bucket(BUCKETS.cluster))?.get(CLUSTER_VERSION);
  const needed = readEtcdVersion(stored?.toString() ?? `${schema}.0`);
  const own = readEtcdVersion(etcdVersion);
  if (needed === null || own === null || needed.minor <= own.minor) return;
  throw new UnusableSourceError(
    'unsuitable',
    `the data is from etcd 3.${needed.minor}, but the members run etcd ${etcdVersion}`,
    { hint: `Use a tarball with etcd 3.${needed.minor} or newer.` },
  );
}

/** Rejects an initial snapshot that exceeds the quota, because the volumes are sized for the quota. */
export function checkSize(snapshotBytes: number, quotaBytes: number): void {
  if (snapshotBytes - HASH_BYTES <= quotaBytes) return;
  throw new UnusableSourceError(
    'unsuitable',
    `the snapshot is at least ${formatBytes(snapshotBytes)}, which exceeds the quota of ${formatBytes(quotaBytes)}`,
    {
      hint: joinMessages([
        sentences`Raise ${option('--quota-backend-bytes')}. If most of the file is free space, you can instead shrink it with `,
        '`etcdutl snapshot restore FILE --data-dir DIR` and `etcdutl defrag --data-dir DIR`, and use DIR/member/snap/db.',
      ]),
    },
  );
}
