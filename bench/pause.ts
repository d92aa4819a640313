import { spawn } from 'node:child_process';
import { clientUrlOf } from '../src/protocol/launch.ts';
import { runCli } from '../test/cli/run-cli.ts';
import { startTrial } from '../test/production/trial.ts';
import { buildGoClients, type GoClients, startGoClients } from '../test/proxy/cluster/go-clients.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { clock, freePorts, until } from '../test/wait.ts';
import { type Benchmark, median, summarise } from './harness.ts';
import { PROGRAM, stop } from './scheduler-process.ts';
import { untilHealthy } from './timed-cluster.ts';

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
  readonly electionSeconds: number;
};

/** The proxy and the gateway put one of them on each member. */
const WRITERS = 3;
/** Longer pauses are cut off. A leader stays frozen for this long at most. */
const WINDOW_MS = 11_000;
const STEP_MS_MAX = 120_000;

export const pause: Benchmark = async (repeats, note) => {
  const cluster = await startCluster(await buildGoClients());
  const outcomes = new Map(EVENTS.map((event): [Event, Outcome[]] => [event, []]));
  try {
    for (let repeat = 0; repeat < repeats; repeat += 1)
      for (const [event, all] of outcomes) all.push(await measure(cluster, event));
  } finally {
    await cluster.trial.end(false);
  }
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
};

function cellOf(all: readonly Outcome[], way: Way): string {
  const own = all.map((outcome) => outcome[way]);
  const over = own.filter(({ isCutOff }) => isCutOff).length >= own.length / 2 ? 'over ' : '';
  const failed = own.reduce((sum, one) => sum + one.failed, 0);
  return `${over}${median(own.map(({ seconds }) => seconds)).toFixed(2)} s, ${failed} failed`;
}

async function startCluster(clients: string) {
  const trial = await startTrial('pause', 3, { isOpen: true });
  return { trial, scheduler: trial.start(), hosts: hostsOf(trial), clients };
}
type Cluster = Awaited<ReturnType<typeof startCluster>>;

async function measure({ trial, scheduler, hosts, clients }: Cluster, event: Event): Promise<Outcome> {
  const { seats } = (await trial.settled('three members')).record;
  const leader = await until('a healthy cluster', STEP_MS_MAX, async () => {
    const { health, members } = await scheduler.view();
    return (
      health.state === 'healthy' &&
      seats.find(({ id }) => members.some((one) => one.leader && one.seat === id))
    );
  });
  const [urls, api] = [seats.map(clientUrlOf), `--scheduler=${scheduler.apiUrl()}`];
  const [proxy = '', gateway = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const proxyArgs = [api, `--data-dir=${trial.directory}`, '--listen-metrics-urls=127.0.0.1:0'];
  const children = [
    spawn(process.execPath, [PROGRAM, 'proxy', ...proxyArgs, `--listen-client-urls=${proxy}`], {
      stdio: 'ignore',
    }),
    spawn('etcd', ['gateway', 'start', `--endpoints=${urls.join()}`, `--listen-addr=${gateway}`], {
      stdio: 'ignore',
    }),
  ];
  const started: GoClients[] = [];
  const start = (writers: number, endpoints: string, timeout: string): GoClients => {
    const flags = [
      `-name=pause/${started.length}`,
      `-endpoints=${endpoints}`,
      `-timeout=${timeout}`,
      '-rest=1ms',
    ];
    started.push(startGoClients(clients, writers, flags));
    return started.at(-1) as GoClients;
  };
  try {
    for (const address of [proxy, gateway]) await untilHealthy(`http://${address}`);
    const ways = {
      proxy: start(WRITERS, proxy, '10s'),
      gateway: start(WRITERS, gateway, '10s'),
      direct: start(WRITERS, urls.join(), '10s'),
    };
    // A writer that gives up at once finds the new leader as soon as there is one.
    const probes = seats.filter((seat) => seat !== leader).map((seat) => start(1, clientUrlOf(seat), '30ms'));
    for (const each of started) await each.awaitWrites();
    const fromMs = Date.now();
    if (event === 'the leader is killed') hosts.signalEtcd('SIGKILL', leader);
    else if (event === 'the leader freezes') hosts.freeze(leader);
    else if ((await runCli(['leader', 'move', api])).code !== 0) throw new Error('leader move has failed');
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
    return {
      proxy: outcomeOf('proxy'),
      gateway: outcomeOf('gateway'),
      direct: outcomeOf('direct'),
      electionSeconds,
    };
  } finally {
    if (event === 'the leader freezes') hosts.thaw(leader);
    await Promise.all([...started.map((each) => each.close()), ...children.map((child) => stop(child))]);
  }
}
