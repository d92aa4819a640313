import { type ChildProcess, spawn } from 'node:child_process';
import { startLocalTrial } from '../src/runtime/trial/local-up.ts';
import { startMesos } from '../test/mesos-under-test.ts';
import { withOpenChoices } from '../test/open-choices.ts';
import { putMethod, rangeMethod } from '../test/real-etcd/kv-client.ts';
import { clock, freePorts } from '../test/wait.ts';
import type { Forwarder } from './gateway.ts';
import { type Benchmark, type BenchResult, median, type Note, summarise } from './harness.ts';
import { usageOf } from './process-usage.ts';
import { type Call, callOf, type Measured, measure, measureInTurn, openConnections } from './proxy-load.ts';
import { PROGRAM, stop } from './scheduler-process.ts';
import { untilHealthy } from './timed-cluster.ts';

/* Compares the proxy with `etcd gateway` and with a direct connection. All three lead to the same single member. */

const CONNECTIONS = [1, 16, 128];
const PUTS_IN_TURN = 1_500;
const RUN_MS = 2_000;
const START_MS_MAX = 60_000;
const IDLE_CONNECTIONS = 2_000;
export const PUT = callOf(putMethod, { key: 'small', value: 'x'.repeat(100) });
export const PUT_LARGE = callOf(putMethod, { key: 'large', value: 'x'.repeat(1024 * 1024) });
export const RANGE = callOf(rangeMethod, { from: 'large', to: '', countMax: 1 });
const READ = callOf(rangeMethod, { from: 'small', to: '', countMax: 1 });

type Starters = Readonly<Record<'proxy' | 'gateway', () => Promise<Forwarder>>>;

export const proxy: Benchmark = async (repeats, note) => {
  const signal = AbortSignal.timeout(START_MS_MAX);
  const options = {
    directory: null,
    keep: false,
    size: 1,
    agents: 1,
    port: 0,
    isBare: true,
    schedulerArgs: withOpenChoices(['--mem=900', '--disk=4000', '--quota-backend-bytes=512MiB']),
  };
  const trial = await startLocalTrial(options, signal, startMesos);
  const children: ChildProcess[] = [];
  const start = async (
    program: string,
    argsFor: (address: string) => readonly string[],
  ): Promise<Forwarder> => {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const child = spawn(program, argsFor(address), { stdio: 'ignore' });
    children.push(child);
    await untilHealthy(`http://${address}`);
    return { url: `http://${address}`, child };
  };
  try {
    await trial.follow(({ endpoints }) => endpoints.client.length > 0, signal);
    const [direct = ''] = (await trial.api.view()).endpoints.client;
    const proxyArgs = [
      PROGRAM,
      'proxy',
      `--scheduler=${trial.apiUrl}`,
      `--data-dir=${trial.directory}`,
      '--listen-metrics-urls=127.0.0.1:0',
    ];
    const starters: Starters = {
      proxy: () => start(process.execPath, (address) => [...proxyArgs, `--listen-client-urls=${address}`]),
      gateway: () =>
        start('etcd', (address) => ['gateway', 'start', `--endpoints=${direct}`, `--listen-addr=${address}`]),
    };
    for (const session of await openConnections(direct, 1, PUT_LARGE)) session.destroy();
    const urls = { direct, gateway: (await starters.gateway()).url, proxy: (await starters.proxy()).url };
    return [
      ...(await compareLatency(urls, repeats, note)),
      ...(await compareSpeed(urls, repeats, note)),
      await compareMemory(starters, repeats, note),
    ];
  } finally {
    for (const child of children) await stop(child);
    await trial.close();
  }
};

type Urls = Readonly<Record<'direct' | 'gateway' | 'proxy', string>>;

const P99_AIM = { unit: 'ms', aim: 0.5, judged: 'excess' } as const;

