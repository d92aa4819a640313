import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { LocalCluster, LocalClusterOptions } from '../src/local/cluster/local-cluster.ts';
import { startLocalCluster } from '../src/runtime/trial/start-local-cluster.ts';
import { PROGRAM } from './built-program.ts';
import { createApacheMesos, type Isolation } from './real-mesos/apache-mesos.ts';

/** The folder of each Apache Mesos, which contains `sbin/`, `libexec/mesos` and `lib/`. */
export const MESOS_HOMES = (process.env['MESOS_DIR'] ?? '').split(':');
/** Set by the vitest projects that run tests on an Apache Mesos; `posix` or `linux`. */
const ISOLATION = (process.env['ETCD_MESOS_TEST_ON'] ?? '') as Isolation | '';

/** Whether these tests run on an Apache Mesos instead of the local one. */
export const isRealMesos = ISOLATION !== '';
/** Whether each container has its own mounts, so that volumes appear in it wherever they are. */
export const hasOwnMounts = ISOLATION === 'linux';

export interface MesosOptions extends LocalClusterOptions {
  /** The command that runs the local Mesos. Defaults to the current build. */
  readonly program?: readonly [string, ...string[]];
}

/**
 * Starts masters and agents on this machine: those of the local Mesos, or of an Apache Mesos if the tests run
 * on one.
 * @param environment of agents and their tasks; default: that of the tests.
 * @param home folder of the Apache Mesos; default: the first one in MESOS_DIR.
 */
export async function startMesos(
  options: MesosOptions,
  environment: Readonly<Record<string, string | undefined>> = process.env,
  home = MESOS_HOMES[0] ?? '',
): Promise<LocalCluster> {
  const cluster = { program: [process.execPath, PROGRAM] as const, ...options, environment };
  if (ISOLATION === '') return await startLocalCluster(cluster);
  if (!existsSync(join(home, 'sbin/mesos-master'))) {
    throw new Error(`MESOS_DIR names no Apache Mesos: '${home}' has no sbin/mesos-master`);
  }
  const programs = createApacheMesos({ home, isolation: ISOLATION, path: environment['PATH'] ?? '' });
  return await startLocalCluster({ ...cluster, programs });
}
