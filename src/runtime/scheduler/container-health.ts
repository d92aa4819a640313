import { once } from 'node:events';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { get, type IncomingMessage } from 'node:http';
import { describeError } from '../../base/errors.ts';
import { listeningUrls } from '../machine/listening-urls.ts';

/** Shorter than the health check timeout in docker/Dockerfile, so that Docker can record why the check failed. */
const ANSWER_MS_MAX = 5_000;

export interface ContainerHealth {
  readonly isHealthy: boolean;
  readonly reason: string;
}

/**
 * Checks /v1/liveness of the scheduler or backup follower in this container. Asks the kernel for its address, because
 * the configured port may be 0, or the options file may have changed since the start. A container without either
 * counts as healthy. It runs a member, which Mesos checks, or a command that needs no check.
 */
export async function checkContainerHealth(): Promise<ContainerHealth> {
  const pid = await findServer();
  if (pid === null) return { isHealthy: true, reason: 'this container runs no scheduler or follower' };
  const results = await Promise.all((await listeningUrls(pid)).map((url) => probe(`${url}/v1/liveness`)));
  const best = results.find(({ isHealthy }) => isHealthy) ?? results[0];
  return best ?? { isHealthy: false, reason: 'etcd-mesos is not listening yet' };
}

async function probe(url: string): Promise<ContainerHealth> {
  try {
    // fetch() is not used, because it refuses ports that browsers block, such as 10080.
    const request = get(url, { agent: false, signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.destroy();
    return { isHealthy: response.statusCode === 200, reason: `${url} answered ${response.statusCode}` };
  } catch (error) {
    return { isHealthy: false, reason: `${url} did not answer: ${describeError(error)}` };
  }
}

async function findServer(): Promise<number | null> {
  const ownMounts = await readlink('/proc/self/ns/mnt');
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const commandLine = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (!/^[^\0]*node\0.*etcd-mesos(\.js)?\0(scheduler|backup\0follow)\0/.test(commandLine)) continue;
    // A container that shares the host's PID namespace also sees the schedulers of other containers. Compare mount
    // namespaces to skip those schedulers.
    if ((await readlink(`/proc/${pid}/ns/mnt`).catch(() => null)) === ownMounts) return Number(pid);
  }
  return null;
}
