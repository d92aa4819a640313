import { type Build, inTurn } from '../builds.ts';
import { Figures, type Side } from '../figures.ts';
import { startGateway } from '../gateway.ts';
import type { BenchResult, Comparison, Note } from '../harness.ts';
import { FOR_2_GIB, type OurCluster, type Shape, withOurClusters } from '../our-cluster.ts';
import { type PlainCluster, withPlainCluster } from '../plain-cluster.ts';
import { stop } from '../scheduler-process.ts';
import { flushDisk } from '../timed-cluster.ts';
import type { Containers } from './containers.ts';
import { withJobHost } from './host.ts';
import { type Data, FAILED, type Load } from './load.ts';
import { coreShareOf, type Step, startTable } from './steps.ts';

export const PERIODS = {
  quiet: 'no job',
  backup: 'a scheduled backup',
  hash: 'a hash of the data',
  test: 'a scheduled test restore',
  cold: 'a backup with a cold cache',
  replace: '`member replace` of the leader',
  repair: 'a killed member during a backup on a busy host',
} as const;
const TIMED: readonly string[] = [PERIODS.backup, PERIODS.test, PERIODS.repair];
const IDLE_MIN = 0.5;

/** One repeat of one cluster. It begins with the load running, and all other clusters are frozen. */
export interface Turn {
  readonly measure: (period: string, work: () => Promise<unknown>) => Promise<void>;
  readonly stopLoad: () => Promise<void>;
  /** The load compacts by its own clock, so only periods that begin with a new load have the same compactions. */
  readonly restartLoad: () => Promise<void>;
}

export interface Script {
  readonly ours: (cluster: OurCluster, turn: Turn) => Promise<void>;
  readonly plain: (cluster: PlainCluster, turn: Turn) => Promise<void>;
}

interface Run {
  readonly builds: readonly Build[];
  readonly data: Data;
  readonly script: Script;
  /** Whether the jobs run as if on a host of their own. */
  readonly isApart: boolean;
  readonly repeats: number;
  readonly note: Note;
}

/** Runs the script on a cluster of each build behind its proxy, and on plain etcd behind `etcd gateway`. */
export async function compareUnderLoad({
  builds,
  data,
  script,
  isApart,
  repeats,
  note,
}: Run): Promise<readonly BenchResult[]> {
  const hosts = isApart ? 'separate hosts' : 'one host';
  const figures = new Figures(note);
  const add = (row: Comparison, side: Side, value: number): void =>
    figures.add({ ...row, name: `${hosts}: ${row.name}` }, side, value);

  const takeTurn = async (
    side: Side,
    containers: Containers,
    startLoad: () => Promise<Load>,
    play: (turn: Turn) => Promise<void>,
  ): Promise<void> => {
    note(`${hosts}: ${side}`);
    const measureStep = startTable(containers, note);
    let running: Load | undefined = await startLoad();
    const stopLoad = async (): Promise<void> => {
      if (running !== undefined) add(FAILED, side, await running.stop());
      running = undefined;
    };
    const restartLoad = async (): Promise<void> => {
      await stopLoad();
      running = await startLoad();
    };
    const measure: Turn['measure'] = async (period, work) => {
      const step = await measureStep(period, work, running);
      for (const [row, value] of figuresOf(period, step)) add(row, side, value);
      if (period === PERIODS.quiet && step.idle < IDLE_MIN)
        note("the members' cores were less than half idle without a job; lower --rate");
    };
    await play({ measure, stopLoad, restartLoad });
    await stopLoad();
    await flushDisk();
  };
  const ourTurn = async (cluster: OurCluster): Promise<void> => {
    const { build, containers } = cluster;
    const { url, lines } = await cluster.servingProxy();
    const startLoad = (): Promise<Load> => data.startLoad(containers, url);
    let firstLine = 0;
    await takeTurn(build.name, containers, startLoad, (turn) => {
      // What the proxy has logged about the thaw does not count.
      firstLine = lines.length;
      return script.ours(cluster, turn);
    });
    // These explain failed requests.
    const events = lines.slice(firstLine).filter((line) => /"(member-failing|leader-lost|lost)"/.test(line));
    for (const line of events) note(line);
    const moves = events.filter((line) => line.includes('"member-failing"')).length;
    add({ ...FAILED, name: 'moved by the proxy from a healthy member' }, build.name, moves);
  };
  const plainTurn = async (cluster: PlainCluster): Promise<void> => {
    const { containers, client, urls } = cluster;
    const { url, child } = await startGateway(urls);
    containers.enter('proxy', child.pid ?? Number.NaN);
    const startLoad = (): Promise<Load> =>
      data.startLoad(containers, url, `-identity=${client.identityFile}`, `-ca=${client.caFile}`);
    await takeTurn('baseline', containers, startLoad, (turn) => script.plain(cluster, turn));
    await stop(child);
  };

  await withJobHost(isApart, async (host) => {
    // No periodic hash may fall into another period.
    const options = [`--initial-snapshot=${data.snapshot}`, '--archive-proof-interval=1h'];
    const shape: Shape = { ...FOR_2_GIB, members: 3, spareAgents: 1, cgroups: 'counting', host, options };
    await withOurClusters(builds, shape, note, (clusters) =>
      withPlainCluster(shape, async (plain) => {
        await plain.restore(data.snapshot);
        await plain.awake(() => plain.start());
        await Promise.all(clusters.map((cluster) => cluster.awake(() => cluster.awaitArchived())));
        await flushDisk();
        for (let repeat = 0; repeat < repeats; repeat += 1) {
          for (const cluster of inTurn(clusters, repeat)) await cluster.awake(() => ourTurn(cluster));
          await clusters[0].besideMesos(() => plain.awake(() => plainTurn(plain)));
        }
      }),
    );
  });
  return figures.results();
}

function* figuresOf(period: string, step: Step): Generator<readonly [Comparison, number]> {
  const isQuiet = period === PERIODS.quiet;
  if (step.period !== undefined)
    yield [{ name: `${period}: 99th percentile`, unit: 'ms', aim: isQuiet ? 1.2 : 1 }, step.period.p99Ms];
  if (TIMED.includes(period)) yield [{ name: `${period}: time`, unit: 's', aim: 5 }, step.seconds];
  if (!isQuiet) return;
  const cpuOf = (who: string, aim: number): Comparison => ({
    name: `${period}: ${who}`,
    unit: '% of a core',
    aim,
  });
  const proxy = coreShareOf(step, 'proxy');
  yield [cpuOf('the proxy against etcd gateway', 2), proxy];
  yield [cpuOf('the same, each with its clients', 1.5), proxy + coreShareOf(step, 'load')];
  const isOurs = step.usage.has('scheduler');
  yield [cpuOf('the scheduler against one etcd', 0.5), coreShareOf(step, isOurs ? 'scheduler' : 'etcd')];
  yield [cpuOf('a supervisor against one etcd', 0.25), coreShareOf(step, isOurs ? 'supervisor' : 'etcd')];
}
