import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { etcdProcesses, reservationsOfMaster, taskProcesses, tasksOfMaster } from '../e2e/etcd-on-mesos.ts';
import { until } from '../wait.ts';

const transport = createHttpTransport();

/** An executor exits shortly after its task. */
const EXECUTOR_END_MS_MAX = 10_000;

export async function expectNoLeftovers(...args: Parameters<typeof leftovers>): Promise<void> {
  await until('nothing is left', EXECUTOR_END_MS_MAX, async () => {
    expect(await leftovers(...args)).toEqual([]);
    return true;
  });
}

/**
 * Tasks, reservations, volumes and processes of the service that still exist, except those on the lost
 * agents.
 */
async function leftovers(
  mesos: LocalCluster,
  view: PublishedView,
  lost: readonly number[],
): Promise<readonly unknown[]> {
  const lostIds = new Set(lost.map((index) => mesos.agentId(index)));
  const tasks = [...(await tasksOfMaster(mesos, transport))].filter(
    ([, { agentId }]) => !lostIds.has(agentId),
  );
  const reservations = [...(await reservationsOfMaster(mesos, transport))].filter(
    ([, { agentId }]) => !lostIds.has(agentId),
  );
  const volumes = mesos.agents.flatMap(({ directory: work }, index) =>
    lost.includes(index) ? [] : volumesIn(work),
  );
  const clusterId = view.cluster ?? '';
  return [...tasks, ...reservations, ...volumes, ...taskProcesses(clusterId), ...etcdProcesses(clusterId)];
}

function volumesIn(workDirectory: string): readonly string[] {
  const roles = join(workDirectory, 'volumes', 'roles');
  try {
    // Search recursively, because a role with slashes may map to one escaped directory or to nested directories.
    return readdirSync(roles, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name));
  } catch {
    return [];
  }
}
