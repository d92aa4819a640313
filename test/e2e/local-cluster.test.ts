import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import {
  identify,
  isAlive,
  type ProcessIdentity,
  readProcessTable,
} from '../../src/local/containers/process-table.ts';
import { clock, until } from '../local/container-world.ts';
import { startScheduler } from '../local/scheduler-client.ts';
import { startMesos } from '../mesos-under-test.ts';

let directory = '';
let cluster: LocalCluster;
let scheduler: ReturnType<typeof startScheduler>;
/** Cleanup functions, most recently added first. */
let cleanups: (() => Promise<void>)[] = [];

const size = { cpus: 2, memMb: 1024, diskMb: 2048 };
/**
 * @param silenceMs how long an agent may be unresponsive before it is marked unreachable. Use a short time to test
 * unreachable agents, and a long time if the agent must restart without becoming unreachable.
 */
async function start(silenceMs = 15_000, frameworkId: string | null = null): Promise<void> {
  cluster = await startMesos({
    directory,
    agents: [
      { hostname: 'a.example', ...size, zone: 'z1', attributes: { rack: 'r1' } },
      { hostname: 'b.example', ...size },
    ],
    agentPingTimeoutMs: silenceMs / 3,
    agentPingTimeoutsMax: 3,
    allocationIntervalMs: 50,
  });
  cleanups.unshift(cluster.close);
  scheduler = startScheduler(cluster.masterUrl, frameworkId);
  cleanups.unshift(scheduler.close);
}
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-cluster-'));
});
afterEach(async () => {
  for (const cleanup of cleanups) await cleanup();
  cleanups = [];
  rmSync(directory, { recursive: true, force: true });
});

const SLEEP = 'echo $$ > pid; exec sleep 600';
async function taskOf(index: number, taskId: string) {
  const task = await until(`${taskId} on disk`, () =>
    cluster.tasks(index).find((entry) => entry.taskId === taskId && entry.taskPid !== null),
  );
  const identity = identify(task.taskPid ?? 0);
  if (identity === null) throw new Error(`task ${taskId} has no process`);
  return { ...task, identity };
}
const awaitExit = (identity: ProcessIdentity) =>
  until(`process ${identity.pid} to exit`, () => !isAlive(identity));

test('offers show the agents as configured', async () => {
  await start();
  const offer = await until('the offer', () =>
    [...scheduler.offers.values()].find(({ hostname }) => hostname === 'a.example'),
  );
  const [begin, end] = cluster.agents[0]?.ports ?? [0, 0];
  expect(offer.resources.find(({ name }) => name === 'ports')?.ranges).toEqual({ range: [{ begin, end }] });
  expect(offer.resources.find(({ name }) => name === 'mem')?.scalar).toEqual({ value: 1024 });
  expect(offer.attributes).toEqual([{ name: 'rack', type: 'TEXT', text: { value: 'r1' } }]);
  expect(offer.domain?.fault_domain?.zone).toEqual({ name: 'z1' });
  expect(offer.agent_id.value).toBe(cluster.agentId(0));
});

