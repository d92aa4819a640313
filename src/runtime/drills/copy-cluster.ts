import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { formatAge } from '../../base/duration.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { EtcdOptions } from '../../protocol/launch.ts';
import { NONE } from '../../protocol/options/declined.ts';
import { neededDiskMb } from '../../protocol/options/disk-and-memory.ts';
import { flagsOf } from '../../protocol/options/etcd-options.ts';
import { createSchedulerClient } from '../http/scheduler-client.ts';
import { type LocalTrial, startLocalTrial } from '../trial/local-up.ts';
import { startLocalCluster } from '../trial/start-local-cluster.ts';
import type { CopyDirectory } from './copy-directory.ts';
import { CopyError } from './copy-error.ts';
import { openEtcdAccess } from './etcd-access.ts';
import type { EtcdAccess } from './etcd3-client.ts';

/** A healthy cluster on a local Mesos, with one spare agent. Closing it removes its files. */
export interface CopyCluster extends LocalTrial {
  readonly archiveDirectory: string;
  readonly access: EtcdAccess;
}

export interface CopyPlan {
  readonly home: Pick<CopyDirectory, 'path' | 'environment'>;
  readonly size: number;
  readonly tuning: EtcdOptions;
  readonly etcd: string;
  /** The file with the operator's data, or `null` for an empty cluster. */
  readonly snapshot: string | null;
  /** Whether the members and the scheduler turn away other users of this machine. The master always does. */
  readonly isClosed: boolean;
  readonly schedulerArgs: readonly string[];
}

const NAME = 'drill';
/** Unlike in a trial, nobody else has a reason to read the master's state. */
const ALL_REALMS = ['scheduler', 'readonly', 'readwrite'] as const;
const MIB = 1024 ** 2;
const START_MS = 120_000;
/** A slow disk copies the data to every member at this rate. */
const BYTES_PER_MS = 2_000;

export async function startCopyCluster(plan: CopyPlan, signal: AbortSignal): Promise<CopyCluster> {
  const { home, size, tuning, snapshot } = plan;
  const archiveDirectory = path.join(home.path, 'archive');
  const quotaMb = Math.ceil(tuning.quotaBytes / MIB);
  const secret = randomBytes(24).toString('hex');
  const secretFile = path.join(home.path, 'secret');
  await mkdir(home.path);
  await writeFile(secretFile, secret, { mode: 0o600 });
  const trial = await startLocalTrial(
    {
      directory: home.path,
      keep: false,
      size,
      agents: size + 1,
      port: 0,
      isBare: true,
      environment: home.environment,
      member: { mem: 256 + quotaMb, disk: neededDiskMb(null, tuning.quotaBytes) },
      schedulerArgs: [
        `--framework-name=${NAME}`,
        `--api-token-file=${secretFile}`,
        `--tls=${plan.isClosed ? 'required' : 'off'}`,
        `--archive=${archiveDirectory}`,
        `--archive-key-file=${NONE}`,
        `--etcd-binary=${plan.etcd}`,
        '--allow-untested-etcd',
        ...flagsOf(tuning),
        ...(snapshot === null ? [] : [`--initial-snapshot=${snapshot}`]),
        ...plan.schedulerArgs,
      ],
    },
    signal,
    (mesos) => startLocalCluster({ ...mesos, access: { ...mesos.access, realms: ALL_REALMS } }),
  );
  const closeTrial = async (): Promise<void> => {
    await trial.close();
    await rm(home.path, { recursive: true, force: true, maxRetries: 5 });
  };
  try {
    await awaitHealthy(trial, Math.ceil(START_MS + tuning.quotaBytes / BYTES_PER_MS), signal);
    const api = createSchedulerClient(trial.apiUrl, { token: secret });
    const { access, close } = await openEtcdAccess(api);
    return { ...trial, api, archiveDirectory, access, close: async () => await close().finally(closeTrial) };
  } catch (error) {
    await closeTrial();
    throw error;
  }
}

async function awaitHealthy(trial: LocalTrial, limitMs: number, signal: AbortSignal): Promise<void> {
  let problem: string | null = `the scheduler did not respond within ${formatAge(limitMs)}`;
  const isDecided = ({ health, size, blocked, recovery }: PublishedView): boolean => {
    const failure = recovery.running?.jobs.find((job) => job.problem !== null)?.problem ?? null;
    const isHealthy = health.state === 'healthy' && health.healthyVoters === size;
    const waiting = `it was not healthy after ${formatAge(limitMs)}: ${blocked[0]?.message ?? health.state}`;
    problem = isHealthy ? null : (failure ?? waiting);
    return isHealthy || failure !== null;
  };
  await trial.follow(isDecided, AbortSignal.any([signal, AbortSignal.timeout(limitMs)]));
  signal.throwIfAborted();
  if (problem !== null) throw new CopyError('not-started', `the drill cluster did not start: ${problem}`);
}
