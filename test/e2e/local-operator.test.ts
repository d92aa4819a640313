import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster, LocalClusterOptions } from '../../src/local/cluster/local-cluster.ts';
import { until } from '../local/container-world.ts';
import { startScheduler } from '../local/scheduler-client.ts';
import { isRealMesos, startMesos } from '../mesos-under-test.ts';

let directory = '';
let cluster: LocalCluster;
let scheduler: ReturnType<typeof startScheduler>;
/** Cleanup functions, most recently added first. */
let cleanups: (() => Promise<void>)[] = [];

const size = { cpus: 2, memMb: 1024, diskMb: 2048 };
async function start(options: Partial<LocalClusterOptions> = {}): Promise<void> {
  cluster = await startMesos({
    directory,
    agents: [{ hostname: 'a.example', ...size }],
    agentPingTimeoutMs: 5000,
    allocationIntervalMs: 50,
    ...options,
  });
  cleanups.unshift(cluster.close);
}
async function launchTask(command: string): Promise<void> {
  scheduler = startScheduler(cluster.masterUrl);
  cleanups.unshift(scheduler.close);
  await scheduler.launch('t1', 'a.example', command);
  await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' });
}
const isOffered = () => [...scheduler.offers.values()].some(({ hostname }) => hostname === 'a.example');
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-operator-'));
});
afterEach(async () => {
  for (const cleanup of cleanups) await cleanup();
  cleanups = [];
  rmSync(directory, { recursive: true, force: true });
});

test('a drained agent kills its task, and is offered again once it is reactivated', async () => {
  await start();
  await launchTask('exec sleep 600');
  await cluster.drainAgent(0, { maxGraceMs: 2000 });
  await scheduler.awaitUpdate('t1', { state: 'TASK_KILLED', reason: 'REASON_AGENT_DRAINING' });
  expect(isOffered()).toBe(false);
  const id = cluster.agentId(0);
  await cluster.restartAgent(0);
  expect(cluster.agentId(0)).toBe(id);
  await until('the drain to finish', () => cluster.reactivateAgent(0).then(() => true));
  await until('an offer', isOffered);
});

test('offers include the maintenance window scheduled for the agent', async () => {
  await start();
  scheduler = startScheduler(cluster.masterUrl);
  cleanups.unshift(scheduler.close);
  await cluster.scheduleMaintenance([0], { startInMs: 0, durationMs: 3_600_000 });
  await until('offers with unavailability', () =>
    [...scheduler.offers.values()].some(({ unavailability }) => unavailability !== undefined),
  );
});

test('a rebooted host keeps its agent ID, and its task is reported as failed', async () => {
  await start();
  await launchTask('exec sleep 600');
  const before = cluster.agentId(0);
  await cluster.killHost(0);
  await cluster.restartAgent(0);
  expect(cluster.agentId(0)).toBe(before);
  await scheduler.awaitUpdate('t1', { state: 'TASK_FAILED', reason: 'REASON_EXECUTOR_TERMINATED' });
});

const ACLS = { register_frameworks: [{ principals: { type: 'ANY' }, roles: { values: ['etcd'] } }] };
const CREDENTIALS = { operator: 'o', 'etcd-principal': 's' };

/** Sends a SUBSCRIBE call with the given `Authorization` header and returns the HTTP status. */
async function subscriptionStatus(authorization: string | null): Promise<number> {
  const info = { user: 'root', name: 'x', roles: ['etcd'], principal: 'etcd-principal' };
  const capabilities = ['MULTI_ROLE', 'RESERVATION_REFINEMENT', 'PARTITION_AWARE', 'TASK_KILLING_STATE'].map(
    (type) => ({ type }),
  );
  const response = await fetch(`${cluster.masterUrl}/api/v1/scheduler`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      accept: 'application/json',
      ...(authorization === null ? {} : { authorization }),
    },
    body: JSON.stringify({ type: 'SUBSCRIBE', subscribe: { framework_info: { ...info, capabilities } } }),
  });
  await response.body?.cancel();
  return response.status;
}

test('a master that requires credentials authenticates both schedulers and operators', async () => {
  await start({ access: { credentials: CREDENTIALS, acls: ACLS } });
  const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`;
  expect(await subscriptionStatus(null)).toBe(401);
  expect(await subscriptionStatus(basic('etcd-principal:wrong'))).toBe(401);
  expect(await subscriptionStatus(basic('operator:o'))).toBe(400);
  expect(await subscriptionStatus(basic('etcd-principal:s'))).toBe(200);
  await cluster.drainAgent(0);
});

// Token authentication is a DC/OS extension that Apache Mesos does not support.
if (!isRealMesos) {
  test('a master accepts a token only while it is in the tokens file', async () => {
    const tokensFile = join(directory, 'tokens');
    writeFileSync(tokensFile, 'good-token etcd-principal\n');
    await start({ access: { credentials: CREDENTIALS, tokensFile, acls: ACLS } });
    expect(await subscriptionStatus('token=good-token')).toBe(200);
    writeFileSync(tokensFile, '');
    expect(await subscriptionStatus('token=good-token')).toBe(401);
  });
}
