import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '../../base/ports.ts';
import type { Realm } from '../master/access/authentication.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import {
  createLocalMaster,
  isFromLeader,
  type LocalMaster,
  type LocalMasterWorld,
  type MasterResponse,
} from './local-master.ts';
import type { MasterAccessFiles, MesosPrograms } from './mesos-programs.ts';
import { findFreePort } from './port-range.ts';

/** How long to wait for the masters to elect a leader. */
const ELECTION_MS_MAX = 60_000;
const POLL_MS = 50;

export interface LocalMastersOptions {
  /** The directory for the masters' shared files. Each master also has a subdirectory, such as `master-0/`. */
  readonly directory: string;
  /** The number of masters. Defaults to 1. Multiple masters require {@link zookeeper}. */
  readonly masters?: number;
  /** The URL for leader election, such as `zk://127.0.0.1:2181/mesos`. By default, ZooKeeper is not used. */
  readonly zookeeper?: string;
  /** How long a killed master still counts as the leader. Default 10 s, as in Mesos. */
  readonly zookeeperSessionMs?: number;
  /** The port of the first master. Defaults to a free port. Additional masters always use free ports. */
  readonly masterPort?: number;
  /** How long a master waits for an agent to respond to a ping. Defaults to 1000 ms. */
  readonly agentPingTimeoutMs?: number;
  /** The number of consecutive missed pings after which an agent is unreachable. Defaults to 3. */
  readonly agentPingTimeoutsMax?: number;
  /** The interval between rounds of resource offers. Defaults to 200 ms. */
  readonly allocationIntervalMs?: number;
  /** By default, all requests are allowed without credentials. */
  readonly access?: LocalAccess;
}

/** Authentication and authorization settings. */
export interface LocalAccess {
  /** Secrets, keyed by principal. The local cluster uses the first principal for its own operator API calls. */
  readonly credentials: Readonly<Record<string, string>>;
  /** A file in which each line holds a token and its principal. The master re-reads the file for every request. */
  readonly tokensFile?: string;
  /** The realms that require authentication. Defaults to all realms. */
  readonly realms?: readonly Realm[];
  /** ACLs in the JSON format of `mesos-master --acls`. */
  readonly acls?: object;
  /** A file with the secret by which the masters and agents of the local Mesos recognize each other. */
  readonly agentSecretFile?: string;
}

export interface LocalMastersWorld extends LocalMasterWorld {
  readonly random: Random;
  readonly programs: MesosPrograms;
}

