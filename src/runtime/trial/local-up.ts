import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { LocalCluster, LocalClusterOptions } from '../../local/cluster/local-cluster.ts';
import { isPortFree } from '../../local/cluster/port-range.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { createSchedulerClient, type SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { startLocalCluster } from './start-local-cluster.ts';
import { openTrialDirectory, type TrialDirectory } from './trial-directory.ts';
import { startTrialScheduler, type TrialScheduler } from './trial-scheduler.ts';

export interface LocalUpOptions {
  /** `null`: a new one in the system's temporary directory. */
  readonly directory: string | null;
  /** A temporary directory is not removed at the end. */
  readonly keep: boolean;
  readonly size: number;
  readonly agents: number;
  /** The port of the scheduler's API. 0: any free one; `null`: the usual one if it is free. */
  readonly port: number | null;
  /** Options for the scheduler. They override those of the trial. */
  readonly schedulerArgs: readonly string[];
}

/** A local Mesos with a scheduler on it. */
export interface LocalTrial {
  readonly cluster: LocalCluster;
  readonly directory: string;
  readonly api: SchedulerClient;
  /** `http://127.0.0.1:<port>` */
  readonly apiUrl: string;
  /**
   * Calls `look` with every new view until it returns true or `signal` aborts. Restarts a scheduler that was killed.
   * Rejects with a `LocalTrialError` when the scheduler ends by itself.
   */
  follow(look: (view: PublishedView) => boolean, signal: AbortSignal): Promise<void>;
  /** Ends all processes and waits for it. */
  close(): Promise<void>;
}

/** The first port at which commands look for a scheduler. */
const USUAL_PORT = 23_400;
const LOOK_MS = 250;
/** An agent has room for a member and for its replacement. */
const MEMBER = { cpus: 0.1, mem: 256, disk: 1024 } as const;
const AGENT = { cpus: 1, memMb: 1024, diskMb: 4096 } as const;

/**
 * Starts master, agents and scheduler. Rejects with a coded error; then nothing is left running.
 * @param startMesos starts master and agents; default: those of the local Mesos
 */
export async function startLocalTrial(
  options: LocalUpOptions,
  signal: AbortSignal,
  startMesos: (options: LocalClusterOptions) => Promise<LocalCluster> = startLocalCluster,
): Promise<LocalTrial> {
  const directory = await openTrialDirectory({ ...options, members: options.size });
  const agents = Array.from({ length: options.agents }, (_, index) => ({
    hostname: `agent-${index + 1}`,
    ...AGENT,
  }));
  const cluster = await startMesos({ directory: path.join(directory.path, 'mesos'), agents });
  const ended = new AbortController();
  let scheduler: TrialScheduler | null = null;
  const startScheduler = async (port: number): Promise<number> => {
    await writeConfig(directory, { master: cluster.masterUrl, port, 'cluster-size': options.size });
    scheduler = startTrialScheduler({
      configFile: directory.configFile,
      logFile: path.join(directory.path, 'scheduler.log'),
      args: options.schedulerArgs,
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
    const port = await startScheduler(options.port ?? ((await isPortFree(USUAL_PORT)) ? USUAL_PORT : 0));
    const apiUrl = `http://127.0.0.1:${port}`;
    const api = createSchedulerClient(apiUrl);
    const follow: LocalTrial['follow'] = async (look, until) => {
      const clock = createSystemClock();
      while (!until.aborted) {
        const end = scheduler?.end() ?? null;
        if (end?.isByItself === true) throw end.error;
        if (end !== null) await startScheduler(port);
        // There is none just after the start, and a busy scheduler may be late.
        const view = await api.view().catch(() => null);
        if (view !== null && look(view)) return;
        await clock.sleep(LOOK_MS, until);
      }
    };
    return { cluster, directory: directory.path, api, apiUrl, follow, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** A file, because options on the command line override those in it. */
async function writeConfig(
  directory: TrialDirectory,
  given: Readonly<Record<'master' | 'port' | 'cluster-size', string | number>>,
): Promise<void> {
  const settings = {
    ...given,
    ...MEMBER,
    listen: '127.0.0.1',
    hostname: '127.0.0.1',
    artifact: 'checkout',
    'state-dir': path.join(directory.path, 'state'),
  };
  await writeFile(directory.configFile, `${JSON.stringify(settings, null, 2)}\n`);
}
