import { type ChildProcess, spawn } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, GiveUp, until } from './wait.ts';

/** The server jar from Debian's libzookeeper-java package. The jar's manifest lists its dependencies. */
export const ZOOKEEPER_JAR = '/usr/share/java/zookeeper.jar';

/** A ZooKeeper on a loopback port, with its own data directory. */
export interface ZooKeeperServer {
  /** `127.0.0.1:<port>`, the part between `zk://` and the path. */
  readonly address: string;
  readonly port: number;
  /** Starts the server with the same port and data. Resolves when the server is ready. */
  start(): Promise<void>;
  /** Kills the server with SIGKILL, which closes all client connections. */
  stop(): Promise<void>;
  /** Sends SIGSTOP. Connections stay open and new connections are accepted, but requests get no response. */
  pause(): void;
  /** Sends SIGCONT. */
  resume(): void;
  /** Deletes the server's data. The server must be stopped first. */
  wipe(): Promise<void>;
  /** Stops the server and deletes its directory. */
  dispose(): Promise<void>;
}

export interface ZooKeeperServerOptions {
  /** ZooKeeper's `tickTime` in milliseconds. A session expires at most one tick late. Defaults to 200. */
  readonly tickMs?: number;
  /** The minimum session timeout in milliseconds. Default: two ticks. */
  readonly sessionTimeoutMsMin?: number;
}

const START_MS = 30_000;
/** The maximum number of output characters to report if the server fails to start. */
const OUTPUT_MAX = 4_000;

/** Starts a ZooKeeper server. Use `lacksZooKeeper` in needs.ts to check that ZooKeeper is installed. */
export async function startZooKeeper(options: ZooKeeperServerOptions = {}): Promise<ZooKeeperServer> {
  const [port = 0] = await freePorts(1);
  const lines = settings(options.tickMs ?? TICK_MS, options.sessionTimeoutMsMin);
  const server = await createServer('ZooKeeperServerMain', port, lines);
  await startAll([server]);
  return server;
}

/** Several servers that elect a leader among themselves. */
export interface ZooKeeperEnsemble {
  readonly servers: readonly ZooKeeperServer[];
  leader(): Promise<ZooKeeperServer>;
  dispose(): Promise<void>;
}

/** Starts three servers, and resolves when they have a leader. */
export async function startZooKeeperEnsemble(): Promise<ZooKeeperEnsemble> {
  const count = 3;
  const ports = await freePorts(3 * count);
  const members = Array.from(
    { length: count },
    (_, at) => `server.${at + 1}=127.0.0.1:${ports[count + at]}:${ports[2 * count + at]}`,
  );
  // initLimit and syncLimit are measured in ticks, and are set high enough for a busy machine.
  const lines = [...settings(TICK_MS), 'initLimit=50', 'syncLimit=25', ...members];
  const servers = await Promise.all(
    ports
      .slice(0, count)
      .map((port, at) => createServer('quorum.QuorumPeerMain', port, lines, { myid: `${at + 1}` })),
  );
  await startAll(servers);
  return {
    servers,
    leader: async () => {
      const responses = await Promise.all(
        servers.map(async ({ port }) => await sendCommand(port, 'srvr').catch(() => '')),
      );
      const leader = servers[responses.findIndex((command) => command.includes('Mode: leader'))];
      if (leader === undefined) throw new Error('the ensemble has no leader');
      return leader;
    },
    dispose: async () => {
      await Promise.all(servers.map((server) => server.dispose()));
    },
  };
}

const TICK_MS = 200;

function settings(tickMs: number, sessionTimeoutMsMin = 2 * tickMs): readonly string[] {
  return [
    'clientPortAddress=127.0.0.1',
    `tickTime=${tickMs}`,
    `minSessionTimeout=${sessionTimeoutMsMin}`,
    'maxSessionTimeout=120000',
    'maxClientCnxns=0',
    'admin.enableServer=false',
  ];
}

async function startAll(servers: readonly ZooKeeperServer[]): Promise<void> {
  try {
    await Promise.all(servers.map((server) => server.start()));
  } catch (error) {
    await Promise.all(servers.map((server) => server.dispose()));
    throw error;
  }
}

/** Prepares a server without starting it. `files` are written to its data directory. */
async function createServer(
  main: string,
  port: number,
  lines: readonly string[],
  files: Readonly<Record<string, string>> = {},
): Promise<ZooKeeperServer> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-zookeeper-'));
  const config = join(directory, 'zoo.cfg');
  const data = join(directory, 'data');
  await mkdir(data);
  for (const [name, text] of Object.entries(files)) await writeFile(join(data, name), text);
  await writeFile(config, `${[`dataDir=${data}`, `clientPort=${port}`, ...lines].join('\n')}\n`);
  let child: ChildProcess | null = null;

  const start = async (): Promise<void> => {
    let output = '';
    // The server holds only a few nodes, so use a small heap and the quick JIT compiler to start in about a second.
    const flags = ['-Xmx96m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];
    const program = `org.apache.zookeeper.server.${main}`;
    const started = spawn('java', [...flags, '-cp', ZOOKEEPER_JAR, program, config], {
      cwd: directory,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child = started;
    for (const stream of [started.stdout, started.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        output = (output + chunk.toString()).slice(-OUTPUT_MAX);
      });
    }
    await until('ZooKeeper is ready', START_MS, async () => {
      if (started.exitCode !== null) throw new GiveUp(`ZooKeeper exited: ${output}`);
      return (await sendCommand(port, 'srvr')).includes('Mode: ');
    });
  };
  const stop = async (): Promise<void> => {
    const running = child;
    child = null;
    if (running === null || running.exitCode !== null || running.signalCode !== null) return;
    const exit = new Promise((resolve) => running.once('exit', resolve));
    running.kill('SIGKILL');
    await exit;
  };

  return {
    address: `127.0.0.1:${port}`,
    port,
    start,
    stop,
    pause: () => void child?.kill('SIGSTOP'),
    resume: () => void child?.kill('SIGCONT'),
    wipe: () => rm(data, { recursive: true, force: true }),
    dispose: async () => {
      await stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Sends a four-letter command and returns the response. */
async function sendCommand(port: number, word: string): Promise<string> {
  return await new Promise((resolve, reject) => {
    let response = '';
    const socket = createConnection({ host: '127.0.0.1', port }, () => socket.write(word));
    socket.setTimeout(2_000, () => socket.destroy(new Error('ZooKeeper did not respond')));
    socket.on('data', (chunk) => {
      response += chunk.toString('latin1');
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(response));
  });
}
