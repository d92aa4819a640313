import { expect } from 'vitest';
import type { LocalCluster } from '../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../src/protocol/api/view.ts';
import { hasOwnMounts, isRealMesos } from './mesos-under-test.ts';

interface Entry {
  readonly path: string;
  readonly mode: string;
  readonly size: number;
}

/** etcd's log files are larger, and so is its program. */
const FILE_BYTES_MAX = 1024 ** 2;

/** Downloads the members' sandboxes and volumes from agents that serve files, and expects no key among them. */
export async function expectNoKeyServed(mesos: LocalCluster, { framework }: PublishedView): Promise<void> {
  const files = new Map<string, string>();

  for (const [index, { ip, port }] of mesos.agents.entries()) {
    for (const { taskId } of mesos.tasks(index).filter((task) => /^etcd-\d+__/.test(task.taskId)))
      await download(
        `http://${ip}:${port}`,
        `/frameworks/${framework.id}/executors/${taskId}/runs/latest`,
        files,
      );
  }

  const paths: readonly string[] = [...files.keys()];
  // Apache Mesos serves a volume only if it has mounted it.
  if (!isRealMesos || hasOwnMounts)
    expect(paths).toContainEqual(expect.stringMatching(/\/tls\/credentials\.json$/));
  expect(paths.filter((path) => /PRIVATE KEY-----(\n|\\+n)MI/.test(files.get(path) ?? ''))).toEqual([]);
  expect(paths.filter((path) => path.endsWith('/tls/seal'))).toEqual([]);
}

async function download(agent: string, directory: string, files: Map<string, string>): Promise<void> {
  const ask = (route: string, path: string): Promise<Response> =>
    fetch(`${agent}/files/${route}?path=${encodeURIComponent(path)}`, {
      signal: AbortSignal.timeout(30_000),
    });

  const listing: Response = await ask('browse', directory);
  if (!listing.ok) return;

  for (const { path, mode, size } of (await listing.json()) as readonly Entry[]) {
    if (mode.startsWith('d')) await download(agent, path, files);
    else if (size <= FILE_BYTES_MAX) files.set(path, await (await ask('download', path)).text());
  }
}
