import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { LocalCluster, LocalClusterOptions } from '../../local/cluster/local-cluster.ts';
import { claimPorts, isPortFree } from '../../local/cluster/port-range.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { createSchedulerClient, type SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { uninstallNoteIn } from '../state/file-state-store.ts';
import { startLocalCluster } from './start-local-cluster.ts';
import { openTrialDirectory, type TrialDirectory } from './trial-directory.ts';
import { startTrialScheduler, type TrialScheduler } from './trial-scheduler.ts';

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
}

/** A trial cluster, which consists of a local Mesos and a scheduler. */
export interface LocalTrial {
  readonly cluster: LocalCluster;
  readonly directory: string;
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
  startMesos: (options: LocalClusterOptions) => Promise<LocalCluster> = startLocalCluster,
): Promise<LocalTrial> {
  const directory = await openTrialDirectory({ ...options, members: options.size });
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
  const mesos = { directory: path.join(directory.path, 'mesos'), agents, environment };
  const cluster = await startMesos(mesos).finally(() => held?.release());
  const ended = new AbortController();
  let scheduler: TrialScheduler | null = null;
  let args = options.schedulerArgs;
  const startScheduler = async (port: number): Promise<number> => {
    await writeConfig(directory, {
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
    await rm(uninstallNoteIn(stateDirIn(directory)), { force: true });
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

const stateDirIn = (directory: TrialDirectory): string => path.join(directory.path, 'state');

/** Writes the defaults to a config file, so that the user's command-line options can override them. */
async function writeConfig(
  directory: TrialDirectory,
  given: Readonly<Record<string, string | number>>,
): Promise<void> {
  const settings = {
    ...given,
    listen: '127.0.0.1',
    hostname: '127.0.0.1',
    artifact: 'checkout',
    'state-dir': stateDirIn(directory),
  };
  await writeFile(directory.configFile, `${JSON.stringify(settings, null, 2)}\n`);
}
