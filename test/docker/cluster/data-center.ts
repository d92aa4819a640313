import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { GenericContainer, Network, type StartedTestContainer } from 'testcontainers';
import { until } from '../../wait.ts';
import { BARE_DEBIAN } from '../bare-debian.ts';
import { buildImage } from '../docker-command.ts';
import {
  type AgentKind,
  agentCommand,
  MASTER_COMMAND,
  prepareMesos,
  ZOOKEEPER_COMMAND,
  ZOOKEEPER_HOST,
} from './mesos-commands.ts';

const HOST_IMAGE = 'etcd-mesos-test/mesos-host:latest';
const START_MS = 120_000;

export interface Host {
  readonly container: StartedTestContainer;
  readonly ip: string;
}

/** ZooKeeper, a Mesos master and agents, each in a container, on their own network. Tests connect to their IPs. */
export interface DataCenter {
  readonly network: string;
  readonly masterUrl: string;
  /** The directory from which agents pull images. */
  readonly registry: string;
  host(name: string): Host;
  addAgent(name: string, kind: AgentKind): Promise<Host>;
  addContainer(name: string, container: GenericContainer): Promise<Host>;
}

/** @param cleanups removes the containers and the network when it is disposed */
export async function startDataCenter(cleanups: AsyncDisposableStack): Promise<DataCenter> {
  await buildImage({
    tag: HOST_IMAGE,
    context: import.meta.dirname,
    buildArguments: { BASE_IMAGE: BARE_DEBIAN },
  });
  const registry = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-registry-'));
  cleanups.defer(() => rm(registry, { recursive: true, force: true }));
  const mesos = await prepareMesos(registry);
  const network = cleanups.use(await new Network().start());
  const hosts = new Map<string, Host>();

  const addContainer = async (name: string, settings: GenericContainer): Promise<Host> => {
    // Docker resolves host names. With a network alias, testcontainers would also attach the default network.
    const container = cleanups.use(await settings.withHostname(name).withNetwork(network).start());
    const host = { container, ip: container.getIpAddress(network.getName()) };
    hosts.set(name, host);
    return host;
  };
  const running = (command: string): GenericContainer =>
    new GenericContainer(HOST_IMAGE).withCommand(['sh', '-c', command]).withBindMounts([
      { source: mesos, target: '/mesos', mode: 'ro' },
      { source: registry, target: '/registry', mode: 'ro' },
    ]);

  await addContainer(ZOOKEEPER_HOST, running(ZOOKEEPER_COMMAND));
  const masterUrl = `http://${(await addContainer('leader.mesos', running(MASTER_COMMAND))).ip}:5050`;
  return {
    network: network.getName(),
    masterUrl,
    registry,
    addContainer,
    host: (name) => {
      const host = hosts.get(name);
      if (host === undefined) throw new Error(`there is no host named ${name}`);
      return host;
    },
    addAgent: async (name, kind) => {
      const agent = running(agentCommand(kind));
      // An agent that runs images needs mount, pivot_root and setns, which Docker denies by default.
      const host = await addContainer(
        name,
        kind.runsImages
          ? agent
              .withAddedCapabilities('SYS_ADMIN', 'SYS_PTRACE')
              .withSecurityOpt('seccomp=unconfined', 'apparmor=unconfined')
          : agent,
      );
      await until(`${name} has registered`, START_MS, async () =>
        (await agentsOf(masterUrl)).some(({ hostname }) => hostname === name),
      );
      return host;
    },
  };
}

export interface ListedAgent {
  readonly hostname: string;
  /** Keyed by role. */
  readonly reserved_resources_full: Readonly<Record<string, unknown>>;
}

export async function agentsOf(masterUrl: string): Promise<readonly ListedAgent[]> {
  const response = await fetch(`${masterUrl}/slaves`, { signal: AbortSignal.timeout(10_000) });
  return ((await response.json()) as { slaves: ListedAgent[] }).slaves;
}
