import type { ChildProcess } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClientIdentity, EtcdEndpoint } from '../src/etcd/port.ts';
import type { LocalCluster } from '../src/local/cluster/local-cluster.ts';
import { identify, isAlive } from '../src/local/containers/process-table.ts';
import { type PublishedMember, type PublishedView, publishedViewSchema } from '../src/protocol/api/view.ts';
import { createConnector } from '../src/runtime/http/connector.ts';
import { startLocalCluster } from '../src/runtime/trial/start-local-cluster.ts';
import { agentNames } from '../test/e2e/small-agents.ts';
import { startScheduler as startFramework } from '../test/local/scheduler-client.ts';
import { endpointAt } from '../test/member-access.ts';
import { createApacheMesos } from '../test/real-mesos/apache-mesos.ts';
import { freePorts } from '../test/wait.ts';
import { PROGRAM, startScheduler, stop } from './scheduler-process.ts';
import { type TimedCluster, until, untilHealthy, untilListening } from './timed-cluster.ts';

type EndpointOf = (member: PublishedMember, port?: 'client' | 'supervisor') => EtcdEndpoint;

export interface Setup {
  readonly name: string;
  /** The Apache Mesos installation, or `null` for the local Mesos. */
  readonly home: string | null;
  /** The value of `--artifact`. */
  readonly artifact: 'checkout' | 'serve';
  readonly hasTls?: boolean;
}

export interface ScheduledCluster extends TimedCluster {
  readonly api: string;
  /** Set if the cluster requires TLS. */
  readonly tokenFile: string | null;
  /** Returns the seconds from accepting an offer until Mesos reports that a task of another framework runs. */
  launchEmptyTask(): Promise<number>;
}

/** Polling the view costs the scheduler CPU time. A member's address is in the view long before it serves. */
const VIEW_POLL_MS = 150;

/** Starts a Mesos with four agents. The scheduler starts with an empty state directory, so nothing is cached. */
export async function createScheduledCluster({ home, artifact, hasTls }: Setup): Promise<ScheduledCluster> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const mesos = await startMesos(home, join(directory, 'mesos'));
  const [port = 0] = await freePorts(1);
  const api = `http://127.0.0.1:${port}`;
  const agentOf = ({ hostname }: PublishedMember) =>
    mesos.agents.findIndex((agent) => agent.hostname === hostname);
  const tokenFile = hasTls === true ? join(directory, 'token') : null;
  if (tokenFile !== null) await writeFile(tokenFile, 'the-token-of-the-benchmark');
  // Finding a certificate takes time, so the first one serves for all members.
  let root: ClientIdentity | null = null;
  const endpointOf: EndpointOf = ({ host, ports }, port = 'client') => {
    const url = `${tokenFile === null ? 'http' : 'https'}://${host}:${ports?.[port] ?? 0}`;
    const identity = () => {
      root ??= endpointAt(url).identity?.() ?? null;
      return root;
    };
    return tokenFile === null ? { url } : { url, identity };
  };
  let scheduler: ChildProcess | null = null;
  return {
    directory,
    api,
    tokenFile,
    deploy: async () => async () => {
      scheduler = startScheduler(mesos.masterUrl, directory, port, [
        `--artifact=${artifact}`,
        '--cpus=0.5',
        '--mem=512',
        ...(tokenFile === null ? [] : ['--tls=required', `--api-token-file=${tokenFile}`]),
      ]);
      await untilListening(api);
      await untilMembersServe(api, endpointOf, 3, () => true);
      await until(async () => (await view(api)).endpoints.client.length === 3);
    },
    etcd: async () => {
      const { member, etcdPid } = await follower(api, endpointOf);
      return async () => await killAndAwait(etcdPid, etcdPid, endpointOf(member));
    },
    supervisor: async () => {
      const { member, etcdPid } = await follower(api, endpointOf);
      const pid = mesos.tasks(agentOf(member)).find((task) => task.taskId === member.task)?.taskPid;
      return async () => await killAndAwait(pid ?? Number.NaN, etcdPid, endpointOf(member));
    },
    agent: async () => {
      const { member } = await follower(api, endpointOf);
      await mesos.killHost(agentOf(member));
      mesos.wipe(agentOf(member));
      return async () => {
        await mesos.markGone(agentOf(member));
        await untilMembersServe(
          api,
          endpointOf,
          1,
          ({ slot, task }) => slot === member.slot && task !== member.task,
        );
      };
    },
    launchEmptyTask: async () =>
      await launchEmptyTask(mesos.masterUrl, (await view(api)).members[0]?.hostname ?? ''),
    close: async () => {
      await stop(scheduler);
      await mesos.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

async function startMesos(home: string | null, directory: string): Promise<LocalCluster> {
  const path = process.env['PATH'] ?? '';
  return await startLocalCluster({
    directory,
    agents: agentNames(4).map((hostname) => ({
      hostname,
      cpus: 4,
      memMb: 4096,
      diskMb: 20_480,
    })),
    program: [process.execPath, PROGRAM],
    // The default of Apache Mesos.
    allocationIntervalMs: 1000,
    ...(home === null ? {} : { programs: createApacheMesos({ home, isolation: 'posix', path }) }),
  });
}

async function launchEmptyTask(masterUrl: string, hostname: string): Promise<number> {
  const framework = startFramework(masterUrl);
  try {
    const startMs = await framework.launch('empty', hostname, 'true');
    const { atMs } = await framework.awaitUpdate('empty', { state: 'TASK_RUNNING' });
    await framework.awaitUpdate('empty', { state: 'TASK_FINISHED' });
    await framework.call({ type: 'TEARDOWN' });
    return (atMs - startMs) / 1000;
  } finally {
    await framework.close();
  }
}

async function killAndAwait(pid: number, etcdPid: number, endpoint: EtcdEndpoint): Promise<void> {
  const etcd = identify(etcdPid);
  process.kill(pid, 'SIGKILL');
  // Wait for the old etcd to exit, or it could pass the health check.
  await until(async () => etcd === null || !isAlive(etcd));
  await untilHealthy(endpoint);
}

/** Waits until `count` of the wanted members are placed and serve as voters. A learner fails the health check. */
async function untilMembersServe(
  api: string,
  endpointOf: EndpointOf,
  count: number,
  isWanted: (member: PublishedMember) => boolean,
): Promise<void> {
  let members: PublishedMember[] = [];
  await until(async () => {
    members = (await view(api)).members.filter((member) => member.ports !== null && isWanted(member));
    return members.length === count;
  }, VIEW_POLL_MS);
  for (const member of members) await untilListening(endpointOf(member).url);
  await Promise.all(members.map((member) => untilHealthy(endpointOf(member))));
}

async function follower(
  api: string,
  endpointOf: EndpointOf,
): Promise<{ readonly member: PublishedMember; readonly etcdPid: number }> {
  const member = (await view(api)).members.find(({ role, leader }) => role === 'voter' && !leader);
  if (member === undefined) throw new Error('the view has no follower');
  const { members, close } = createConnector(endpointOf(member));
  const status = await members
    .status(endpointOf(member, 'supervisor').url, null, AbortSignal.timeout(2_000))
    .finally(close);
  const etcdPid = status.etcd?.pid ?? 0;
  if (etcdPid === 0) throw new Error(`${member.slot} is not running etcd`);
  return { member, etcdPid };
}

export async function view(api: string): Promise<PublishedView> {
  return publishedViewSchema.parse(await fetchJson(`${api}/v1/view`));
}

async function fetchJson(url: string): Promise<unknown> {
  const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
  return await response.json();
}
