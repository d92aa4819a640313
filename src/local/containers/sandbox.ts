import { mkdirSync, statSync, symlinkSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type ContainerSpec, parentContainer } from './container-runtime.ts';

/** The number of finished tasks whose sandboxes are kept for debugging. The oldest sandboxes are deleted first. */
const ENDED_SANDBOXES_MAX = 50;

/** Returns a task's sandbox directory. In a task group, this directory is inside the executor's sandbox. */
export function sandboxOf(
  workDirectory: string,
  task: { readonly taskId: string; readonly executorId?: string | undefined; readonly containerId: string },
): string {
  const { taskId, executorId, containerId } = task;
  const parent = parentContainer(containerId);
  const sandboxes = join(workDirectory, 'sandboxes');
  if (parent === null || executorId === undefined) return join(sandboxes, taskId, containerId);
  return join(sandboxes, executorId, parent, 'containers', containerId.slice(parent.length + 1));
}

export function linkVolumes(volumes: ContainerSpec['volumes'], sandbox: string): void {
  for (const { containerPath, hostPath } of volumes) link(hostPath, join(sandbox, containerPath));
}

/**
 * Links directories from the executor's sandbox into the task's sandbox. As in Mesos, missing directories are created.
 */
export function linkParentPaths(
  paths: NonNullable<ContainerSpec['parentPaths']>,
  parentSandbox: string,
  sandbox: string,
): void {
  for (const { containerPath, parentPath } of paths) {
    const target = join(parentSandbox, parentPath);
    mkdirSync(target, { recursive: true });
    link(target, join(sandbox, containerPath));
  }
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path);
}

/** Deletes the oldest sandboxes, except those of the `running` containers. */
export async function removeOldSandboxes(workDirectory: string, running: readonly string[]): Promise<void> {
  const sandboxes = join(workDirectory, 'sandboxes');
  const ended: { path: string; changedMs: number }[] = [];
  for (const task of await readdir(sandboxes).catch(() => [])) {
    for (const container of await readdir(join(sandboxes, task)).catch(() => [])) {
      const path = join(sandboxes, task, container);
      const state = statSync(path, { throwIfNoEntry: false });
      if (state !== undefined && !running.includes(container)) ended.push({ path, changedMs: state.mtimeMs });
    }
  }
  ended.sort((left, right) => right.changedMs - left.changedMs);
  for (const { path } of ended.slice(ENDED_SANDBOXES_MAX)) await rm(path, { recursive: true, force: true });
}
