import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { createSystemRandom } from '../../src/runtime/machine/random.ts';
import { createSockets } from '../../src/runtime/machine/sockets.ts';
import { createZooKeeper } from '../../src/zookeeper/client.ts';
import type { ZooKeeperSession } from '../../src/zookeeper/port.ts';
import { type SchedulerProcess, startScheduler } from '../e2e/scheduler-process.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacksZooKeeper, skipWithout } from '../needs.ts';
import { ADMIN_TOKEN, keysForZooKeeper, ZOOKEEPER_LOGIN } from '../readme-set-up.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';
import { startZooKeeper, type ZooKeeperServer } from '../zookeeper-server.ts';
import { expectNoLeftovers } from './leftovers.ts';

/*
 * Uninstalling must leave no task, process, reservation, volume, framework or state behind, regardless of how the
 * uninstall is triggered and even if an agent is lost.
 */

const HEALTHY_MS_MAX = 60_000;
const UNINSTALLED_MS_MAX = 60_000;
const SMALL = [
  '--artifact=checkout',
  '--cpus=0.2',
  '--mem=256',
  '--disk=1024',
  '--quota-backend-bytes=64MiB',
];
const FRAMEWORK = '/prod/k8s-a/etcd';

let directory = '';
let cluster: LocalCluster | null = null;
let schedulers: SchedulerProcess[] = [];
let zooKeeper: ZooKeeperServer | null = null;

beforeEach((context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-uninstall-'));
  schedulers = [];
});
afterEach(async () => {
  for (const scheduler of schedulers) await scheduler.stop();
  await cluster?.close();
  await zooKeeper?.dispose();
  cluster = null;
  zooKeeper = null;
  rmSync(directory, { recursive: true, force: true });
});

const AGENTS = [1, 2, 3, 4].map((index) => ({
  hostname: `agent-${index}.example`,
  cpus: 2,
  memMb: 2048,
  diskMb: 4096,
}));

async function startAgents(): Promise<LocalCluster> {
  cluster = await startMesos({ directory: join(directory, 'mesos'), agents: AGENTS });
  return cluster;
}

function start(
  mesos: LocalCluster,
  name: string,
  args: readonly string[] = [],
  environment: Readonly<Record<string, string>> = {},
): SchedulerProcess {
  const scheduler = startScheduler({
    masterUrl: mesos.masterUrl,
    directory: join(directory, name),
    args: [...SMALL, `--framework-name=${FRAMEWORK}`, ...args],
    environment,
  });
  schedulers.push(scheduler);
  return scheduler;
}
/** DC/OS starts the scheduler with this variable after the user has agreed to destroy the data. */
const SDK_UNINSTALL = { SDK_UNINSTALL: 'true' };

const awaitHealthyCluster = async (scheduler: SchedulerProcess): Promise<PublishedView> =>
  await until('three healthy members', HEALTHY_MS_MAX, async () => {
    const view = await scheduler.view();
    return view.health.state === 'healthy' && view.health.voters === 3 ? view : null;
  });

const awaitUninstalled = async (scheduler: SchedulerProcess): Promise<PublishedView> =>
  await until('the service is uninstalled', UNINSTALLED_MS_MAX, async () => {
    const view = await scheduler.view();
    return view.uninstall?.done === true ? view : null;
  });

/** Whether the master lists the framework. */
async function isRegistered(mesos: LocalCluster): Promise<boolean> {
  const response = await fetch(`${mesos.masterUrl}/state`);
  const { frameworks } = (await response.json()) as { frameworks: readonly { name: string }[] };
  return frameworks.some(({ name }) => name === FRAMEWORK);
}

const deployPlanStatus = async (scheduler: SchedulerProcess): Promise<number> =>
  (await fetch(`${scheduler.apiUrl()}/v1/plans/deploy`)).status;

test('SDK_UNINSTALL, which DC/OS sets, uninstalls the service, even if an agent was marked gone', async () => {
  const mesos = await startAgents();
  const first = start(mesos, 'files');
  const view = await awaitHealthyCluster(first);
  expect(await deployPlanStatus(first)).toBe(200);
  await first.stop();
  const lost = mesos.agents.findIndex(({ hostname }) =>
    view.members.some((member) => member.hostname === hostname),
  );
  await mesos.killHost(lost);
  await mesos.markGone(lost);

  const unconfirmed = start(mesos, 'files', ['--uninstall=true']);
  await until('the status reports that a confirmation is missing', HEALTHY_MS_MAX, async () =>
    (await unconfirmed.view()).blocked.some(({ code }) => code === 'uninstall-waits'),
  );
  expect(await deployPlanStatus(unconfirmed)).toBe(202);
  const { cluster: before } = await unconfirmed.view();
  const resumed = await fetch(`${unconfirmed.apiUrl()}/v1/plans/deploy/continue`, {
    method: 'POST',
    headers: { authorization: `Bearer ${ADMIN_TOKEN}` },
  });
  expect(resumed.status).toBe(409);
  await unconfirmed.stop();

  const second = start(mesos, 'files', [], SDK_UNINSTALL);
  const end = await awaitUninstalled(second);
  expect(await deployPlanStatus(second)).toBe(200);
  expect(end.uninstall?.skipped.join()).toMatch(/the agent and its volumes are gone/);

  expect((await second.cli('status')).stdout).toContain(`${FRAMEWORK} is uninstalled\n`);
  expect((await second.cli('uninstall', '--cancel')).stderr).toContain('it is too late to cancel');
  await expectNoLeftovers(mesos, { ...view, cluster: before }, [lost]);
  expect(await isRegistered(mesos)).toBe(false);
  expect(
    readdirSync(join(directory, 'files', 'state')).filter((name) => /^(record|.*\.jsonl)$/.test(name)),
  ).toEqual([]);

  // DC/OS may restart the scheduler before removing the app. The restarted scheduler must not register with Mesos.
  expect(await second.stop()).toBe(0);
  const third = start(mesos, 'files', [], SDK_UNINSTALL);
  await awaitUninstalled(third);
  expect(await deployPlanStatus(third)).toBe(200);
  expect((await fetch(`${third.apiUrl()}/v1/health`)).status).toBe(200);
  expect(await isRegistered(mesos)).toBe(false);
  await third.stop();

  // Installing the service again creates a new cluster.
  const fourth = start(mesos, 'files');
  expect((await awaitHealthyCluster(fourth)).cluster).not.toBe(before);
});

