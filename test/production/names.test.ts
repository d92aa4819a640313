import { type ChildProcess, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, type TestContext } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { etcdProcesses, readRecord } from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacks, skipUnless, skipWithout } from '../needs.ts';
import { freePorts, until } from '../wait.ts';
import { type DnsRecords, mesosDnsRecords } from './mesos-dns.ts';
import { canUseNameServer, runWithNameServer, spawnWithNameServer, startNameServer } from './resolver.ts';

/** Tests the DNS names that Mesos-DNS would publish, and that etcd's own tools can use them to discover the cluster. */

const SIZE = 3;
const HEALTHY_MS_MAX = 120_000;
const DNS_MS_MAX = 60_000;

let directory = '';
let cluster: LocalCluster;
let cleanups: (() => Promise<unknown>)[] = [];
/** The DNS records at the last refresh, as Mesos-DNS would serve them. */
let records: DnsRecords = { a: new Map(), srv: new Map() };

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-names-'));
  cluster = await startMesos({
    directory: join(directory, 'mesos'),
    agents: smallAgents(agentNames(SIZE, '.example')),
  });
  cleanups = [() => cluster.close()];
});
afterEach(async ({ task }) => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
  if (task.result?.state === 'fail') console.log(`the files of the failed test are in ${directory}`);
  else rmSync(directory, { recursive: true, force: true });
});

async function refreshRecords(): Promise<DnsRecords> {
  records = mesosDnsRecords(await (await fetch(`${cluster.masterUrl}/state`)).json());
  return records;
}
const portsOf = async (name: string): Promise<number[]> =>
  ((await refreshRecords()).srv.get(name) ?? []).map(({ port }) => port).toSorted((a, b) => a - b);
const sorted = (ports: readonly (number | undefined)[]) => ports.toSorted((a = 0, b = 0) => a - b);

function startFramework(name: string): SchedulerProcess {
  const scheduler = startScheduler({
    masterUrl: cluster.masterUrl,
    directory: join(directory, 'scheduler'),
    // etcd's gateway and its proxy have no certificate.
    isOpen: true,
    args: [
      ...['--framework-name', name, '--cluster-size', String(SIZE), '--artifact', 'checkout'],
      ...['--cpus', '0.1', '--mem', '256', '--disk', '1024'],
    ],
  });
  cleanups.push(() => scheduler.stop());
  return scheduler;
}

async function awaitHealthyCluster(scheduler: SchedulerProcess) {
  return await until('every member to have a DNS name', HEALTHY_MS_MAX, async () => {
    const view = await scheduler.view();
    const membersWithName = view.members.filter(({ nameTask }) => nameTask?.mesosState === 'TASK_RUNNING');
    return view.health.state === 'healthy' && membersWithName.length === SIZE && view;
  });
}

it('a framework in a folder is discovered via DNS by etcdctl and the gateway', async (context) => {
  const [name, domain] = ['/prod/k8s-a/etcd', 'prodk8s-aetcd.mesos'];
  skipWithout(context, 'etcdctl');
  const { members } = await awaitHealthyCluster(startFramework(name));
  expect(await portsOf(`_etcd-server._tcp.${domain}`)).toEqual(
    sorted(members.map(({ ports }) => ports?.peer)),
  );
  const clients = sorted(members.map(({ ports }) => ports?.client));
  expect(await portsOf(`_etcd-client._tcp.${domain}`)).toEqual(clients);
  // The framework's name resolves to the scheduler.
  expect(records.a.get(domain)).toEqual(['127.0.0.1']);
  for (const { target } of records.srv.get(`_etcd-client._tcp.${domain}`) ?? []) {
    expect(records.a.get(target)).toEqual(['127.0.0.1']);
  }

  skipUnless(context, await canUseNameServer(), 'a mount namespace and port 53');
  const server = await startNameServer(() => records);
  cleanups.push(() => server.close());
  const [port = 0] = await freePorts(1);
  const listen = `127.0.0.1:${port}`;
  const gateway = spawnWithNameServer(server, directory, [
    'etcd',
    ...['gateway', 'start', `--discovery-srv=${domain}`, '--insecure-discovery', `--listen-addr=${listen}`],
  ]);
  cleanups.push(() => stopProcess(gateway));
  const etcdctl = (...args: readonly string[]) =>
    runWithNameServer(server, directory, ['etcdctl', '--dial-timeout=2s', '--command-timeout=5s', ...args]);
  await until('a write through the gateway', DNS_MS_MAX, () => {
    if (gateway.exitCode !== null) throw new Error(`the gateway exited with ${gateway.exitCode}`);
    return etcdctl(`--endpoints=${listen}`, 'put', 'name', name);
  });
  expect(await etcdctl(`--endpoints=${listen}`, 'get', 'name', '--print-value-only')).toBe(`${name}\n`);
  expect(server.questions).toContain(`SRV _etcd-client._tcp.${domain}`);
  const found = await etcdctl(
    `--discovery-srv=${domain}`,
    '--insecure-discovery',
    'get',
    'name',
    '--print-value-only',
  );
  expect(found).toBe(`${name}\n`);
});

