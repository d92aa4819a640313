import { clientUrlOf } from '../src/protocol/launch.ts';
import { buildGoClients, type GoClients, startGoClients } from '../test/proxy/cluster/go-clients.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { clock } from '../test/wait.ts';
import { type Build, inTurn } from './builds.ts';
import { startGateway } from './gateway.ts';
import { type Benchmark, type BenchResult, median, type Note, summarise } from './harness.ts';
import { FOR_2_GIB, type OurCluster, withOurClusters } from './our-cluster.ts';
import { stop } from './scheduler-process.ts';

/*
 * Measures the longest time without an acknowledged write when the leader changes. All ways to the cluster are measured
 * during the same event, so they share one election.
 */

const EVENTS = ['the leader is killed', 'the leader freezes', 'leader move'] as const;
const WAYS = ['proxy', 'gateway', 'direct'] as const;
type Event = (typeof EVENTS)[number];
type Way = (typeof WAYS)[number];
type Outcome = Record<
  Way,
  { readonly seconds: number; readonly isCutOff: boolean; readonly failed: number }
> & {
  readonly build: Build;
  readonly event: Event;
  readonly electionSeconds: number;
};

/** The proxy and the gateway put one of them on each member. */
const WRITERS = 3;
/** Longer pauses are cut off. A leader stays frozen for this long at most. */
const WINDOW_MS = 11_000;

export const pauseOf =
  (builds: readonly Build[]): Benchmark =>
  async (repeats, note) => {
    const clients = await buildGoClients();
    const outcomes: Outcome[] = [];
    const takeTurn = async (cluster: OurCluster): Promise<void> => {
      for (const event of EVENTS) {
        const outcome = await measure(cluster, clients, event);
        note(
          `= ${event}, ${cluster.build.name}: ${WAYS.map((way) => `${way} ${cellOf([outcome], way)}`).join('; ')}`,
        );
        outcomes.push(outcome);
      }
    };
    const shape = { ...FOR_2_GIB, members: 3, spareAgents: 0, options: [] };
    await withOurClusters(builds, shape, note, async (clusters) => {
      await Promise.all(clusters.map((cluster) => cluster.awake(() => cluster.awaitArchived())));
      for (let repeat = 0; repeat < repeats; repeat += 1)
        for (const cluster of inTurn(clusters, repeat)) await cluster.awake(() => takeTurn(cluster));
    });
    return [...Map.groupBy(outcomes, ({ build }) => build)].flatMap(([build, own]) => {
      note(build.name);
      const results = report(
        Map.groupBy(own, ({ event }) => event),
        note,
      );
      return results.map((result) =>
        builds.length === 1 ? result : { ...result, name: `${result.name} (${build.name})` },
      );
    });
  };

function report(outcomes: ReadonlyMap<Event, readonly Outcome[]>, note: Note): readonly BenchResult[] {
  note('| event | a new leader exists after | through the proxy | `etcd gateway` | no proxy |');
  note('| --- | --- | --- | --- | --- |');
  for (const [event, all] of outcomes) {
    const election = median(all.map(({ electionSeconds }) => electionSeconds)).toFixed(2);
    note(`| ${[event, `${election} s`, ...WAYS.map((way) => cellOf(all, way))].join(' | ')} |`);
  }
  return [...outcomes].flatMap(([event, all]) => {
    const secondsOf = (way: Way): number[] => all.map((outcome) => outcome[way].seconds);
    const [ours, elections] = [secondsOf('proxy'), all.map(({ electionSeconds }) => electionSeconds)];
    if (event === 'leader move')
      return [summarise({ name: event, unit: 's', aim: 0.3, judged: 'value' }, ours, elections)];
    return [
      summarise({ name: `${event}, against etcd gateway`, unit: 's', aim: 0.5 }, ours, secondsOf('gateway')),
      summarise({ name: `${event}, against the election`, unit: 's', aim: 1.5 }, ours, elections),
    ];
  });
}

function cellOf(all: readonly Outcome[], way: Way): string {
  const own = all.map((outcome) => outcome[way]);
  const over = own.filter(({ isCutOff }) => isCutOff).length >= own.length / 2 ? 'over ' : '';
  const failed = own.reduce((sum, one) => sum + one.failed, 0);
  return `${over}${median(own.map(({ seconds }) => seconds)).toFixed(2)} s, ${failed} failed`;
}

async function measure(cluster: OurCluster, clients: string, event: Event): Promise<Outcome> {
  const hosts = hostsOf(cluster.trial);
  const urls = (await cluster.trial.settled('three members')).record.seats.map(clientUrlOf);
  const { flags: tls } = await cluster.certificate();
  const proxy = await cluster.servingProxy();
  const [leader, ...followers] = await cluster.awaitHealthy();
  const gateway = await startGateway(urls);
  const started: GoClients[] = [];
  const start = (writers: number, endpoints: string, timeout: string): GoClients => {
    const flags = [
      `-name=pause/${started.length}`,
      `-endpoints=${endpoints}`,
      `-timeout=${timeout}`,
      '-rest=1ms',
      ...(endpoints === proxy.url ? [] : tls),
    ];
    started.push(startGoClients(clients, writers, flags));
    return started.at(-1) as GoClients;
  };
  try {
    const ways = {
      proxy: start(WRITERS, proxy.url, '10s'),
      gateway: start(WRITERS, gateway.url, '10s'),
      direct: start(WRITERS, urls.join(), '10s'),
    };
    // A writer that gives up at once finds the new leader as soon as there is one.
    const probes = followers.map((seat) => start(1, clientUrlOf(seat), '30ms'));
    for (const each of started) await each.awaitWrites();
    return await cluster.program.profile(event, async () => {
      const fromMs = Date.now();
      if (event === 'the leader is killed') hosts.signalEtcd('SIGKILL', leader);
      else if (event === 'the leader freezes') hosts.freeze(leader);
      else await cluster.command('leader', 'move');
      const doneMs = Date.now();
      while (Date.now() - fromMs < WINDOW_MS && !started.every((each) => each.haveWrittenSince(doneMs)))
        await clock.sleep(100);
      const toMs = Date.now();
      const outcomeOf = (way: Way): Outcome[Way] => ({
        seconds: ways[way].longestPauseMs(fromMs, toMs) / 1000,
        isCutOff: !ways[way].haveWrittenSince(doneMs),
        failed: ways[way].writes.filter(({ error }) => error !== undefined).length,
      });
      const electionSeconds = Math.min(...probes.map((probe) => probe.longestPauseMs(fromMs, toMs))) / 1000;
      if (event === 'the leader freezes') hosts.thaw(leader);
      return {
        build: cluster.build,
        event,
        proxy: outcomeOf('proxy'),
        gateway: outcomeOf('gateway'),
        direct: outcomeOf('direct'),
        electionSeconds,
      };
    });
  } finally {
    await Promise.all([...started.map((each) => each.close()), stop(gateway.child)]);
  }
}
