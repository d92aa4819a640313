import { resolve } from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { createAuthorizer } from '../../local/master/access/acls.ts';
import type { Realm } from '../../local/master/access/authentication.ts';
import type { AgentDescription } from '../../local/messages/messages.ts';
import { authenticatorFrom, readAcls, readAgentSecret } from '../../local/processes/access-files.ts';
import { startAgent } from '../../local/processes/agent-process.ts';
import { openFileApi } from '../../local/processes/file-api.ts';
import { createFixedLeader } from '../../local/processes/leadership.ts';
import { LocalMesosError } from '../../local/processes/local-error.ts';
import { type MasterCandidacy, startMaster } from '../../local/processes/master-process.ts';
import { createRegistryFile } from '../../local/processes/registry-file.ts';
import type { Resource } from '../../mesos/wire.ts';
import { createZooKeeper } from '../../zookeeper/client.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createLogger, type LogLevel } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { createSystemRandom } from '../machine/random.ts';
import { createSockets } from '../machine/sockets.ts';
import { createLocalElection, createLocalLeaderWatch, type LocalElectionOptions } from './local-election.ts';
import { thisProgram } from './start-local-cluster.ts';

export interface LocalMasterOptions {
  readonly ip: string;
  readonly port: number;
  readonly allocationIntervalMs: number;
  readonly agentPingTimeoutMs: number;
  readonly agentPingTimeoutsMax: number;
  /** The settings for running with multiple masters, or `null` for a standalone master. */
  readonly several: {
    readonly zookeeper: ZooKeeperUrl;
    readonly sessionTimeoutMs: number;
    /** A directory that all masters share. It holds the state that must survive a failover. */
    readonly registryDirectory: string;
  } | null;
  readonly access: LocalMasterAccess;
  readonly logLevel: LogLevel;
}

/** The authentication and authorization settings. Each file path is optional and may be `null`. */
export interface LocalMasterAccess {
  readonly credentialsFile: string | null;
  readonly tokensFile: string | null;
  /** The HTTP realms that require authentication. */
  readonly realms: readonly Realm[];
  readonly aclsFile: string | null;
  readonly agentSecretFile: string | null;
}

/** Runs `etcd-mesos local master`. It exits on SIGTERM or SIGINT, or when it loses leadership. */
export async function runLocalMaster(options: LocalMasterOptions): Promise<void> {
  const logger = createLogger({ level: options.logLevel });
  const { several } = options;
  const master = await startMaster({
    ...options,
    ...accessOf(options.access),
    ...(several === null ? {} : { candidacy: candidacyOf(several, logger) }),
    clock: createSystemClock(),
    ids: createSystemIds(),
    logger,
  });
  const signalled = firstSignal('SIGTERM', 'SIGINT').then(() => 0);
  // Exit with an error after losing leadership, as real Mesos does. A service manager can then restart the master.
  const exitCode = await Promise.race([signalled, master.ended.then(() => 1)]);
  await master.close();
  process.exit(exitCode);
}

function accessOf({ credentialsFile, tokensFile, realms, aclsFile, agentSecretFile }: LocalMasterAccess) {
  const authenticate = authenticatorFrom({ credentials: credentialsFile, tokens: tokensFile });
  const acls = aclsFile === null ? null : readAcls(aclsFile);
  return {
    // If no credentials are configured, the protected realms reject all requests.
    ...(realms.length === 0
      ? {}
      : { authentication: { authenticate: authenticate ?? (() => null), realms: new Set(realms) } }),
    ...(acls && { acls, authorize: createAuthorizer(acls) }),
    ...(agentSecretFile !== null && { agentSecret: readAgentSecret(agentSecretFile) }),
  };
}

function candidacyOf(several: NonNullable<LocalMasterOptions['several']>, logger: Logger): MasterCandidacy {
  return {
    election: createLocalElection(electionOptions(several.zookeeper, several.sessionTimeoutMs, logger)),
    registry: createRegistryFile(resolve(several.registryDirectory)),
  };
}

