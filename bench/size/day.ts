import { whileBusy } from '../../test/busy-host.ts';
import { clock } from '../../test/wait.ts';
import type { Build } from '../builds.ts';
import type { Benchmark, BenchResult } from '../harness.ts';
import type { OurCluster } from '../our-cluster.ts';
import { type SizeOptions, WARM_UP_MS, withData } from './load.ts';
import { compareUnderLoad, PERIODS, type Script, type Turn } from './load-comparison.ts';
import {
  awaitJob,
  awaitNextBackup,
  killFollower,
  replaceLeader,
  type ScheduledJob,
  scheduleJob,
} from './operations.ts';

/* The same load on our cluster, and on plain etcd whose operator takes and tests backups. Each job runs alone. */

/** One compaction of the load falls into this. */
const QUIET_MS = 30_000;
const MINUTE_MS = 60_000;
/** A new scheduler first asks for a hash. */
const SETTLE_MS = 10_000;

export const dayOf =
  (builds: readonly Build[], size: SizeOptions, skipped: readonly string[]): Benchmark =>
  (repeats, note) =>
    withData(size, note, async (data) => {
      const script = skipped.includes('jobs') ? QUIET_DAY : ordinaryDay(!skipped.includes('test-restore'));
      const results: BenchResult[] = [];
      for (const isApart of skipped.includes('separate-hosts') ? [false] : [false, true])
        results.push(...(await compareUnderLoad({ builds, data, script, isApart, repeats, note })));
      return results;
    });

export const badDayOf =
  (builds: readonly Build[], size: SizeOptions): Benchmark =>
  (repeats, note) =>
    withData(size, note, (data) =>
      compareUnderLoad({ builds, data, script: BAD_DAY, isApart: false, repeats, note }),
    );

const stayQuiet = ({ measure }: Turn): Promise<void> => measure(PERIODS.quiet, () => clock.sleep(QUIET_MS));

const QUIET_DAY: Script = {
  ours: (cluster, turn) => cluster.program.profile('day', () => stayQuiet(turn)),
  plain: (_cluster, turn) => stayQuiet(turn),
};

function ordinaryDay(hasTest: boolean): Script {
  return {
    ours: async (cluster, turn) => {
      await QUIET_DAY.ours(cluster, turn);
      await measureScheduled(cluster, turn, 'backup');
      if (hasTest) await measureScheduled(cluster, turn, 'test');
    },
    plain: async (cluster, turn) => {
      await stayQuiet(turn);
      await turn.restartLoad();
      await turn.measure(PERIODS.backup, () => cluster.saveSnapshot());
      await turn.measure(PERIODS.hash, () => cluster.etcdctl('--command-timeout=5m', 'endpoint', 'hashkv'));
      if (!hasTest) return;
      await turn.restartLoad();
      await turn.measure(PERIODS.test, () => cluster.testSnapshot());
    },
  };
}

/** A schedule has whole minutes. */
const nextStartMs = (): number => Math.ceil((Date.now() + SETTLE_MS + WARM_UP_MS) / MINUTE_MS) * MINUTE_MS;

async function measureScheduled(
  cluster: OurCluster,
  { measure, stopLoad, restartLoad }: Turn,
  job: ScheduledJob,
): Promise<void> {
  await stopLoad();
  const atMs = nextStartMs();
  let view = await scheduleJob(cluster, job, atMs);
  await clock.sleep(Math.max(0, atMs - WARM_UP_MS - Date.now()));
  await restartLoad();
  await measure(PERIODS[job], async () => {
    view = await awaitJob(cluster, job, view);
  });
  // The scheduler asks for a hash after each backup.
  if (job === 'backup') await measure(PERIODS.hash, () => awaitJob(cluster, 'hash', view));
}

const BAD_DAY: Script = {
  ours: async (cluster, { measure, stopLoad }) => {
    await cluster.certificate();
    await measure(PERIODS.replace, () => replaceLeader(cluster));
    // One routine backup now follows another while the load writes.
    await cluster.restartScheduler('--archive-full-after=1MiB');
    await awaitNextBackup(cluster);
    await measure(PERIODS.cold, () =>
      Promise.all([cluster.containers.emptyCaches(), awaitNextBackup(cluster)]),
    );
    await stopLoad();
    await whileBusy(() => measure(PERIODS.repair, () => killFollower(cluster)));
    await cluster.restartScheduler();
    await cluster.awaitArchived();
  },
  plain: async (cluster, { measure, stopLoad }) => {
    // Plain etcd only serves meanwhile.
    await measure(PERIODS.replace, () => clock.sleep(SETTLE_MS));
    await measure(PERIODS.cold, () =>
      Promise.all([cluster.containers.emptyCaches(), cluster.saveSnapshot()]),
    );
    await stopLoad();
    await whileBusy(() =>
      Promise.all([measure(PERIODS.repair, () => cluster.killFollower()), cluster.saveSnapshot()]),
    );
  },
};
