import { runExecutor } from '../../local/containers/executor.ts';
import { runReaper } from '../../local/containers/reaper.ts';
import { createSystemClock } from '../machine/clock.ts';

/* Keep this module's imports to a minimum. It is loaded by every task's executor and every local cluster's reaper. */

export async function runLocalExecutor(options: { readonly directory: string }): Promise<void> {
  await runExecutor({ directory: options.directory, clock: createSystemClock() });
  process.exit(0);
}

export async function runLocalReaper(options: { readonly cluster: string }): Promise<void> {
  await runReaper({ cluster: options.cluster, clock: createSystemClock() });
  process.exit(0);
}