test('the command uninstalls the service through a standby, even if an agent never returns', async (context) => {
  if (lacksZooKeeper()) context.skip('ZooKeeper is missing');
  const zk = await startZooKeeper();
  zooKeeper = zk;
  const mesos = await startAgents();

  const state = [
    `--zk-framework-persist=zk://${zk.address}/services`,
    ...keysForZooKeeper(directory),
    '--zk-session-timeout=4s',
    '--unreachable-timeout=10s',
  ];
  const leader = start(mesos, 'one', state);
  const view = await awaitHealthyCluster(leader);
  const standby = start(mesos, 'two', state);
  await until(
    'the standby forwards requests',
    HEALTHY_MS_MAX,
    async () => (await standby.view()).cluster === view.cluster,
  );
  const lost = mesos.agents.findIndex(({ hostname }) =>
    view.members.some((member) => member.hostname === hostname),
  );
  await mesos.killHost(lost);

  const output = await standby.cli('uninstall', '--destroy-data', '--no-wait');
  expect(output).toMatchObject({ code: 0, stderr: '' });
  const end = await awaitUninstalled(leader);
  expect(end.uninstall?.skipped.join()).toContain('was unreachable for');
  await expectNoLeftovers(mesos, view, [lost]);
  expect(await isRegistered(mesos)).toBe(false);
  // The standby becomes active, detects that the service is uninstalled, and launches nothing.
  await until(
    'the standby reports that the uninstall is complete',
    UNINSTALLED_MS_MAX,
    async () => (await deployPlanStatus(standby)) === 200,
  );
  expect(await isRegistered(mesos)).toBe(false);
  await Promise.all([leader.stop(), standby.stop()]);
  const base = '/services/prod__k8s-a__etcd';
  expect(await nodesIn(zk)).toEqual(['/services', base, `${base}/uninstalled`, '/zookeeper']);

  // Restarted schedulers remember the uninstall. Once one has forgotten it, the other is the new cluster's standby.
  const first = start(mesos, 'one', [...state, '--cluster-size=1']);
  const second = start(mesos, 'two', [...state, '--cluster-size=1']);
  expect((await awaitUninstalled(first)).uninstall?.skipped).toEqual(end.uninstall?.skipped);
  await until('both have seen the uninstall', UNINSTALLED_MS_MAX, async () => {
    const views = await Promise.all([first.view(), second.view()]);
    return (
      views.every(({ uninstall }) => uninstall?.done) && views[0].scheduler.url !== views[1].scheduler.url
    );
  });
  expect((await fetch(`${first.apiUrl()}/v1/health`)).status).toBe(200);
  expect(await isRegistered(mesos)).toBe(false);

  expect(await first.cli('uninstall', '--forget')).toMatchObject({ code: 0, stderr: '' });
  const next = await until('the standby shows a new cluster', HEALTHY_MS_MAX, async () => {
    const shown = await second.view();
    return shown.health.state === 'healthy' ? shown : null;
  });
  expect(next.cluster).not.toBe(view.cluster);
  expect(await nodesIn(zk)).not.toContain(`${base}/uninstalled`);
});

/** Lists the paths of all nodes except ZooKeeper's internal nodes. */
async function nodesIn(server: ZooKeeperServer): Promise<readonly string[]> {
  const client = createZooKeeper({
    sockets: createSockets(),
    clock,
    random: createSystemRandom(),
    log: silentLogger,
    servers: [{ host: '127.0.0.1', port: server.port }],
    sessionTimeoutMs: 4_000,
    credentials: ZOOKEEPER_LOGIN,
  });
  try {
    return await nodesBelow(await client.session(), '/');
  } finally {
    await client.close();
  }
}

async function nodesBelow(session: ZooKeeperSession, path: string): Promise<string[]> {
  const found: string[] = [];
  for (const name of (await session.children(path)).toSorted()) {
    const child = path === '/' ? `/${name}` : `${path}/${name}`;
    found.push(child, ...(child === '/zookeeper' ? [] : await nodesBelow(session, child)));
  }
  return found;
}
