import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type LocalCluster,
  type LocalClusterOptions,
  type LocalClusterWorld,
  startLocalCluster as startWith,
} from '../../local/cluster/local-cluster.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { listeningUrls } from '../machine/listening-urls.ts';
import { createSystemRandom } from '../machine/random.ts';

/**
 * Starts a local cluster whose processes are terminated when this process exits.
 * @param options.program defaults to {@link thisProgram}
 * @param options.environment the environment for masters, agents and tasks. Defaults to `process.env`.
 */
export async function startLocalCluster(
  options: LocalClusterOptions & Partial<Pick<LocalClusterWorld, 'program' | 'programs' | 'environment'>>,
): Promise<LocalCluster> {
  const http = createHttpTransport();
  const cluster = await startWith(options, {
    program: options.program ?? thisProgram(),
    ...(options.programs === undefined ? {} : { programs: options.programs }),
    environment: options.environment ?? process.env,
    clock: createSystemClock(),
    random: createSystemRandom(),
    ids: createSystemIds(),
    http,
    listeningUrls,
  }).catch(async (error: unknown) => {
    await http.close();
    throw error;
  });
  return {
    ...cluster,
    close: async () => {
      await cluster.close();
      await http.close();
    },
  };
}

/** Returns the command line that runs this same `etcd-mesos` program in a new process. */
export function thisProgram(): [string, ...string[]] {
  const source = join(import.meta.dirname, '../../cli/main.ts');
  const isSource = import.meta.filename.endsWith('.ts') && existsSync(source);
  return [process.execPath, isSource ? source : (process.argv[1] ?? source)];
}
