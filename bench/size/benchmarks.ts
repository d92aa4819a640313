import { clock } from '../../test/wait.ts';
import { type Benchmark, type BenchResult, summarise } from '../harness.ts';
import type { Containers } from './containers.ts';
import { type Load, type SizeOptions, withData } from './load.ts';
import { FOR_2_GIB, FOR_8_GIB, withOurCluster } from './our-cluster.ts';
import { withPlainCluster } from './plain-cluster.ts';
import { type Measure, type Step, startTable } from './steps.ts';

/* Clusters of real size under a Kubernetes load. Each benchmark runs once, and prints a table. */

const QUIET_MS = 30_000;

/** The same load on our cluster and on plain etcd. Ours is then updated, and its leader is replaced. */
export const dayOf =
  (options: SizeOptions): Benchmark =>
  (_repeats, note) =>
    withData(options, async (data) => {
      const shape = { ...FOR_2_GIB, members: 3, isLimited: false };
      note('etcd-mesos');
      const ours = await withOurCluster(data, shape, async (cluster) => {
        await cluster.awaitFirstBackup();
        const [load, measure] = [await cluster.startLoad(), startTable(cluster.containers, note)];
        return [
          ...(await liveDay(measure, load, cluster.containers, () => cluster.periodicJobs())),
          await measure('a rolling update', () => cluster.update(), load),
          await measure('`pod replace` of the leader', () => cluster.replaceLeader(), load),
        ];
      });
      note('plain etcd behind etcd gateway, for the same times');
      const plain = await withPlainCluster(data, shape, async (cluster) => {
        await cluster.restore();
        const [load, measure] = [await cluster.startLoad(), startTable(cluster.containers, note)];
        return await liveDay(measure, load, cluster.containers, (step) =>
          clock.sleep(1000 * (ours[step]?.seconds ?? 0)),
        );
      });
      const cpuOf = (role: 'scheduler' | 'etcd'): number[] => [
        ours[0]?.usage.get(role)?.cpuSeconds ?? Number.NaN,
      ];
      return [
        ...ours.flatMap((step, at) => compare(step, plain[at])),
        summarise(
          { name: 'the scheduler against one etcd', unit: 'CPU s', aim: 0.5 },
          cpuOf('scheduler'),
          cpuOf('etcd'),
        ),
      ];
    });

async function liveDay(
  measure: Measure,
  load: Load,
  containers: Containers,
  jobs: (step: number) => Promise<void>,
): Promise<readonly Step[]> {
  return [
    await measure('no periodic job', () => clock.sleep(QUIET_MS), load),
    await measure('all periodic jobs', () => jobs(1), load),
    await measure('the same with a cold cache', () => Promise.all([containers.emptyCaches(), jobs(2)]), load),
  ];
}

function compare({ name, period: ours }: Step, baseline: Step | undefined): readonly BenchResult[] {
  const plain = baseline?.period;
  const countOf = (period: Step['period']): number[] => [
    Object.values(period?.failures ?? {}).reduce((sum, count) => sum + count, 0),
  ];
  const failed = summarise(
    { name: `${name}: failed`, unit: 'requests', aim: 0, judged: 'excess' },
    countOf(ours),
    countOf(plain),
  );
  if (ours === undefined || plain === undefined) return [failed];
  return [
    failed,
    summarise({ name: `${name}: 99th percentile`, unit: 'ms', aim: 1.2 }, [ours.p99Ms], [plain.p99Ms]),
    summarise({ name: `${name}: slowest write`, unit: 'ms', aim: 1.2 }, [ours.slowestMs], [plain.slowestMs]),
  ];
}

/** Every long operation within the package's CPU limits and the given memory. It fails if one does not finish. */
export const limitsOf =
  (options: SizeOptions, memMib = FOR_2_GIB.member.memMib): Benchmark =>
  (_repeats, note) =>
    withData(options, (data) =>
      withOurCluster(
        data,
        { ...FOR_2_GIB, member: { ...FOR_2_GIB.member, memMib }, members: 3, isLimited: true },
        async (cluster) => {
          await cluster.awaitFirstBackup();
          const [load, measure] = [await cluster.startLoad(), startTable(cluster.containers, note)];
          const steps = [
            await measure('`space`', () => cluster.command('space'), load),
            await measure(
              '`backup now`, with its test restore',
              () => cluster.command('backup', 'now'),
              load,
            ),
            await measure('`pod replace` of the leader', () => cluster.replaceLeader(), load),
            await measure('a rolling update', () => cluster.update(), load),
          ];
          await measure('a recovery from two lost hosts', await cluster.loseMajority());
          return steps.flatMap((step) => compare(step, undefined));
        },
      ),
    );

/** A single member with the settings for 8 GiB is backed up, lost and recovered. */
export const largestOf =
  (options: SizeOptions): Benchmark =>
  (_repeats, note) =>
    withData(options, async (data) => {
      const shape = { ...FOR_8_GIB, members: 1, isLimited: true };
      const ours = await withOurCluster(data, shape, async (cluster) => {
        const measure = startTable(cluster.containers, note);
        await measure('a full backup, with its test restore', () => cluster.awaitFirstBackup());
        await cluster.startLoad();
        return await measure('a recovery from the archive', await cluster.loseMajority());
      });
      return await withPlainCluster(data, shape, async ({ containers, restore, saveSnapshot }) => {
        const measure = startTable(containers, note);
        const plain = await measure('`etcdutl snapshot restore`, and the start of etcd', restore);
        await measure('`etcdctl snapshot save`', saveSnapshot);
        return [
          summarise(
            { name: 'the recovery against etcdutl', unit: 's', aim: 2 },
            [ours.seconds],
            [plain.seconds],
          ),
        ];
      });
    });
