import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describeError } from '../src/base/errors.ts';
import type {
  LocalCluster,
  LocalClusterOptions,
  LocalClusterWorld,
} from '../src/local/cluster/local-cluster.ts';
import { startLocalCluster } from '../src/runtime/trial/start-local-cluster.ts';
import { PROGRAM } from './built-program.ts';
import { createApacheMesos, type Isolation } from './real-mesos/apache-mesos.ts';
import { SET_UP_REPEATED } from './wait.ts';

/** The Apache Mesos installation directories. Each contains `sbin/`, `libexec/mesos` and `lib/`. */
export const MESOS_HOMES = (process.env['MESOS_DIR'] ?? '').split(':');
/** The vitest projects that run against Apache Mesos set this to `posix` or `linux`. */
const ISOLATION = (process.env['ETCD_MESOS_TEST_ON'] ?? '') as Isolation | '';

/** Whether the tests run against Apache Mesos instead of the built-in local Mesos. */
export const isRealMesos = ISOLATION !== '';
/** Whether each container has its own mount namespace, into which Mesos mounts the container's volumes. */
export const hasOwnMounts = ISOLATION === 'linux';

export interface MesosOptions extends LocalClusterOptions, Pick<LocalClusterWorld, 'programs'> {
  /** The command that runs the local Mesos. Defaults to the current build. */
  readonly program?: readonly [string, ...string[]];
}

/**
 * Starts masters and agents on this machine, using Apache Mesos if configured and the local Mesos otherwise.
 * @param environment the environment for agents and their tasks. Defaults to the test process's environment.
 * @param home the Apache Mesos installation directory. Defaults to the first entry in MESOS_DIR.
 */
export async function startMesos(
  options: MesosOptions,
  environment: Readonly<Record<string, string | undefined>> = process.env,
  home = MESOS_HOMES[0] ?? '',
): Promise<LocalCluster> {
  const cluster = { program: [process.execPath, PROGRAM] as const, ...options, environment };
  if (ISOLATION === '') return await startTwiceAtMost(cluster);
  if (!existsSync(join(home, 'sbin/mesos-master'))) {
    throw new Error(`MESOS_DIR is not an Apache Mesos installation: '${home}' has no sbin/mesos-master`);
  }
  const programs = createApacheMesos({ home, isolation: ISOLATION, path: environment['PATH'] ?? '' });
  return await startTwiceAtMost({ ...cluster, programs });
}

/** This is the only thing that a test repeats: nothing has been asserted yet. scripts/check counts the lines. */
async function startTwiceAtMost(options: Parameters<typeof startLocalCluster>[0]): Promise<LocalCluster> {
  try {
    return await startLocalCluster(options);
  } catch (error) {
    const reason = describeError(error);
    if (!/was not ready after|no master was elected within/.test(reason)) throw error;
    console.log(`${SET_UP_REPEATED}${reason}`);
    return await startLocalCluster(options);
  }
}
