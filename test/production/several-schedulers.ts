import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { type ClosableHttpTransport, createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createSystemIds } from '../../src/runtime/machine/ids.ts';
import { createZooKeeperStateStore } from '../../src/runtime/state/zookeeper-state-store.ts';
import { type FrameworkNodes, frameworkNodes } from '../../src/zookeeper/nodes.ts';
import type { ZooKeeper } from '../../src/zookeeper/port.ts';
import { createCleanups } from '../cleanups.ts';
import { connectTo } from '../contract/zookeeper/real.ts';
import { votersOf } from '../e2e/etcd-on-mesos.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { withOpenChoices } from '../open-choices.ts';
import { startProxyByName } from '../proxy/proxy-process.ts';
import { type TokenFiles, writeTokens } from '../readme-set-up.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, GiveUp, until } from '../wait.ts';
import { startZooKeeper, type ZooKeeperServer } from '../zookeeper-server.ts';
import { type PausableScheduler, startPausableScheduler } from './pausable-scheduler.ts';
import { startWriter, type Writer } from './writer.ts';

/*
 * A test environment with ZooKeeper, two Mesos masters, agents, a client that writes continuously, and any number of
 * schedulers that share their state in ZooKeeper. The tests read the cluster's state from the cluster record, etcd and
 * the masters instead of trusting the schedulers.
 */

const SIZE = 3;
const AGENTS = 4;
/** The ZooKeeper session timeout for schedulers and masters. */
export const SESSION_MS = 6_000;
/** The timeout for an election followed by a repair on a busy machine. */
export const SETTLE_MS = 120_000;

/** A cluster without a change in progress. */
export interface SettledCluster {
  readonly record: ClusterRecord;
  /** The member ID of each slot. */
  readonly voters: ReadonlyMap<string, string>;
}

export interface SeveralSchedulers extends TokenFiles {
  readonly zooKeeper: ZooKeeperServer;
  readonly cluster: LocalCluster;
  readonly transport: ClosableHttpTransport;
  readonly nodes: FrameworkNodes;

  /** The test's own ZooKeeper client. */
  readonly client: ZooKeeper;

  /** @param options.args additional command-line options for this scheduler. */
  start(
    name: string,
    options?: { readonly pausesBefore?: readonly string[]; readonly args?: readonly string[] },
  ): PausableScheduler;
  record(): Promise<ClusterRecord>;
  /** Resolves when one of the given schedulers reports that it is active and subscribed. */
  awaitLeader(among: readonly PausableScheduler[]): Promise<PausableScheduler>;
  /** Resolves when every slot has a healthy voter and no membership change or seat release is in progress. */
  settled(what: string, condition?: (record: ClusterRecord) => boolean): Promise<SettledCluster>;
  /** Starts a client that writes continuously. */
  startWriter(): Promise<Writer>;
  /** Stops everything. Keeps the files if the test failed. */
  close(failed: boolean): Promise<void>;
}

/** @param options.isOpen leaves out TLS and the writer's proxy */
export async function startSeveral({ isOpen = false } = {}): Promise<SeveralSchedulers> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-several-'));
  const cleanups = createCleanups();
  const transport = createHttpTransport();
  cleanups.onTestFinished(() => transport.close());
  const zooKeeper = await startZooKeeper();
  cleanups.onTestFinished(() => zooKeeper.dispose());
  const cluster = await startMesos({
    directory: join(directory, 'mesos'),
    masters: 2,
    zookeeper: `zk://${zooKeeper.address}/mesos`,
    zookeeperSessionMs: SESSION_MS,
    agents: smallAgents(agentNames(AGENTS)),
  });
  cleanups.onTestFinished(() => cluster.close());
  const client = connectTo([zooKeeper.port], { sessionTimeoutMs: SESSION_MS });
  cleanups.onTestFinished(() => client.close());
  const nodes = frameworkNodes('/etcd-mesos', 'etcd');
  const ids = createSystemIds();
  const shared = { zooKeeper: client, nodes, clock, ids, log: silentLogger };
  const store = createZooKeeperStateStore(shared);

  const record = async (): Promise<ClusterRecord> => {
    const stored = await store.load();
    if (stored === null) throw new Error('no record is stored');
    return parseRecord(stored.bytes);
  };
  const tokens = writeTokens(directory);
  const args = [
    ...['--api-roles-file', tokens.rolesFile, `--tls=${isOpen ? 'off' : 'required'}`],
    ...['--master', cluster.masterAddress],
    ...['--zk-framework-persist', `zk://${zooKeeper.address}/etcd-mesos`],
    ...['--zk-session-timeout', `${SESSION_MS}ms`, '--cluster-size', String(SIZE), '--artifact', 'checkout'],
    ...['--cpus', '0.1', '--mem', '256', '--disk', '1024', '--unreachable-timeout', '5s'],
  ];

  return {
    zooKeeper,
    cluster,
    transport,
    nodes,
    client,
    ...tokens,
    record,
    start: (name, { pausesBefore = [], args: own = [] } = {}) => {
      const started = startPausableScheduler({
        name,
        directory,
        pausesBefore,
        args: withOpenChoices([...args, ...own]),
      });
      cleanups.onTestFinished(() => started.stop());
      return started;
    },
    awaitLeader: async (among) =>
      await until('an active scheduler', SETTLE_MS, async () => {
        for (const scheduler of among) {
          if (!scheduler.isRunning)
            throw new GiveUp(`${scheduler.name} has exited: ${JSON.stringify(await scheduler.ended)}`);
          const role = await scheduler.liveness().then(
            (liveness) => liveness.role,
            () => null,
          );
          if (role === 'leader' && (await scheduler.view()).mesos.subscribed) return scheduler;
        }
        return null;
      }),
    settled: async (what, extraCondition = () => true) =>
      await until(what, SETTLE_MS, async () => {
        const now = await record();
        const isAtRest = now.epoch.phase === 'formed' && now.intent === null && now.leaving.length === 0;
        if (!isAtRest || now.seats.filter(isUsable).length !== SIZE || now.seats.length !== SIZE) return null;
        return extraCondition(now) ? { record: now, voters: await votersOf(now) } : null;
      }),
    startWriter: async () => {
      const byName = [`--master=${cluster.masterAddress}`, `--proxy-token-file=${tokens.proxyTokenFile}`];
      const urls = isOpen
        ? (await record()).seats.map(clientUrlOf)
        : [(await startProxyByName(cleanups, 'etcd', byName)).url];
      return await startWriter(cleanups, { endpoints: () => urls, prefix: 'several/' });
    },
    close: async (failed) => {
      await cleanups.run(failed);
      if (failed) console.log(`the files of the failed test are in ${directory}`);
      else rmSync(directory, { recursive: true, force: true });
    },
  };
}

const isUsable = ({ taskEnd, lost }: Seat): boolean => taskEnd === null && lost === null;
