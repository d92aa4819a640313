import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { sandboxOf } from '../containers/sandbox.ts';
import { readStoredAgent } from './agent-files.ts';

/*
 * An agent's HTTP port. It refuses everybody, like a real agent that requires a login and has no users. For tests, it can
 * serve the sandboxes to anyone instead, as a real agent does by default.
 */

export interface FileApiOptions {
  readonly ip: string;
  readonly port: number;
  readonly workDirectory: string;
  readonly servesFiles: boolean;
  readonly logger: Logger;
}

type Answer = readonly [status: number, body?: string | Buffer];

const SANDBOX_PATH = /^\/frameworks\/[^/]+\/executors\/([^/]+)\/runs\/latest(\/.*)?$/;

/** Listens until the process exits. The agent runs its tasks even if the port cannot be opened. */
export function openFileApi({ ip, port, workDirectory, servesFiles, logger }: FileApiOptions): void {
  const server = createServer((request, response) => {
    if (!servesFiles)
      return void response.writeHead(401, { 'www-authenticate': 'Basic realm="mesos-agent"' }).end();

    void answerTo(request.url ?? '', workDirectory)
      .catch((): Answer => [404])
      .then(([status, body]) => response.writeHead(status).end(body));
  });

  server.on('error', (error) => logger.warn('agent has no HTTP port', { error }));
  server.listen(port, ip);
}

/** Rejects if the path leads nowhere. */
async function answerTo(target: string, workDirectory: string): Promise<Answer> {
  const { pathname, searchParams } = new URL(target, 'http://agent');
  if (pathname !== '/files/browse' && pathname !== '/files/download') return [501];

  const asked: string = searchParams.get('path') ?? '';
  const [, taskId = '', rest = ''] = SANDBOX_PATH.exec(asked) ?? [];
  const task = readStoredAgent(workDirectory)?.checkpoint.tasks.find(
    (one) => one.task.task_id.value === taskId,
  );
  if (task === undefined) return [404];

  // A link may not lead out of the sandbox, but a volume's link stands for a mount.
  const home: string = await realpath(workDirectory);
  const sandbox: string = sandboxOf(home, { ...task, taskId });
  const path: string = await realpath(join(sandbox, rest));
  if (![sandbox, join(home, 'volumes')].some((top) => `${path}/`.startsWith(`${top}/`))) return [400];

  if (pathname === '/files/browse') return [200, JSON.stringify(await listingOf(path, asked))];
  return (await stat(path)).isFile() ? [200, await readFile(path)] : [400];
}

/** Like Mesos, it follows links, and leaves out those that lead nowhere. */
async function listingOf(directory: string, asked: string): Promise<readonly object[]> {
  const entries: object[] = [];

  for (const name of await readdir(directory).catch(() => [])) {
    const found = await stat(join(directory, name)).catch(() => null);
    if (found !== null)
      entries.push({
        path: join(asked, name),
        size: found.size,
        mode: found.isDirectory() ? 'drwx------' : '-rw-------',
      });
  }

  return entries;
}