export interface LocalAgentOptions {
  readonly hostname: string;
  readonly ip: string;
  readonly port: number;
  readonly size: AgentSize;
  readonly attributes: readonly (readonly [name: string, value: string])[];
  /** The agent's zone, or `null` if the agent has no fault domain. The region is always `local`. */
  readonly zone: string | null;
  /** Whether the `volume/sandbox_path` isolator is enabled. */
  readonly sandboxPathVolumes: boolean;
  readonly servesFiles: boolean;
  readonly switchesUser: boolean;
  readonly workDirectory: string;
  /** The master's URL, or the ZooKeeper URL for discovering the leading master. */
  readonly master: string | ZooKeeperUrl;
  /** The file with the secret that the agent shares with its master. */
  readonly secretFile: string | null;
  readonly logLevel: LogLevel;
}

interface AgentSize {
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
  readonly ports: readonly [begin: number, end: number];
}

/** The ZooKeeper session timeout, which is the same as for real Mesos agents. */
const AGENT_SESSION_MS = 10_000;

/**
 * Runs `etcd-mesos local agent`. Like a real Mesos agent, it leaves its tasks running on SIGTERM or SIGINT, and shuts
 * them down on SIGUSR1.
 */
export async function runLocalAgent(options: LocalAgentOptions): Promise<void> {
  const { master, secretFile } = options;
  const logger = createLogger({ level: options.logLevel });
  await makeWorkDirectory(options.workDirectory);
  const agent = startAgent({
    description: describeAgent(options),
    leader:
      typeof master === 'string'
        ? createFixedLeader(master)
        : createLocalLeaderWatch(electionOptions(master, AGENT_SESSION_MS, logger)),
    secret: secretFile === null ? undefined : readAgentSecret(secretFile),
    sandboxPathVolumes: options.sandboxPathVolumes,
    switchesUser: options.switchesUser,
    workDirectory: resolve(options.workDirectory),
    executorCommand: [...thisProgram(), 'local', 'executor'],
    environment: process.env,
    clock: createSystemClock(),
    random: createSystemRandom(),
    ids: createSystemIds(),
    http: createHttpTransport(),
    logger,
  });
  openFileApi({ ...options, logger });
  process.on('SIGUSR1', () => agent.shutDown());
  const why = await Promise.race([firstSignal('SIGTERM', 'SIGINT'), agent.ended]);
  logger.info('agent stopped', { why });
  await agent.stop();
  process.exit(0);
}

async function makeWorkDirectory(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (cause) {
    const message = `--work-dir ${directory} cannot be used: ${describeError(cause)}`;
    const hint = 'Specify a directory that this user can write to or create.';
    throw new LocalMesosError('work-directory-unusable', message, { cause, hint });
  }
}

function describeAgent({ hostname, ip, port, size, attributes, zone }: LocalAgentOptions): AgentDescription {
  const scalar = (name: string, value: number): Resource => ({ name, type: 'SCALAR', scalar: { value } });
  const [begin, end] = size.ports;
  return {
    hostname,
    ip,
    port,
    // A real Mesos agent lists its resources in this order.
    resources: [
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin, end }] } },
      scalar('cpus', size.cpus),
      scalar('mem', size.memMb),
      scalar('disk', size.diskMb),
    ],
    attributes: attributes.map(([name, value]) => ({ name, type: 'TEXT', text: { value } })),
    domain: zone === null ? null : { fault_domain: { region: { name: 'local' }, zone: { name: zone } } },
  };
}

function electionOptions(
  { servers, path }: ZooKeeperUrl,
  sessionTimeoutMs: number,
  logger: Logger,
): LocalElectionOptions {
  const clock = createSystemClock();
  const random = createSystemRandom();
  const sockets = createSockets();
  const zooKeeper = createZooKeeper({ sockets, clock, random, log: logger, servers, sessionTimeoutMs });
  return { zooKeeper, path, clock, logger };
}

function firstSignal(...signals: readonly NodeJS.Signals[]): Promise<string> {
  return new Promise((resolveWith) => {
    for (const signal of signals) process.once(signal, () => resolveWith(signal));
  });
}
