import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { claimPortRange, type PortRange } from '../../src/local/cluster/port-range.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { createSystemRandom } from '../../src/runtime/machine/random.ts';
import { readRecord } from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { outputOf, PHASE_MS_MAX } from './trial.ts';

/** The port range is small so that a second cluster on the agent is likely to hit a former member's ports. */
const PORTS = 9;

let directory = '';
let mesos: LocalCluster;
let ranges: readonly PortRange[] = [];
const schedulers: SchedulerProcess[] = [];

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-address-'));
  ranges = [
    await claimPortRange(PORTS, createSystemRandom()),
    await claimPortRange(PORTS, createSystemRandom()),
  ];
  const agents = smallAgents(agentNames(2)).map((agent, at) => {
    const { begin = 0, end = 0 } = ranges[at] ?? {};
    return { ...agent, ports: [begin, end] as const };
  });
  mesos = await startMesos({ directory: join(directory, 'mesos'), agents });
});
afterEach(async ({ task }) => {
  for (const scheduler of schedulers.splice(0)) await scheduler.stop();
  await mesos?.close();
  for (const range of ranges) range.release();
  if (task.result?.state === 'fail') console.log(`the files of the failed test are in ${directory}`);
  else rmSync(directory, { recursive: true, force: true });
});

const recordOf = (name: string): ClusterRecord => readRecord(stateOf(join(directory, name)));

function start(name: string, ...options: readonly string[]): SchedulerProcess {
  const scheduler = startScheduler({
    masterUrl: mesos.masterUrl,
    directory: join(directory, name),
    args: [
      ...['--framework-name', name, '--cluster-size', '1', '--artifact', 'checkout'],
      ...['--cpus', '0.1', '--mem', '256', '--disk', '1024', ...options],
    ],
  });
  schedulers.push(scheduler);
  return scheduler;
}

/** Waits until the cluster's only member is healthy and the `previous` seat has been released. */
async function memberOf(name: string, scheduler: SchedulerProcess, previous?: Seat): Promise<Seat> {
  return await until(`the member of ${name}`, PHASE_MS_MAX, async () => {
    const { health } = await scheduler.view();
    const { seats, leaving } = recordOf(name);
    const [seat] = seats;
    const isAlone = seats.length === 1 && leaving.length === 0 && seat?.id !== previous?.id;
    return health.state === 'healthy' && isAlone && seat;
  });
}

test('the next cluster on a host does not reuse the ports of a member that moved away', async () => {
  const first = start('first');
  const before = await memberOf('first', first);
  outputOf(await first.cli('pod', 'replace', 'etcd-0', '--no-wait'));
  const moved = await memberOf('first', first, before);
  expect(moved.hostname).not.toBe(before.hostname);

  const next = await memberOf('second', start('second', '--placement', `hostname:IS:${before.hostname}`));
  expect(next.hostname).toBe(before.hostname);
  const formerPorts = Object.values(before.ports);
  expect(Object.values(next.ports).filter((port) => formerPorts.includes(port))).toEqual([]);
});
