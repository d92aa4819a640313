import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { identify } from '../../src/local/containers/process-table.ts';
import { until } from '../local/container-world.ts';
import { startScheduler } from '../local/scheduler-client.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacksZooKeeper } from '../needs.ts';
import { startZooKeeper, type ZooKeeperServer } from '../zookeeper-server.ts';

const size = { cpus: 2, memMb: 1024, diskMb: 2048 };
const SESSION_MS = 5_000;

describe.skipIf(lacksZooKeeper())('two local masters and a ZooKeeper', () => {
  let directory = '';
  let zooKeeper: ZooKeeperServer;
  let cluster: LocalCluster;
  /** Cleanup functions, most recently added first. */
  let cleanups: (() => Promise<void>)[] = [];

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-masters-'));
    zooKeeper = await startZooKeeper({ tickMs: 200 });
    cleanups.unshift(zooKeeper.dispose);
    cluster = await startMesos({
      directory,
      agents: [
        { hostname: 'a.example', ...size },
        { hostname: 'b.example', ...size },
      ],
      masters: 2,
      zookeeper: `zk://${zooKeeper.address}/mesos`,
      zookeeperSessionMs: SESSION_MS,
      allocationIntervalMs: 50,
    });
    cleanups.unshift(cluster.close);
  });
  afterEach(async () => {
    for (const cleanup of cleanups) await cleanup();
    cleanups = [];
    rmSync(directory, { recursive: true, force: true });
  });

  function startSubscribedScheduler(frameworkId: string | null = null) {
    const scheduler = startScheduler(cluster.masterUrls.join(','), frameworkId);
    cleanups.unshift(scheduler.close);
    return scheduler;
  }
  const leader = async () => await cluster.awaitLeadingMaster();
  const tasksAlive = () => cluster.tasks(0).map(({ taskPid }) => identify(taskPid ?? 0) !== null);
  const agentIds = () => cluster.agents.map((_, index) => cluster.agentId(index));

  test('when the leading master is killed, the standby takes over and keeps the agents and the task', async () => {
    const scheduler = startSubscribedScheduler();
    await scheduler.launch('t1', 'a.example', 'exec sleep 600');
    await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' });
    const before = agentIds();
    const first = await leader();
    await cluster.markGone(1);
    await cluster.terminateMaster(first, 'SIGKILL');
    expect(await leader()).toBe(1 - first);
    await until('the second subscription', () => scheduler.subscriptions() === 2);
    await until('the agent to re-register', () =>
      [...scheduler.offers.values()].some(({ hostname }) => hostname === 'a.example'),
    );
    await scheduler.call({ type: 'RECONCILE', reconcile: { tasks: [] } });
    await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', reason: 'REASON_RECONCILIATION' });
    expect(agentIds()).toEqual(before);
    expect(tasksAlive()).toEqual([true]);
    // The new leader also knows that the second agent was marked gone.
    const taskOnGoneAgent = { task_id: { value: 'on-gone-agent' }, agent_id: { value: before[1] ?? '' } };
    await scheduler.call({ type: 'RECONCILE', reconcile: { tasks: [taskOnGoneAgent] } });
    await scheduler.awaitUpdate('on-gone-agent', { state: 'TASK_GONE_BY_OPERATOR' });
    await cluster.restartMaster(first);
    expect(await leader()).toBe(1 - first);
  });

  test('tasks keep running without a leader while ZooKeeper is down, and a leader is elected afterwards', async () => {
    const scheduler = startSubscribedScheduler();
    await scheduler.launch('t1', 'a.example', 'exec sleep 600');
    await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' });
    const before = agentIds();
    await zooKeeper.stop();
    await until('no master leads', async () => (await cluster.leadingMaster()) === null);
    expect(tasksAlive()).toEqual([true]);
    await zooKeeper.wipe();
    await zooKeeper.start();
    await leader();
    await until('the second subscription', () => scheduler.subscriptions() >= 2);
    await until('an offer from the idle agent', () =>
      [...scheduler.offers.values()].some(({ hostname }) => hostname === 'b.example'),
    );
    expect(agentIds()).toEqual(before);
  });

  test('a master that lost the leadership while paused does not lead again when it is resumed', async () => {
    const first = await leader();
    cluster.stopMaster(first);
    await until('the other master leads', async () => (await cluster.leadingMaster()) === 1 - first);
    cluster.resumeMaster(first);
    const scheduler = startSubscribedScheduler();
    await until('the scheduler is subscribed', () => scheduler.subscriptions() === 1);
    // Apache Mesos still acts as the leader until it learns that its ZooKeeper session has expired.
    await until('the resumed master steps down', async () => (await cluster.leadingMaster()) === 1 - first);
  });
});
