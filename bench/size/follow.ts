import { clock } from '../../test/wait.ts';
import { type Build, inTurn } from '../builds.ts';
import { Figures, type Side } from '../figures.ts';
import type { Benchmark, Comparison, Note } from '../harness.ts';
import { FOR_8_GIB } from '../our-cluster.ts';
import { type PlainCluster, withPlainCluster } from '../plain-cluster.ts';
import { usageOf } from '../process-usage.ts';
import { type RunningFollower, withFollower } from './follower.ts';
import { type Data, FAILED, type SizeOptions, withData } from './load.ts';
import { coreShareOf, type Step, startTable, usedBy } from './steps.ts';

/* What `backup follow` costs the host of a plain etcd. */

const CPU: Comparison = { name: 'CPU under load', unit: '% of a core', aim: 0.55 };
const IDLE: Comparison = { name: 'CPU when idle', unit: '% of a core', aim: 0.5 };
const RESIDENT: Comparison = { name: 'resident memory under load', unit: 'MB', aim: 120, judged: 'value' };
const ANONYMOUS: Comparison = { ...RESIDENT, name: 'of that, without the mapped Node.js' };
const P99: Comparison = { name: 'p99 of writes, against etcd alone', unit: 'ms', aim: 1.1 };

/** Each follower is a new process, and V8 takes this long to optimise its code. */
const WARM_UP_MS = 60_000;
const LOAD_MS = 30_000;
/** After the last write, V8 compacts its heap once. */
const COOL_DOWN_MS = 30_000;
/** Long enough for every periodic job of an idle follower but the survey. */
const IDLE_MS = 30_000;

interface Run {
  readonly etcd: PlainCluster;
  readonly data: Data;
  readonly figures: Figures;
  readonly note: Note;
}

export function benchFollow(builds: readonly Build[], size: SizeOptions): Benchmark {
  return inPlainEtcd(builds, size, async (run, _own, repeats) => {
    const { etcd, note } = run;

    const alone = async (): Promise<void> => void (await sendWrites(run, 'baseline', LOAD_MS));
    const followed = builds.map(
      (build) => () => withFollower(etcd, build, note, (follower) => measureFollower(run, build, follower)),
    );
    for (let repeat = 0; repeat < repeats; repeat += 1) {
      for (const measure of inTurn([alone, ...followed], repeat)) await etcd.awake(measure);
    }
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
    withData(size, note, (data) =>
      withPlainCluster({ ...FOR_8_GIB, members: 1, cgroups: 'counting' }, async (etcd) => {
        await etcd.restore(data.snapshot);
        await etcd.start();

        const figures = new Figures(note);
        await measure({ etcd, data, figures, note }, build, repeats);
        return figures.results();
      }),
    );
}

async function measureFollower(run: Run, { name }: Build, follower: RunningFollower): Promise<void> {
  const { etcd, figures, note } = run;
  const { pid, program, awaitArchived } = follower;

  await sendWrites({ ...run, figures: new Figures(() => undefined) }, name, WARM_UP_MS);

  const busy = await program.profile('follow writes', () => sendWrites(run, name, LOAD_MS));
  figures.add(CPU, name, coreShareOf(busy, 'follower'));
  figures.add(RESIDENT, name, (await usageOf(pid)).residentMb);
  figures.add(ANONYMOUS, name, usedBy(busy, 'follower').peakMb);

  await awaitArchived();
  await clock.sleep(COOL_DOWN_MS);
  const idle = await program.profile('follow idle', () =>
    startTable(etcd.containers, note)('idle', () => clock.sleep(IDLE_MS)),
  );
  figures.add(IDLE, name, coreShareOf(idle, 'follower'));
}

async function sendWrites({ etcd, data, figures, note }: Run, side: Side, durationMs: number): Promise<Step> {
  const { containers, urls, client } = etcd;
  const tls = [`-identity=${client.identityFile}`, `-ca=${client.caFile}`];

  const load = await data.startLoad(containers, urls.join(), '-keys=0', ...tls);
  const step = await startTable(containers, note)('only writes', () => clock.sleep(durationMs), load);

  figures.add(FAILED, side, await load.stop());
  figures.add(P99, side, step.period?.p99Ms ?? Number.NaN);
  return step;
}