export interface LocalMasters {
  readonly urls: readonly string[];
  /** The master address to pass to agents and schedulers. This is a `zk://…` URL if the masters use ZooKeeper. */
  readonly address: string;
  readonly agentSecretFile: string | null;
  start(): Promise<void>;
  /** Returns the index of the leading master, or `null` if there is no leader. */
  leading(): Promise<number | null>;
  /** Waits until a master is elected, and returns its index. */
  awaitLeader(): Promise<number>;
  signal(index: number, signal: NodeJS.Signals): void;
  terminate(index: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  restart(index: number): Promise<void>;
  /** Sends a request to the leading master. */
  ask(method: 'GET' | 'POST', path: string, body: object | null): Promise<MasterResponse>;
  /** Disables automatic restarts for all masters. */
  close(): void;
}

/** Configures the masters and chooses their ports. The masters do not run until `start` is called. */
export async function createLocalMasters(
  options: LocalMastersOptions,
  world: LocalMastersWorld,
): Promise<LocalMasters> {
  const { clock } = world;
  const { zookeeper, masters: count = 1 } = options;
  assertMasters(count, zookeeper);
  const masters = await createMasters(options, count, world);
  /** The index of the master that was last known to be the leader. */
  let leader = 0;

  const masterAt = (index: number): LocalMaster => {
    const master = masters[index];
    if (master !== undefined) return master;
    throw new LocalMesosError(
      'bad-masters',
      `there is no master ${index}; valid indexes are 0 to ${count - 1}`,
    );
  };
  const leading = async (): Promise<number | null> => {
    const index = (await Promise.all(masters.map((master) => master.isLeading()))).indexOf(true);
    if (index < 0) return null;
    leader = index;
    return index;
  };
  const awaitLeader = async (): Promise<number> => {
    const startedMs = clock.monotonicMs();
    for (;;) {
      const index = await leading();
      if (index !== null) return index;
      if (clock.monotonicMs() - startedMs > ELECTION_MS_MAX) {
        throw new LocalMesosError('start-failed', `no master was elected within ${ELECTION_MS_MAX} ms`);
      }
      await clock.sleep(POLL_MS);
    }
  };
  return {
    urls: masters.map(({ url }) => url),
    address: zookeeper ?? masterAt(0).url,
    agentSecretFile: options.access?.agentSecretFile ?? null,
    start: async () => {
      await Promise.all(masters.map((master) => master.start()));
      await awaitLeader();
    },
    leading,
    awaitLeader,
    signal: (index, signal) => masterAt(index).signal(signal),
    terminate: (index, signal) => masterAt(index).terminate(signal),
    restart: async (index) => {
      await masterAt(index).terminate('SIGTERM');
      await masterAt(index).start();
    },
    ask: async (method, path, body) => {
      if (count === 1) return await masterAt(0).ask(method, path, body);
      const response = await masterAt(leader)
        .ask(method, path, body)
        .catch(() => null);
      if (response !== null && isFromLeader(response)) return response;
      return await masterAt(await awaitLeader()).ask(method, path, body);
    },
    close: () => {
      for (const master of masters) master.abandon();
    },
  };
}

async function createMasters(
  options: LocalMastersOptions,
  count: number,
  world: LocalMastersWorld,
): Promise<readonly LocalMaster[]> {
  const { directory, masterPort, zookeeper, access } = options;
  const accessFiles = access === undefined ? null : writeAccess(directory, access);
  const headers = authorizationOf(access);
  const masters: LocalMaster[] = [];
  for (let index = 0; index < count; index += 1) {
    const port = index === 0 && masterPort !== undefined ? masterPort : await findFreePort(world.random);
    const home = join(directory, zookeeper === undefined ? 'master' : `master-${index}`);
    const command = world.programs.master({ ...options, port, home, count, access: accessFiles });
    // With ZooKeeper, a master exits when it loses leadership, so it needs automatic restarts.
    masters.push(
      createLocalMaster({ port, home, command, headers, restarts: zookeeper !== undefined }, world),
    );
  }
  return masters;
}

function writeAccess(directory: string, access: LocalAccess): MasterAccessFiles {
  const write = (name: string, content: object): string => {
    const path = join(directory, name);
    mkdirSync(directory, { recursive: true });
    writeFileSync(path, JSON.stringify(content), { mode: 0o600 });
    return path;
  };
  const credentials = Object.entries(access.credentials).map(([principal, secret]) => ({
    principal,
    secret,
  }));
  return {
    credentials: write('credentials.json', { credentials }),
    tokens: access.tokensFile ?? null,
    acls: access.acls === undefined ? null : write('acls.json', access.acls),
    agentSecret: access.agentSecretFile ?? null,
    realms: access.realms ?? ['scheduler', 'readonly', 'readwrite'],
  };
}

function authorizationOf(access: LocalAccess | undefined): Readonly<Record<string, string>> {
  const [operator] = Object.entries(access?.credentials ?? {});
  if (operator === undefined) return {};
  return { authorization: `Basic ${Buffer.from(operator.join(':')).toString('base64')}` };
}

function assertMasters(count: number, zookeeper: string | undefined): void {
  if (!Number.isInteger(count) || count < 1) {
    throw new LocalMesosError(
      'bad-masters',
      `the number of masters must be a positive integer, got ${count}`,
    );
  }
  if (count > 1 && zookeeper === undefined) {
    throw new LocalMesosError('bad-masters', `${count} masters need ZooKeeper to elect a leader`, {
      hint: 'specify a ZooKeeper URL, such as zk://127.0.0.1:2181/mesos',
    });
  }
}
