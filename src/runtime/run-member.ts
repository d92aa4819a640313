import { flushCompileCache } from 'node:module';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import * as z from 'zod';
import { BUILD_ID, VERSION } from '../base/build.ts';
import type { Clock, HttpTransport } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import { listenHosts } from '../etcd/arguments.ts';
import { createLogin, type Login } from '../etcd/login.ts';
import type { EtcdClient } from '../etcd/port.ts';
import { checkEtcd } from '../member/etcd-check.ts';
import { etcdEnvironment } from '../member/etcd-command.ts';
import { createFileCredentials, type EtcdTrial, type FileCredentials } from '../member/file-credentials.ts';
import { createFileVolume, type FileVolumeOptions } from '../member/file-volume.ts';
import {
  CONNECTIONS_MAX,
  listenForSchedulers,
  type MemberServer,
  MemberServerError,
} from '../member/http-server.ts';
import { createPortGuard } from '../member/port-guard.ts';
import { createProcOrphans } from '../member/proc-orphans.ts';
import type { JobWork } from '../member/recovery/job-runner.ts';
import { createSupervisor, type Supervisor, type SupervisorOptions } from '../member/supervisor.ts';
import {
  FLAGS_VARIABLE,
  LAUNCH_VARIABLE,
  type Launch,
  launchSchema,
  MEMORY_VARIABLE,
  withFlags,
} from '../protocol/launch.ts';
import { ETCD_OWN_FILES, OPEN_FILES_ADVICE } from '../protocol/open-files.ts';
import { parsePublicOrderKey } from '../protocol/signature.ts';
import { removeProgram, runsFromVolume, withEtcdVerified } from './artifact/program-on-volume.ts';
import { withFailureLogs } from './log/failure-logs.ts';
import { rotateLogs } from './log/log-rotation.ts';
import { createLogger } from './log/logger.ts';
import { createSystemClock } from './machine/clock.ts';
import { fitConnections, readOpenFilesLimit } from './machine/open-files.ts';
import { createProcesses } from './machine/processes.ts';
import { keepDatabaseCached, memoryBytesOf } from './member/database-cache.ts';
import { watchFreeSpace } from './member/free-space-watch.ts';
import { createMemberReports, createRecentLogs } from './member/member-reports.ts';
import { withWorkingSetpriv } from './member/own-setpriv.ts';
import { createPasswordHolder } from './password/member-password.ts';
import { StartError } from './start-error.ts';
import { tryWithEtcd } from './tls/etcd-trial.ts';

/**
 * Runs `etcd-mesos run-member`, a member's supervisor, with the configuration in {@link LAUNCH_VARIABLE}. The
 * supervisor logs JSON to stdout and forwards etcd's log to stderr. Resolves once `signal` has aborted and etcd has
 * exited. Rejects with a {@link StartError}, an `EtcdBinaryError`, an `OrderKeyError` or an `OrphanError`.
 */
