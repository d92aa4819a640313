import type { Clock } from '../../base/ports.ts';
import { killUntilGone, type ProcessTable, processesWithVariable, processTree } from './process-table.ts';

/** The delay between attempts to kill the processes. */
const PAUSE_MS = 10;

/** The environment variable that identifies all processes of a local cluster. Child processes inherit it. */
export const CLUSTER_VARIABLE = 'ETCD_MESOS_LOCAL_CLUSTER';
/** The environment variable that identifies all processes of one simulated host. */
export const HOST_VARIABLE = 'ETCD_MESOS_LOCAL_HOST';

/**
 * Returns the processes that have the given environment variable, plus their process trees. The trees are needed to
 * find daemons that have cleared their environment.
 */
export function markedProcesses(table: ProcessTable, variable: string, value: string): ReadonlySet<number> {
  return processTree(table, processesWithVariable(table, `${variable}=${value}`));
}

/**
 * Waits for the parent process to exit (which closes stdin), then kills the cluster's remaining processes. The reaper
 * runs in its own session so that it can clean up even if the parent is killed.
 */
export async function runReaper(options: { readonly cluster: string; readonly clock: Clock }): Promise<void> {
  const { stdin } = process;
  await new Promise<void>((resolve) => {
    stdin.once('end', resolve).once('error', () => resolve());
    stdin.resume();
  });
  await killUntilGone(
    (table) => markedProcesses(table, CLUSTER_VARIABLE, options.cluster),
    () => options.clock.sleep(PAUSE_MS),
  );
}
