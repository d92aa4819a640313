import { spawn } from 'node:child_process';
import { freePorts } from '../test/wait.ts';
import { createScheduledCluster, type ScheduledCluster } from './by-scheduler.ts';
import { COMPARISONS, runScenarios, setups } from './deploy-repair.ts';
import { type Benchmark, type Comparison, summarise } from './harness.ts';
import { PUT, PUT_LARGE, RANGE } from './proxy.ts';
import { measure } from './proxy-load.ts';
import { PROGRAM, stop } from './scheduler-process.ts';
import { type Scenario, untilHealthy } from './timed-cluster.ts';

/* Compares a cluster that requires TLS with an open one: deployment, repairs, and requests through the proxy. */

const AIM = 1.2;
const RUN_MS = 2_000;
const SCENARIOS = Object.keys(COMPARISONS) as Scenario[];
const REQUESTS = [
  { name: 'put through the proxy', call: PUT, connections: 1 },
  { name: 'put through the proxy, on 16 connections', call: PUT, connections: 16 },
  { name: '1 MiB range through the proxy', call: RANGE, connections: 1 },
] as const;

type Recorder = (comparison: Pick<Comparison, 'name' | 'unit'>, value: number) => void;

export const tls: Benchmark = async (repeats, note) => {
  const rows = new Map<string, { unit: Comparison['unit']; open: number[]; closed: number[] }>();
  for (const setup of setups(note)) {
    for (let repeat = 1; repeat <= repeats; repeat += 1) {
      for (const way of ['open', 'closed'] as const) {
        note(`repeat ${repeat} of ${repeats}: ${setup.name}, ${way}`);
        const record: Recorder = ({ name, unit }, value) => {
          const title = `with TLS against without, ${setup.name}: ${name}`;
          const row = rows.get(title) ?? { unit, open: [], closed: [] };
          rows.set(title, row);
          row[way].push(value);
        };
        const cluster = await createScheduledCluster({ ...setup, hasTls: way === 'closed' });
        await runScenarios(cluster, SCENARIOS, async (scenario, seconds) => {
          record(COMPARISONS[scenario], seconds);
          // The load comes last, so that the repairs have no data to copy.
          if (scenario === SCENARIOS.at(-1)) await measureProxy(cluster, record);
        });
      }
    }
  }
  return [...rows].map(([name, { unit, open, closed }]) => summarise({ name, unit, aim: AIM }, closed, open));
};

async function measureProxy(
  { api, directory, tokenFile }: ScheduledCluster,
  record: Recorder,
): Promise<void> {
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const args = [`--scheduler=${api}`, `--data-dir=${directory}`, `--listen-client-urls=${url}`];
  if (tokenFile !== null) args.push(`--proxy-token-file=${tokenFile}`);
  const child = spawn(process.execPath, [PROGRAM, 'proxy', '--listen-metrics-urls=127.0.0.1:0', ...args], {
    stdio: 'ignore',
  });
  try {
    await untilHealthy(url);
    await measure(url, 1, PUT_LARGE, 1);
    // Let the just-in-time compiler finish.
    await measure(url, 16, PUT, RUN_MS);
    for (const { name, call, connections } of REQUESTS) {
      const { perSecond } = await measure(url, connections, call, RUN_MS);
      record({ name: `time per ${name}`, unit: 'ms' }, 1000 / perSecond);
    }
  } finally {
    await stop(child);
  }
}