export async function runMember(options: {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The sandbox of the task. */
  readonly workDirectory: string;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { workDirectory, environment } = options;
  const launch = withFlags(readLaunch(environment[LAUNCH_VARIABLE]), environment[FLAGS_VARIABLE]);
  const schedulerKey = parsePublicOrderKey(launch.schedulerKey);
  const recent = createRecentLogs();
  const log = createLogger({ level: 'info', onLine: recent.supervisor.add }).child({
    slot: launch.slot,
    task: launch.task,
  });
  const openFilesMax = readOpenFilesLimit();
  assertEnoughFiles(openFilesMax);
  const clock = createSystemClock();
  const processes = withFailureLogs(createProcesses(), { directory: workDirectory, clock, log });
  const stop = new AbortController();
  const signal = AbortSignal.any([options.signal, stop.signal]);
  const run = { program: launch.etcdBinary, expectedVersion: launch.etcdVersion, cwd: workDirectory, signal };
  const { version, warnings, env } = await withWorkingSetpriv(
    etcdEnvironment(launch, environment),
    workDirectory,
    (tried) => checkEtcd({ processes, clock: runningClock(clock) }, { ...run, env: tried }),
  );
  for (const warning of warnings) log.warn('known defect', { warning });
  const volumePath = path.resolve(workDirectory, launch.volume.path);
  const isOnVolume = runsFromVolume(path.resolve(workDirectory, launch.etcdBinary), volumePath);
  if (!isOnVolume) {
    removeProgram(volumePath).catch((error: unknown) =>
      log.warn('could not remove an unused program', { error }),
    );
  }
  const hosts = listenHosts(launch.host, localAddresses());
  const connectionsMax = fitConnections(CONNECTIONS_MAX, openFilesMax, log);
  const volume = createFileVolume(volumePath, volumeOptions(launch, workDirectory));
  const credentials = createFileCredentials(
    () => volume.roots().data,
    log,
    clock,
    (reason) => stop.abort(reason),
    etcdTrialOf(launch, workDirectory, env),
  );
  const password = createPasswordHolder();
  const loadClients = createClientLoader(clock, credentials, createLogin(password.secret, clock));
  let jobs: JobWork | null = null;
  const parts: SupervisorOptions = {
    launch,
    schedulerKey,
    clock,
    processes: isOnVolume ? withEtcdVerified(processes, volumePath, (error) => stop.abort(error)) : processes,
    volume,
    credentials,
    password,
    loadJobs: async () => {
      const { createMemberJobs } = await importJobs(isOnVolume ? stop : null);
      jobs ??= createMemberJobs(parts, volume, credentials);
      return jobs;
    },
    orphans: createOrphans(launch, volumePath, runningClock(clock)),
    etcd: async (url) => (await loadClients()).connect(url),
    log,
    etcdLog: (line) => {
      recent.etcd.add(line);
      process.stderr.write(`${line}\n`);
    },
    killSelf,
    freeBytes: () => freeBytes(),
    build: `${VERSION}+${BUILD_ID}`,
    etcdVersion: version,
    warnings,
    listenHosts: hosts,
    openFilesMax: Number.isFinite(openFilesMax) ? openFilesMax : undefined,
    workDirectory,
    environment: env,
  };
  const supervisor = createSupervisor(parts);
  const freeBytes = watchFreeSpace(volume, supervisor.ready, clock, signal);
  void rotateLogs({ directory: workDirectory, clock, log }, signal);
  const running = supervisor.run(signal);
  try {
    const guard = createPortGuard(credentials, schedulerKey, clock);
    const http = async (): Promise<HttpTransport> => (await loadClients()).http;
    const reports = createMemberReports({ launch, clock, status: () => supervisor.status(), http, recent });
    const server = await serve(supervisor, running, { launch, hosts, connectionsMax, guard, reports, log });
    // Asking for the status before the supervisor is ready would make a new TLS key.
    void cacheDatabase(supervisor, parts, memoryBytesOf(environment[MEMORY_VARIABLE]), signal);
    await running;
    await server?.close();
    stop.signal.throwIfAborted();
  } finally {
    stop.abort();
    await running;
  }
}

function etcdTrialOf(
  { etcdBinary }: Launch,
  sandbox: string,
  env: SupervisorOptions['environment'],
): EtcdTrial {
  const program = etcdBinary.includes('/') ? path.resolve(sandbox, etcdBinary) : etcdBinary;
  return (server) => tryWithEtcd({ program, env, parent: sandbox }, server);
}

function cacheDatabase(
  supervisor: Supervisor,
  { clock, log, volume }: SupervisorOptions,
  memoryBytes: number,
  signal: AbortSignal,
): Promise<void> {
  const running = (): { pid: number; database: string } | null => {
    const { etcd, identity } = supervisor.status();
    if (etcd?.pid == null || identity === null) return null;
    return { pid: etcd.pid, database: path.join(volume.dataDirectory(identity.epoch), 'member/snap/db') };
  };
  return keepDatabaseCached({ clock, log, etcd: running, memoryBytes }, signal);
}

function killSelf(): never {
  process.kill(process.pid, 'SIGKILL');
  // The first process of a Docker container cannot signal itself.
  process.exit(137);
}

function assertEnoughFiles(openFilesMax: number): void {
  if (openFilesMax > ETCD_OWN_FILES) return;
  const message = `the limit of open files is ${openFilesMax}, but etcd needs ${ETCD_OWN_FILES} and one for each client`;
  throw new StartError('few-open-files', message, { hint: `${OPEN_FILES_ADVICE}.` });
}

/** @param stop ends the task if the code cannot be loaded. The next task notices the damage and downloads it again. */
async function importJobs(stop: AbortController | null): Promise<typeof import('./member/member-jobs.ts')> {
  try {
    return await import('./member/member-jobs.ts');
  } catch (error) {
    stop?.abort(error);
    throw error;
  }
}

/** Returns a function that imports the etcd client on first use. This way, the import does not delay etcd's start. */
function createClientLoader(
  clock: Clock,
  credentials: FileCredentials,
  login: Login,
): () => Promise<{ connect(url: string): EtcdClient; readonly http: HttpTransport }> {
  const load = async () => {
    const [{ createEtcdClient }, { createConnector }] = await Promise.all([
      import('../etcd/client.ts'),
      import('./http/connector.ts'),
    ]);
    // Save the compile cache now. Node.js would save it only on a normal exit, but a fast start matters most after a
    // crash.
    flushCompileCache();
    const connector = createConnector({ identity: credentials.clientIdentity, login });
    const connect = (url: string): EtcdClient => {
      login.forget();
      return createEtcdClient(connector.etcd(url), clock, connector.http);
    };
    return { connect, http: connector.http };
  };
  let loaded: ReturnType<typeof load> | null = null;
  return () => (loaded ??= load());
}

function volumeOptions({ wal, storage }: Launch, sandbox: string): FileVolumeOptions {
  const location = { sandbox, storage: storage ?? ('persistent' as const) };
  return wal === undefined ? { location } : { location, walPath: path.resolve(sandbox, wal.path) };
}

/** Parses the configuration of a member's task. Throws a {@link StartError}. */
export function readLaunch(text: string | undefined): Launch {
  const hint = 'Do not start run-member yourself. The scheduler starts it as a Mesos task.';
  if (text === undefined || text === '') {
    throw new StartError('launch-unusable', `${LAUNCH_VARIABLE} is not set`, { hint });
  }
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (cause) {
    throw new StartError('launch-unusable', `${LAUNCH_VARIABLE} is not JSON`, { cause, hint });
  }
  const parsed = launchSchema.safeParse(json);
  if (parsed.success) return parsed.data;
  throw new StartError('launch-unusable', `${LAUNCH_VARIABLE}: ${z.prettifyError(parsed.error)}`, { hint });
}

/** Starts the HTTP server once the volume has been read. Before that, the server would report an empty volume. */
async function serve(
  supervisor: Supervisor,
  running: Promise<void>,
  options: Omit<Parameters<typeof listenForSchedulers>[0], 'supervisor' | 'port'> & {
    readonly launch: Launch;
  },
): Promise<MemberServer | null> {
  await Promise.race([supervisor.ready, running]);
  const { launch, ...server } = options;
  try {
    return await listenForSchedulers({ ...server, supervisor, port: launch.ports.supervisor });
  } catch (error) {
    if (!(error instanceof MemberServerError)) throw error;
    const holder = supervisor.status().problem;
    const code = error.code === 'port-in-use' ? 'port-in-use' : 'cannot-listen';
    throw new StartError(code, holder === null ? error.message : `${error.message}; ${holder}`, {
      cause: error,
      hint:
        code === 'port-in-use'
          ? 'Mesos allocated the port to this task. Check whether a process outside Mesos is using it.'
          : 'The host needs the agent’s address, and 127.0.0.1 even if its network has only IPv6.',
    });
  }
}

function createOrphans(launch: Launch, volumePath: string, clock: Clock) {
  const { cluster, seat, ports } = launch;
  return createProcOrphans({
    clock,
    cluster,
    seat,
    volumePath,
    ports: [ports.supervisor, ports.client, ports.peer],
    ownPid: process.pid,
    kill: (pid, signal) => process.kill(pid, signal),
  });
}

function localAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map(({ address }) => address));
}
