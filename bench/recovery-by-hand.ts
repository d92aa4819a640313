import { createReadStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { timed } from './harness.ts';
import { withLinks } from './hosts.ts';
import type { Sizing } from './our-cluster.ts';
import { type PlainCluster, withPlainCluster } from './plain-cluster.ts';
import { flushDisk, type RecoveryTiming, recoveryTimingOf } from './timed-cluster.ts';

/* The two ways to restore a quorum with etcd's own tools, using nothing of etcd-mesos. */

export interface ByHand {
  readonly snapshot: string;
  readonly sizing: Sizing;
  /** The limit of each host's link, or 0 for one machine. */
  readonly megabits: number;
  readonly skipsLearners: boolean;
}

export type Way = 'etcdutl' | '--force-new-cluster';

/** The cluster that the first way restores is the one that loses its quorum in the second. */
export async function recoverByHand(
  { snapshot, sizing, megabits, skipsLearners }: ByHand,
  report: (way: Way, timing: RecoveryTiming) => void,
): Promise<void> {
  // A snapshot that has just been saved is in the page cache.
  await finished(createReadStream(snapshot, { highWaterMark: 1024 ** 2 }).resume());

  await withPlainCluster({ ...sizing, members: 3 }, (cluster) =>
    withLinks(megabits, async () => {
      await flushDisk();
      report('etcdutl', await restoreSnapshot(cluster, snapshot, megabits > 0));
      if (skipsLearners) return;

      await cluster.loseMajority();
      await flushDisk();
      report('--force-new-cluster', await forceNewCluster(cluster));
    }),
  );
}

/** The procedure that etcd documents. */
async function restoreSnapshot(
  cluster: PlainCluster,
  snapshot: string,
  needsCopies: boolean,
): Promise<RecoveryTiming> {
  const restore = needsCopies
    ? await timed('copy and snapshot restore', () => cluster.copyAndRestore(snapshot))
    : await timed('snapshot restore', () => cluster.restore(snapshot));

  const startMs = Date.now();
  const { firstMs, allMs } = await cluster.start();
  return recoveryTimingOf([restore, ['start', (allMs - startMs) / 1000]], allMs - firstMs);
}

/** etcd allows one learner at a time. */
async function forceNewCluster(cluster: PlainCluster): Promise<RecoveryTiming> {
  const alone = await timed('start alone', () => cluster.forceNewCluster());
  const firstMs = Date.now();

  const second = await timed('second voter', () => cluster.grow());
  const third = await timed('third voter', () => cluster.grow());
  return recoveryTimingOf([alone, second, third], Date.now() - firstMs);
}