/** Measures the delay that forwarding adds while no request has to queue for a processor. */
async function compareLatency(urls: Urls, repeats: number, note: Note): Promise<readonly BenchResult[]> {
  // Let the just-in-time compiler finish.
  await measure(urls.proxy, 16, PUT, RUN_MS);
  const results: BenchResult[] = [];
  for (const count of CONNECTIONS) {
    const runs: (readonly number[])[] = [];
    while (runs.length < repeats)
      runs.push(await measureInTurn([urls.direct, urls.gateway, urls.proxy], count, PUT, PUTS_IN_TURN));
    const [direct = [], gateway = [], ours = []] = [0, 1, 2].map((way) =>
      runs.map((run) => run[way] ?? Number.NaN),
    );
    note(`single puts on ${count}: p99 of etcd gateway ${median(gateway).toFixed(2)} ms`);
    results.push(
      summarise({ name: `p99 of single puts on ${count}, against no proxy`, ...P99_AIM }, ours, direct),
    );
  }
  return results;
}

async function compareSpeed(urls: Urls, repeats: number, note: Note): Promise<readonly BenchResult[]> {
  const alternate = async (name: string, call: Call, connections: number) => {
    const runs: Record<keyof Urls, Measured[]> = { direct: [], gateway: [], proxy: [] };
    for (let repeat = 0; repeat < repeats; repeat += 1)
      for (const way of ['direct', 'gateway', 'proxy'] as const)
        runs[way].push(await measure(urls[way], connections, call, RUN_MS));
    const cells = Object.entries(runs).map(
      ([way, all]) =>
        `${way} ${Math.round(median(all.map(({ perSecond }) => perSecond)))}/s, p99 ${median(all.map(({ p99Ms }) => p99Ms)).toFixed(2)} ms`,
    );
    note(`${name} on ${connections}: ${cells.join('; ')}`);
    return runs;
  };
  const results: BenchResult[] = [];
  for (const count of CONNECTIONS) {
    const runs = await alternate('puts', PUT, count);
    const p99 = (all: readonly Measured[]) => all.map(({ p99Ms }) => p99Ms);
    const name = `p99 of puts at full load on ${count}, against no proxy`;
    results.push(summarise({ name, ...P99_AIM }, p99(runs.proxy), p99(runs.direct)));
  }
  for (const count of CONNECTIONS) {
    const runs = await alternate('1 MiB ranges', RANGE, count);
    const each = (all: readonly Measured[]) => all.map(({ perSecond }) => 1000 / perSecond);
    // A throughput of 80% means 1.25 times the time.
    const name = `time per 1 MiB range on ${count}, against etcd gateway`;
    results.push(summarise({ name, unit: 'ms', aim: 1.25 }, each(runs.proxy), each(runs.gateway)));
  }
  return results;
}

/** Measures how much the resident memory of a new process grows while it holds many connections. */
async function compareMemory(starters: Starters, repeats: number, note: Note): Promise<BenchResult> {
  const runs: Record<keyof Starters, number[]> = { proxy: [], gateway: [] };
  for (let repeat = 0; repeat < repeats; repeat += 1) {
    for (const way of ['gateway', 'proxy'] as const) {
      const { url, child } = await starters[way]();
      await clock.sleep(RUN_MS);
      const before = await usageOf(child.pid ?? 0);
      const sessions = await openConnections(url, IDLE_CONNECTIONS, READ);
      const after = await usageOf(child.pid ?? 0);
      for (const session of sessions) session.destroy();
      await stop(child);
      note(
        `${way}: ${before.residentMb.toFixed(0)} MB idle, ${after.residentMb.toFixed(0)} MB with ${IDLE_CONNECTIONS} connections`,
      );
      runs[way].push(((after.residentMb - before.residentMb) * 1024) / IDLE_CONNECTIONS);
    }
  }
  return summarise(
    { name: 'memory per connection, against etcd gateway', unit: 'KB', aim: 1 },
    runs.proxy,
    runs.gateway,
  );
}