/** The etcd proxy, which was removed in 3.6, is the only non-member that looks up the server SRV records. */
const ETCD_HAS_PROXY = lacks('etcd')
  ? false
  : execFileSync('etcd', ['--help'], { encoding: 'utf8', stdio: 'pipe' }).includes('--proxy ');
if (ETCD_HAS_PROXY) it('etcd looks up its peers by their DNS names', expectPeerLookups);

async function expectPeerLookups(context: TestContext): Promise<void> {
  skipUnless(context, await canUseNameServer(), 'a mount namespace and port 53');
  await awaitHealthyCluster(startFramework('etcd'));
  const targets = ((await refreshRecords()).srv.get('_etcd-server._tcp.etcd.mesos') ?? []).map(
    ({ target }) => target,
  );
  expect(targets).toHaveLength(SIZE);
  const server = await startNameServer(() => records);
  cleanups.push(() => server.close());
  const [port = 0] = await freePorts(1);
  const proxy = spawnWithNameServer(server, directory, [
    'etcd',
    ...['--proxy', 'on', '--discovery-srv=etcd.mesos', '--data-dir', join(directory, 'proxy')],
    ...['--listen-client-urls', `http://127.0.0.1:${port}`],
  ]);
  cleanups.push(() => stopProcess(proxy));
  // Check only the DNS queries, because some etcd releases also require TLS server records for the proxy to work.
  await until('every peer is looked up', DNS_MS_MAX, () =>
    ['SRV _etcd-server._tcp.etcd.mesos', ...targets.map((target) => `A ${target}`)].every((question) =>
      server.questions.includes(question),
    ),
  );
}

it('the client DNS name of an unresponsive member is removed until the member recovers', async () => {
  const scheduler = startFramework('etcd');
  const before = await awaitHealthyCluster(scheduler);
  const clients = await portsOf('_etcd-client._tcp.etcd.mesos');
  const servers = await portsOf('_etcd-server._tcp.etcd.mesos');
  const victim = before.members.find(({ leader }) => !leader);
  const { cluster: id } = readRecord(stateOf(join(directory, 'scheduler')));
  const pid = etcdProcesses(id).find(({ seat }) => seat === victim?.seat)?.pid ?? Number.NaN;
  // A paused etcd still accepts TCP connections, so only its supervisor detects the failure.
  process.kill(pid, 'SIGSTOP');
  try {
    await until('the name is removed', DNS_MS_MAX, async () => {
      const left = await portsOf('_etcd-client._tcp.etcd.mesos');
      return left.length === SIZE - 1 && !left.includes(victim?.ports?.client ?? 0);
    });
    expect(await portsOf('_etcd-server._tcp.etcd.mesos')).toEqual(servers);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  const after = await awaitHealthyCluster(scheduler);
  expect(await portsOf('_etcd-client._tcp.etcd.mesos')).toEqual(clients);
  const identities = (view: typeof after) =>
    view.members.map(({ slot, task, memberId }) => ({ slot, task, memberId }));
  expect(identities(after)).toEqual(identities(before));
});

it('a client DNS name is removed when its member dies, even if no scheduler is running', async () => {
  const scheduler = startFramework('etcd');
  await awaitHealthyCluster(scheduler);
  await scheduler.stop();
  const { seats } = readRecord(stateOf(join(directory, 'scheduler')));
  const [killed, ...others] = seats;
  const supervisor = cluster
    .tasks(cluster.agents.findIndex(({ hostname }) => hostname === killed?.hostname))
    .find(({ taskId }) => taskId === killed?.task);
  process.kill(supervisor?.taskPid ?? Number.NaN, 'SIGKILL');
  const left = sorted(others.map(({ ports }) => ports.client));
  // The name task is killed after several failed health checks, which take almost a minute on a busy machine.
  await until('the name is removed without a scheduler', 2 * DNS_MS_MAX, async () => {
    return JSON.stringify(await portsOf('_etcd-client._tcp.etcd.mesos')) === JSON.stringify(left);
  });
  expect(readFileSync(join(directory, 'scheduler/scheduler.log'), 'utf8')).not.toContain(
    'client DNS name is being removed',
  );
});

async function stopProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGTERM');
  await once(child, 'close');
}
