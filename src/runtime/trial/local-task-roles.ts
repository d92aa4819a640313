import { runExecutor } from '../../local/containers/executor.ts';
import { runReaper } from '../../local/containers/reaper.ts';
import { createSystemClock } from '../machine/clock.ts';

/*
 * This module is kept small because every task waits for an executor to start, and every local cluster runs a reaper.
 */

/** Runs `etcd-mesos local executor`. */
export async function runLocalExecutor(options: { readonly directory: string }): Promise<void> {
  await runExecutor({ directory: options.directory, clock: createSystemClock() });
  process.exit(0);
}

/** Runs `etcd-mesos local reaper`. */
export async function runLocalReaper(options: { readonly cluster: string }): Promise<void> {
  await runReaper({ cluster: options.cluster, clock: createSystemClock() });
  process.exit(0);
}