test('a task is launched and killed, and each of its states is reported', async () => {
  await start();
  await scheduler.launch('t1', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' });
  const { identity, sandbox } = await taskOf(0, 't1');
  // Apache Mesos reports TASK_RUNNING before its launcher has started the command.
  await until('the command to run', () => existsSync(join(sandbox, 'pid')));
  await scheduler.call({ type: 'KILL', kill: { task_id: { value: 't1' } } });
  await scheduler.awaitUpdate('t1', {
    state: 'TASK_KILLED',
    message: 'Command terminated with signal Terminated',
  });
  expect(scheduler.statesOf('t1')).toEqual(['TASK_STARTING', 'TASK_RUNNING', 'TASK_KILLING', 'TASK_KILLED']);
  expect(isAlive(identity)).toBe(false);
  await scheduler.launch('t2', 'b.example', 'exit 9');
  await scheduler.awaitUpdate('t2', { state: 'TASK_FAILED', message: 'Command exited with status 9' });
});

test('a task’s LIBPROCESS_IP reaches its executor, which crashes if the address is not its host’s', async () => {
  await start();

  // RFC 5737 reserves this address for documents.
  await scheduler.launch('foreign', 'a.example', 'true', [{ name: 'LIBPROCESS_IP', value: '203.0.113.77' }]);
  await scheduler.launch('own', 'b.example', 'true', [{ name: 'LIBPROCESS_IP', value: '127.0.0.1' }]);

  await scheduler.awaitUpdate('foreign', { source: 'SOURCE_AGENT', reason: 'REASON_EXECUTOR_TERMINATED' });
  expect(scheduler.statesOf('foreign')).toEqual(['TASK_FAILED']);
  await scheduler.awaitUpdate('own', { state: 'TASK_FINISHED' });
});

test('an agent keeps no record of a task whose framework asks for no checkpoints', async () => {
  await start();
  await scheduler.close();
  const careless = startScheduler(cluster.masterUrl, null, { checkpoint: false, name: 'careless' });
  cleanups.unshift(careless.close);

  await careless.launch('t1', 'a.example', SLEEP);
  await careless.awaitUpdate('t1', { state: 'TASK_RUNNING' });

  expect(cluster.tasks(0)).toEqual([]);
});

test('an agent that stops responding becomes unreachable, and reconnects with its task still running', async () => {
  await start(300);
  await scheduler.launch('t1', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity } = await taskOf(0, 't1');
  cluster.stopAgent(0);
  await scheduler.awaitUpdate('t1', { state: 'TASK_UNREACHABLE', source: 'SOURCE_MASTER' });
  expect(isAlive(identity)).toBe(true);
  const sinceMs = clock.monotonicMs();
  cluster.resumeAgent(0);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', reason: 'REASON_AGENT_REREGISTERED' }, sinceMs);
  expect(isAlive(identity)).toBe(true);
});

test.for(['SIGTERM', 'SIGKILL'] as const)(
  'an agent that is stopped with %s and restarted still manages its tasks',
  async (signal) => {
    await start();
    await scheduler.launch('t1', 'a.example', SLEEP);
    await scheduler.launch('t2', 'a.example', 'while [ ! -e go ]; do sleep 0.02; done; exit 4');
    await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
    await scheduler.awaitUpdate('t2', { state: 'TASK_RUNNING' });
    const { identity } = await taskOf(0, 't1');
    const { sandbox } = await taskOf(0, 't2');
    const before = cluster.agentId(0);
    await cluster.terminateAgent(0, signal);
    spawn('touch', [join(sandbox, 'go')]);
    await cluster.restartAgent(0);
    expect(cluster.agentId(0)).toBe(before);
    await scheduler.awaitUpdate('t2', { state: 'TASK_FAILED', message: 'Command exited with status 4' });
    expect(isAlive(identity)).toBe(true);
    await scheduler.call({ type: 'KILL', kill: { task_id: { value: 't1' } } });
    await scheduler.awaitUpdate('t1', { state: 'TASK_KILLED' });
    expect(scheduler.statesOf('t2')).toEqual(['TASK_STARTING', 'TASK_RUNNING', 'TASK_FAILED']);
  },
);

test('a killed host leaves no process, and registers as a new agent after being wiped and marked gone', async () => {
  await start(300);
  // One child runs in its own session with an empty environment, the other ignores SIGTERM.
  const commandWithChildren = 'env -i setsid sleep 601 & (trap "" TERM; echo x > up; sleep 600) & wait';
  await scheduler.launch('t1', 'a.example', commandWithChildren);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity, sandbox, executorPid } = await taskOf(0, 't1');
  await until('the children of the task', () => existsSync(join(sandbox, 'up')));
  const executor = identify(executorPid ?? 0);
  const child = await until('the child', () =>
    // The task may have its own PID namespace, so look up the child in the host's process table.
    [...readProcessTable().values()]
      .filter(({ pid, parentPid }) => parentPid === identity.pid && commandOf(pid).includes('601'))
      .map(({ pid }) => identify(pid))
      .find((found) => found !== null),
  );
  const before = cluster.agentId(0);
  await cluster.killHost(0);
  for (const process of [identity, executor, child]) expect(process !== null && isAlive(process)).toBe(false);
  await scheduler.awaitUpdate('t1', { state: 'TASK_UNREACHABLE' });
  cluster.wipe(0);
  await cluster.markGone(0);
  await scheduler.awaitUpdate('t1', { state: 'TASK_GONE_BY_OPERATOR' });
  await cluster.rebuildAgent(0);
  expect(cluster.agentId(0)).not.toBe(before);
  await scheduler.launch('t2', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t2', { state: 'TASK_RUNNING' });
});

test('an agent that is rebuilt at the same address loses its tasks', async () => {
  await start();
  await scheduler.launch('t1', 'b.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity } = await taskOf(1, 't1');
  const before = cluster.agentId(1);
  await cluster.rebuildAgent(1);
  await scheduler.awaitUpdate('t1', { state: 'TASK_LOST', reason: 'REASON_AGENT_REMOVED' });
  expect(isAlive(identity)).toBe(false);
  expect(scheduler.failures).toContain(before);
});

test('an agent that is marked gone exits, and its tasks terminate', async () => {
  await start();
  await scheduler.launch('t1', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity } = await taskOf(0, 't1');
  await cluster.markGone(0);
  await scheduler.awaitUpdate('t1', { state: 'TASK_GONE_BY_OPERATOR' });
  await awaitExit(identity);
});

test('an agent that is shut down kills its tasks and unregisters', async () => {
  await start();
  await scheduler.launch('t1', 'a.example', 'trap "" TERM; while :; do sleep 0.05; done');
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity } = await taskOf(0, 't1');
  await cluster.shutDownAgent(0);
  await scheduler.awaitUpdate('t1', { state: 'TASK_LOST', reason: 'REASON_AGENT_REMOVED' });
  await awaitExit(identity);
});

test('a restarted master recovers its agents, framework and task', async () => {
  await start();
  await scheduler.launch('t1', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const { identity } = await taskOf(0, 't1');
  const framework = scheduler.frameworkId();
  await cluster.restartMaster();
  await until('a second subscription', () => scheduler.subscriptions() === 2);
  await until(
    'offers from both agents',
    () => new Set([...scheduler.offers.values()].map((o) => o.hostname)).size === 2,
  );
  expect(scheduler.frameworkId()).toBe(framework);
  const sinceMs = clock.monotonicMs();
  await scheduler.call({ type: 'RECONCILE', reconcile: { tasks: [] } });
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', reason: 'REASON_RECONCILIATION' }, sinceMs);
  expect(isAlive(identity)).toBe(true);
});

test('a cluster that is restarted in the same directory keeps its ports and agents', async () => {
  await start();
  const agents = cluster.agents;
  const ids = [cluster.agentId(0), cluster.agentId(1)];
  await scheduler.launch('t1', 'a.example', SLEEP);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
  const framework = scheduler.frameworkId();
  for (const cleanup of cleanups.splice(0)) await cleanup();
  await start(undefined, framework);
  expect(cluster.agents).toEqual(agents);
  expect([cluster.agentId(0), cluster.agentId(1)]).toEqual(ids);
  await scheduler.awaitUpdate('t1', { state: 'TASK_FAILED' });
});

test('startup fails if the master port is in use, reports the port, and leaves no process running', async () => {
  await start();
  const port = Number(new URL(cluster.masterUrl).port);
  const other = join(directory, 'other');
  const attempt = startMesos({
    directory: other,
    masterPort: port,
    agents: [{ hostname: 'a.example', ...size }],
  });
  await expect(attempt).rejects.toMatchObject({
    code: 'port-in-use',
    message: `port ${port} of 127.0.0.1 is in use`,
  });
  const left = [...readProcessTable().keys()].filter((pid) => commandOf(pid).includes(other));
  expect(left).toEqual([]);
});

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}
