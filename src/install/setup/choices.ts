import { HOUR_MS } from '../../base/duration.ts';
import { formatZooKeeperUrl, parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { neededDiskMb } from '../../protocol/options/disk-and-memory.ts';
import { type GivenOptions, OPTIONS } from '../../protocol/options/options.ts';
import { PACKAGE_ZK_PATH } from '../../protocol/options/package-app.ts';

export const PLATFORMS = ['systemd', 'marathon', 'dcos', 'dcos-secret-store'] as const;
export const CLIENTS = ['kubernetes', 'other'] as const;

/** What `init` must know, and no option of the scheduler says. */
export interface Facts {
  readonly runWith: (typeof PLATFORMS)[number];
  readonly client: (typeof CLIENTS)[number];
  readonly dataSize: number;
}

export const DEFAULT_DATA_SIZE = 2 * 1024 ** 3;
export const DCOS_MASTER = 'zk://master.mesos:2181/mesos';
/** Defaults that suit production. They are spelled out, because each is a decision that the owner should see. */
const SHOWN = [
  'frameworkName',
  'autoReseed',
  'autoReseedMaxLossMs',
  'archiveFullSchedule',
  'archiveVerifySchedule',
] as const;

/** The state's place in the ZooKeeper of these masters, or `null` if they name none. */
export function zkStateBeside(masterUrls: readonly string[], path: string = PACKAGE_ZK_PATH): string | null {
  const url = parseZooKeeperUrl(masterUrls[0] ?? '');
  return url && formatZooKeeperUrl({ ...url, path });
}

/** Adds the choices for production that the released defaults cannot make. What the user has set wins. */
export function withChoices(
  given: Partial<GivenOptions>,
  { runWith, client, dataSize }: Facts,
): Partial<GivenOptions> {
  const quotaBytes = given.quotaBytes ?? dataSize;
  const quotaMb = Math.ceil(quotaBytes / 1024 ** 2);
  const size = given.size ?? DEFAULT_CLUSTER_SIZE;
  const masterUrls = given.masterUrls ?? (runWith.startsWith('dcos') ? [DCOS_MASTER] : null);
  return {
    ...Object.fromEntries(SHOWN.map((key) => [key, OPTIONS[key].initial])),
    masterUrls,
    size,
    tls: 'required',
    // A task's sandbox does not outlive it.
    zkState: runWith === 'systemd' ? null : zkStateBeside(masterUrls ?? []),
    quotaBytes,
    cpus: quotaMb > 2048 ? 2 : 1,
    // Enough to cache the whole database beside etcd's heap.
    memMb: quotaMb + Math.max(1024, Math.ceil(quotaMb / 4)),
    diskMb: neededDiskMb(given.walDiskMb ?? null, quotaBytes),
    autoCompactionRetentionMs: client === 'kubernetes' ? 0 : 8 * HOUR_MS,
    defragmentThreshold: size >= 3 ? 50 : 0,
    ...given,
    ...(client === 'kubernetes' && { etcdFlags: withProgressInterval(given.etcdFlags ?? null) }),
  };
}

/** As kubeadm sets it. Without frequent notifications, kube-apiserver lists everything again when a member restarts. */
function withProgressInterval(flags: string | null): string {
  const name = 'watch-progress-notify-interval';
  if (flags?.includes(`${name}=`)) return flags;

  const flag = `--${name}=5s`;
  return flags ? `${flags} ${flag}` : flag;
}
