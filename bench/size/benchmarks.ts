import type { Build } from '../builds.ts';
import { Figures } from '../figures.ts';
import { type Benchmark, type Comparison, describeSteps, summarise, timed, timingOf } from '../harness.ts';
import { FOR_2_GIB, FOR_8_GIB, type OurCluster, type Shape, withOurClusters } from '../our-cluster.ts';
import { withPlainCluster } from '../plain-cluster.ts';
import { loseMajority, recoverByScheduler } from '../recovery-by-scheduler.ts';
import { flushDisk } from '../timed-cluster.ts';
import { FAILED, type SizeOptions, withData } from './load.ts';
import { replaceLeader, updateMembers } from './operations.ts';
import { startTable, usedBy } from './steps.ts';

/* Clusters of real size within the manual's limits. Each benchmark runs once, and prints a table. */

/** Every long operation within the package's CPU limits and the given memory. It fails if one does not finish. */
export const limitsOf =
  (builds: readonly Build[], size: SizeOptions, memMib = FOR_2_GIB.member.memMib): Benchmark =>
  (_repeats, note) =>
    withData(size, note, (data) => {
      const member = { ...FOR_2_GIB.member, memMib };
      const options = [`--initial-snapshot=${data.snapshot}`];
      const shape: Shape = { ...FOR_2_GIB, member, members: 3, spareAgents: 2, cgroups: 'limiting', options };
      return withOurClusters(builds, shape, note, async ([cluster]) => {
        await cluster.awaitArchived();
        const load = await data.startLoad(cluster.containers, (await cluster.servingProxy()).url);
        const measure = startTable(cluster.containers, note);
        await measure('`space`', () => cluster.command('space'), load);
        await measure('`backup now`, with its test restore', () => cluster.command('backup', 'now'), load);
        await measure('`member replace` of the leader', () => replaceLeader(cluster), load);
        await measure('a rolling update', () => updateMembers(cluster), load);
        const failed = await load.stop();
        const loss = await loseMajority(cluster);
        await measure('a recovery from two lost hosts', () => recoverByScheduler(cluster, loss));
        return [summarise(FAILED, [failed], [])];
      });
    });

/** The scheduler's memory, and the largest heap of a supervisor. */
const MEMORY = { unit: 'MB', aim: 1024, judged: 'value' } as const;
const ROWS = {
  backupCpu: { name: "a backup and its test restore: the scheduler's CPU time", unit: 'CPU s', aim: 0.8 },
  backupMemory: { name: "a backup and its test restore: the scheduler's peak memory", ...MEMORY },
  recovery: { name: 'a recovery from the archive, compared with etcdutl', unit: 's', aim: 1.5 },
  scheduler: { name: "that recovery: the scheduler's peak memory", ...MEMORY },
  supervisor: { name: "that recovery: the supervisor's peak memory", ...MEMORY },
} as const satisfies Record<string, Comparison>;

/** A single member with the settings for 8 GiB is backed up, lost and recovered. */
export const largestOf =
  (builds: readonly Build[], size: SizeOptions): Benchmark =>
  (_repeats, note) =>
    withData({ ...size, values: 'small' }, note, async (data) => {
      const figures = new Figures(note);
      const backUp = async (cluster: OurCluster): Promise<void> => {
        const { build, containers, program } = cluster;
        await cluster.awaitHealthy();
        const step = await program.profile('largest backup', () =>
          startTable(containers, note)(`${build.name}: a backup and its test restore`, () =>
            cluster.awaitArchived(),
          ),
        );
        figures.add(ROWS.backupCpu, build.name, usedBy(step, 'scheduler').cpuSeconds);
        figures.add(ROWS.backupMemory, build.name, usedBy(step, 'scheduler').peakMb);
        // The recovery gets a log to append.
        const load = await data.startLoad(containers, (await cluster.servingProxy()).url);
        await load.stop();
        await cluster.awaitArchived();
        cluster.freeze();
      };
      const recover = async (cluster: OurCluster): Promise<void> => {
        const { build, containers, program } = cluster;
        await cluster.certificate();
        await flushDisk();
        const step = await program.profile('largest recovery', async () => {
          const loss = await loseMajority(cluster);
          return await startTable(containers, note)(`${build.name}: a recovery from the archive`, async () =>
            note(describeSteps(build.name, await recoverByScheduler(cluster, loss))),
          );
        });
        figures.add(ROWS.recovery, build.name, step.seconds);
        for (const role of ['scheduler', 'supervisor'] as const)
          figures.add(ROWS[role], build.name, usedBy(step, role).peakMb);
      };
      const options = [`--initial-snapshot=${data.snapshot}`];
      const shape: Shape = { ...FOR_8_GIB, members: 1, spareAgents: 1, cgroups: 'limiting', options };
      await withPlainCluster(shape, async (cluster) => {
        await flushDisk();
        const byHand = timingOf([
          await timed('snapshot restore', () => cluster.restore(data.snapshot)),
          await timed('start', () => cluster.start()),
        ]);
        note(describeSteps('etcdutl', byHand));
        figures.add(ROWS.recovery, 'baseline', byHand.seconds);
        // Two builds take their backups side by side, so those times compare with nothing.
        if (builds.length === 1)
          await startTable(cluster.containers, note)('`etcdctl snapshot save`', () => cluster.saveSnapshot());
      });
      await withOurClusters(builds, shape, note, async (clusters) => {
        await Promise.all(clusters.map(backUp));
        for (const cluster of clusters) await cluster.awake(() => recover(cluster));
      });
      return figures.results();
    });
