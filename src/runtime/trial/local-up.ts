import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import type { LocalCluster, LocalClusterOptions } from '../../local/cluster/local-cluster.ts';
import type { LocalAccess } from '../../local/cluster/local-masters.ts';
import { claimPorts, isPortFree } from '../../local/cluster/port-range.ts';
import { replaceFile } from '../../member/durable-file.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { roleAndPrincipalOf } from '../../protocol/options/option-defaults.ts';
import { createSchedulerClient, type SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { uninstallNoteIn } from '../state/file-state-store.ts';
import { startLocalCluster } from './start-local-cluster.ts';
import { openTrialDirectory, type TrialDirectory } from './trial-directory.ts';
import { startTrialScheduler, type TrialScheduler } from './trial-scheduler.ts';
import {
  createSecret,
  protectionOf,
  type TrialSettings,
  typedOptions,
  writeSettings,
} from './trial-settings.ts';

export interface LocalUpOptions {
  /** The local cluster's work directory. If `null`, a temporary directory is created. */
  readonly directory: string | null;
  /** Whether to keep the temporary directory on exit. */
  readonly keep: boolean;
  readonly size: number;
  readonly agents: number;
  /** The scheduler's API port, or 0 for any free port. If `null`, the default port is tried first. */
  readonly port: number | null;
  /** Extra scheduler options, which override the trial cluster's defaults. */
  readonly schedulerArgs: readonly string[];
  /** The environment of the agents and the scheduler. Defaults to `process.env`. */
  readonly environment?: NodeJS.ProcessEnv;
  /** The memory and disk of one member, in MiB. The default suits an empty cluster. */
  readonly member?: { readonly mem: number; readonly disk: number };
  /** Whether only {@link schedulerArgs} decide on TLS and backups. Mesos admits no stranger in either case. */
  readonly isBare?: boolean;
  /** A token with which proxies get their certificates. */
  readonly proxyToken?: string;
}

export interface MesosLogin {
  readonly principal: string;
  readonly secret: string;
}

/** A trial cluster, which consists of a local Mesos and a scheduler. */
export interface LocalTrial {
  readonly cluster: LocalCluster;
  readonly directory: string;
  /** With this, another framework can register with the master. */
  readonly mesosLogin: MesosLogin;
  readonly api: SchedulerClient;
  /** `http://127.0.0.1:<port>` */
  readonly apiUrl: string;
  /**
   * Polls the cluster status and passes it to `onView`, until `onView` returns true or `signal` aborts. If the
   * scheduler is killed, restarts it. Rejects with a `LocalTrialError` if the scheduler exits on its own.
   */
  follow(onView: (view: PublishedView) => boolean, signal: AbortSignal): Promise<void>;
  killScheduler(): Promise<void>;
  /** Kills the scheduler with SIGKILL, and starts another one at the same address. Later ones keep `moreArgs`. */
  restartScheduler(...moreArgs: readonly string[]): Promise<void>;
  /** Stops all processes and waits for them to exit. */
  close(): Promise<void>;
}

/** The port that CLI commands try first when they look for a scheduler. */
const DEFAULT_PORT = 23_400;
const POLL_MS = 250;
/** The resources of one member. */
const MEMBER = { cpus: 0.1, mem: 256, disk: 1024 } as const;
/** An agent can also host a replacement member, and keep the volumes of members that have left. */
const MEMBERS_PER_AGENT = 4;

/**
 * Starts the master, the agents and the scheduler. On failure, it stops them all and rejects with a `CodedError`.
 * @param startMesos starts the master and agents. The default uses the built-in local Mesos.
 */
export async function startLocalTrial(
  options: LocalUpOptions,
  signal: AbortSignal,
  startMesos: (
    options: LocalClusterOptions & { readonly access: LocalAccess },
  ) => Promise<LocalCluster> = startLocalCluster,
): Promise<LocalTrial> {
  const directory = await openTrialDirectory({ ...options, members: options.size });
  const { mesosLogin, access, settings } = await prepareAccess(directory, options);
  const { environment = process.env } = options;
  const member = { ...MEMBER, ...options.member };
  const agents = Array.from({ length: options.agents }, (_, index) => ({
    hostname: `agent-${index + 1}`,
    cpus: 1,
    memMb: MEMBERS_PER_AGENT * member.mem,
    diskMb: MEMBERS_PER_AGENT * member.disk,
  }));
  // Reserve the API port so that new agents do not choose it. Skip this on a restart, because the agents must get their
  // previous port ranges back.
  const apiPort = options.port ?? DEFAULT_PORT;
  const held = apiPort === 0 || existsSync(directory.configFile) ? null : await claimPorts(apiPort, apiPort);
  const mesos = { directory: directory.mesos, agents, access, environment };
  const cluster = await startMesos(mesos).finally(() => held?.release());
  const ended = new AbortController();
  let scheduler: TrialScheduler | null = null;
  let args = options.schedulerArgs;
  const startScheduler = async (port: number): Promise<number> => {
    await writeSettings(directory, {
      ...settings,
      master: cluster.masterUrl,
      port,
      'cluster-size': options.size,
      ...member,
    });
    scheduler = startTrialScheduler({
      configFile: directory.configFile,
      logFile: path.join(directory.path, 'scheduler.log'),
      args,
      environment,
    });
    return await scheduler.port(AbortSignal.any([signal, ended.signal]));
  };
  const close = async (): Promise<void> => {
    ended.abort();
    await scheduler?.stop();
    await cluster.close();
    await directory.release();
  };
  try {
    // Like `start`, this command asks for a cluster, also after an uninstall.
    await rm(uninstallNoteIn(directory.stateDir), { force: true });
    const port = await startScheduler(options.port ?? ((await isPortFree(DEFAULT_PORT)) ? DEFAULT_PORT : 0));
    const apiUrl = `http://127.0.0.1:${port}`;
    const api = createSchedulerClient(apiUrl);
    const follow: LocalTrial['follow'] = async (onView, until) => {
      const clock = createSystemClock();
      while (!until.aborted) {
        const end = scheduler?.end() ?? null;
        if (end?.exitedOnItsOwn === true) throw end.error;
        if (end !== null) await startScheduler(port);
        // Ignore errors, because the request can fail while the scheduler is starting or busy.
        const view = await api.view().catch(() => null);
        if (view !== null && onView(view)) return;
        await clock.sleep(POLL_MS, until);
      }
    };
    const killScheduler = async (): Promise<void> => await scheduler?.stop('SIGKILL');
    const restartScheduler: LocalTrial['restartScheduler'] = async (...moreArgs) => {
      await killScheduler();
      args = [...new Set([...args, ...moreArgs])];
      await startScheduler(port);
    };
    return {
      cluster,
      directory: directory.path,
      mesosLogin,
      api,
      apiUrl,
      follow,
      killScheduler,
      restartScheduler,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Makes the secrets of the local Mesos, which are new at each start, and the scheduler's settings that go with them. */
async function prepareAccess(
  directory: TrialDirectory,
  { schedulerArgs, isBare = false, proxyToken }: LocalUpOptions,
): Promise<{
  readonly mesosLogin: MesosLogin;
  readonly access: LocalAccess;
  readonly settings: TrialSettings;
}> {
  const write = async (name: string, text: string): Promise<string> => {
    const file = path.join(directory.keys, name);
    await replaceFile(file, `${text}\n`);
    return file;
  };

  // The principal is part of the reservations, so the master must accept the one that the scheduler chooses.
  const typed = typedOptions(schedulerArgs);
  const mesosLogin = { principal: roleAndPrincipalOf(typed).principal ?? '', secret: createSecret() };
  const access: LocalAccess = {
    credentials: { [mesosLogin.principal]: mesosLogin.secret },
    realms: ['scheduler', 'changes'],
    agentSecretFile: await write('agent.secret', createSecret()),
  };

  const settings: TrialSettings = {
    'secret-file': await write('mesos.secret', mesosLogin.secret),
    ...(proxyToken !== undefined && { 'api-roles-file': await write('roles', `${proxyToken} proxy proxy`) }),
    ...(!isBare && (await protectionOf(directory, typed))),
  };

  return { mesosLogin, access, settings };
}
