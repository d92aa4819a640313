import { clock } from '../../test/wait.ts';
import { type Build, inTurn } from '../builds.ts';
import { Figures } from '../figures.ts';
import type { Benchmark, Comparison, Note } from '../harness.ts';
import { FOR_2_GIB, type OurCluster, type Shape, withOurClusters } from '../our-cluster.ts';
import { type Data, FAILED, type SizeOptions, withData } from './load.ts';
import { coreShareOf, type Step, startTable, usedBy } from './steps.ts';

/* The scheduler's CPU time for the archive. A single member leaves the cores idle enough for a steady rate of writes. */

const FOLLOW_MS = 15_000;

export const archivingOf =
  (builds: readonly Build[], size: SizeOptions): Benchmark =>
  (repeats, note) =>
    withData(size, note, async (data) => {
      const figures = new Figures(note);
      const backupRow: Comparison = {
        name: `the scheduler, for a backup of ${size.sizeMib} MiB and its test restore`,
        unit: 'CPU s',
        aim: 0.8,
      };
      const logRow: Comparison = {
        name: `the scheduler, archiving ${size.writesPerSecond} writes a second`,
        unit: '% of a core',
        aim: 0.6,
      };
      const backUp = async (cluster: OurCluster): Promise<void> => {
        const { build, containers, program } = cluster;
        await cluster.awaitArchived();
        const step = await program.profile('archiving backup', () =>
          startTable(containers, note)('`backup now`', () => cluster.command('backup', 'now')),
        );
        figures.add(backupRow, build.name, usedBy(step, 'scheduler').cpuSeconds);
      };
      const follow = async (cluster: OurCluster): Promise<void> => {
        const { step, failed } = await measureWrites(cluster, data, note);
        figures.add(FAILED, cluster.build.name, failed);
        figures.add(logRow, cluster.build.name, coreShareOf(step, 'scheduler'));
      };
      await withOurClusters(builds, singleMember(data), note, async (clusters) => {
        await Promise.all(clusters.map((cluster) => cluster.awake(() => cluster.awaitArchived())));
        // The backups come first, because the writes enlarge the store.
        for (const measure of [backUp, follow])
          for (let repeat = 0; repeat < repeats; repeat += 1)
            for (const cluster of inTurn(clusters, repeat)) await cluster.awake(() => measure(cluster));
      });
      return figures.results();
    });

function singleMember({ snapshot }: Data): Shape {
  const options = [`--initial-snapshot=${snapshot}`];
  return { ...FOR_2_GIB, members: 1, spareAgents: 0, cgroups: 'counting', options };
}

async function measureWrites(
  cluster: OurCluster,
  data: Data,
  note: Note,
): Promise<{ readonly step: Step; readonly failed: number }> {
  const { containers, program } = cluster;
  const load = await data.startLoad(containers, (await cluster.servingProxy()).url, '-keys=0');
  const step = await program.profile('archiving writes', () =>
    startTable(containers, note)('only writes', () => clock.sleep(FOLLOW_MS), load),
  );

  const failed = await load.stop();
  await cluster.awaitArchived();
  return { step, failed };
}
