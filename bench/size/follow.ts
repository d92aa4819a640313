import { clock } from '../../test/wait.ts';
import { type Build, inTurn } from '../builds.ts';
import { Figures, type Side } from '../figures.ts';
import type { Benchmark, Comparison, Note } from '../harness.ts';
import { FOR_8_GIB, withOurClusters } from '../our-cluster.ts';
import { type PlainCluster, withPlainCluster } from '../plain-cluster.ts';
import { usageOf } from '../process-usage.ts';
import { FOLLOW_MS, measureWrites, singleMember } from './archiving.ts';
import { type RunningFollower, withFollower } from './follower.ts';
import { type Data, FAILED, type SizeOptions, withData } from './load.ts';
import { coreShareOf, type Step, startTable, usedBy } from './steps.ts';

/* What `backup follow` costs the host of a plain etcd. */

const CPU: Comparison = { name: 'CPU under load, against a scheduler', unit: '% of a core', aim: 0.5 };
const IDLE: Comparison = { name: 'CPU when idle', unit: '% of a core', aim: 1, judged: 'value' };
const RESIDENT: Comparison = { name: 'resident memory under load', unit: 'MB', aim: 120, judged: 'value' };
const ANONYMOUS: Comparison = { ...RESIDENT, name: 'of that, without the mapped Node.js' };
const P99: Comparison = { name: 'p99 of writes, against etcd alone', unit: 'ms', aim: 1.1 };

/** Long enough for every periodic job of an idle follower but the survey. */
const IDLE_MS = 30_000;

interface Run {
  readonly etcd: PlainCluster;
  readonly data: Data;
  readonly figures: Figures;
  readonly note: Note;
}

/** The scheduler is that of the other build, if there is one. */
export function benchFollow(builds: readonly Build[], size: SizeOptions): Benchmark {
  return inPlainEtcd(builds, size, async (run, build, repeats) => {
    const { etcd, data, figures, note } = run;

    await withOurClusters(builds.slice(-1), singleMember(data), note, async ([ours]) => {
      await ours.awake(() => ours.awaitArchived());

      const scheduler = async (): Promise<void> => {
        const { step, failed } = await measureWrites(ours, data, note);
        const { residentMb } = await usageOf(ours.trial.scheduler().pid ?? Number.NaN);
        figures.add(FAILED, 'baseline', failed);
        figures.add(CPU, 'baseline', coreShareOf(step, 'scheduler'));
        figures.add(RESIDENT, 'baseline', residentMb);
        figures.add(ANONYMOUS, 'baseline', usedBy(step, 'scheduler').peakMb);
      };
      const ways = [
        () => etcd.awake(async () => void (await sendWrites(run, 'baseline'))),
        () => etcd.awake(() => withFollower(etcd, build, note, (follower) => measureFollower(run, follower))),
        () => ours.awake(scheduler),
      ];
      for (let repeat = 0; repeat < repeats; repeat += 1) {
        for (const measure of inTurn(ways, repeat)) await measure();
      }
    });
  });
}

export function benchFollowLarge(builds: readonly Build[], size: SizeOptions): Benchmark {
  const name = `peak resident memory through a backup of ${size.sizeMib} MiB and its test restore`;

  return inPlainEtcd(builds, size, ({ etcd, figures, note }, build) =>
    withFollower(etcd, build, note, async ({ pid, backUpNow }) => {
      await startTable(etcd.containers, note)('`backup now`', backUpNow);

      const { peakMb } = await usageOf(pid);
      figures.add({ name, unit: 'MB', aim: 350, judged: 'value' }, 'this build', peakMb);
    }),
  );
}

function inPlainEtcd(
  [build]: readonly Build[],
  size: SizeOptions,
  measure: (run: Run, own: Build, repeats: number) => Promise<void>,
): Benchmark {
  if (build === undefined) throw new Error('there is no build');

  return (repeats, note) =>
    withData(size, (data) =>
      withPlainCluster({ ...FOR_8_GIB, members: 1, cgroups: 'counting' }, async (etcd) => {
        await etcd.restore(data.snapshot);
        await etcd.start();

        const figures = new Figures(note);
        await measure({ etcd, data, figures, note }, build, repeats);
        return figures.results();
      }),
    );
}

async function measureFollower(run: Run, { pid, program, awaitArchived }: RunningFollower): Promise<void> {
  const { etcd, figures, note } = run;

  // Unlike the scheduler, each follower is a new process, whose code V8 has yet to optimise.
  await sendWrites({ ...run, figures: new Figures(() => undefined) }, 'this build');

  const busy = await program.profile('follow writes', () => sendWrites(run, 'this build'));
  figures.add(CPU, 'this build', coreShareOf(busy, 'follower'));
  figures.add(RESIDENT, 'this build', (await usageOf(pid)).residentMb);
  figures.add(ANONYMOUS, 'this build', usedBy(busy, 'follower').peakMb);

  await awaitArchived();
  const idle = await program.profile('follow idle', () =>
    startTable(etcd.containers, note)('idle', () => clock.sleep(IDLE_MS)),
  );
  figures.add(IDLE, 'this build', coreShareOf(idle, 'follower'));
}

async function sendWrites({ etcd, data, figures, note }: Run, side: Side): Promise<Step> {
  const { containers, urls, client } = etcd;
  const tls = [`-identity=${client.identityFile}`, `-ca=${client.caFile}`];

  const load = await data.startLoad(containers, urls.join(), '-keys=0', ...tls);
  const step = await startTable(containers, note)('only writes', () => clock.sleep(FOLLOW_MS), load);

  figures.add(FAILED, side, await load.stop());
  figures.add(P99, side, step.period?.p99Ms ?? Number.NaN);
  return step;
}
