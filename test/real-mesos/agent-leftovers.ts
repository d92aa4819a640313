import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';

/* Removes the cgroups and work directory mounts that a killed agent with linux isolation leaves behind. */

const HIERARCHIES = '/sys/fs/cgroup';
const EXIT_MS_MAX = 30_000;
const POLL_MS = 20;

/** Whether this machine has cgroups v1 with one hierarchy per controller, as Mesos requires. */
export function hasControlGroups(): boolean {
  return existsSync(join(HIERARCHIES, 'freezer'));
}

/** Returns a unique cgroup name for an agent. Agents that share a cgroup would kill each other's tasks. */
export function controlGroupOf(workDirectory: string): string {
  return `etcd-mesos-${createHash('sha256').update(workDirectory).digest('hex').slice(0, 12)}`;
}

export function removeAgentLeftovers(workDirectory: string): void {
  for (const mount of mountsIn(workDirectory).toReversed()) spawnSync('umount', ['--lazy', mount]);
  for (const controller of readdirSync(HIERARCHIES)) {
    removeControlGroup(join(HIERARCHIES, controller, controlGroupOf(workDirectory)));
  }
}

/** Mount points in the order in which they were mounted. */
function mountsIn(directory: string): readonly string[] {
  const lines = readFileSync('/proc/self/mountinfo', 'utf8').split('\n');
  const points = lines.map((line) => line.split(' ')[4] ?? '');
  return points.filter((point) => point === directory || point.startsWith(`${directory}/`));
}

/** Removes a cgroup, children first. The files in a cgroup cannot be deleted, but `rmdir` removes them. */
function removeControlGroup(path: string): void {
  if (!existsSync(path)) return;
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeControlGroup(join(path, entry.name));
  }
  awaitEmpty(path);
  rmdirSync(path);
}

/** A killed process shows no environment any more, and so counts as gone, before its last thread leaves the cgroup. */
function awaitEmpty(path: string): void {
  const endMs = performance.now() + EXIT_MS_MAX;
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));

  while (readFileSync(join(path, 'tasks'), 'utf8') !== '' && performance.now() < endMs) {
    Atomics.wait(neverNotified, 0, 0, POLL_MS);
  }
}
