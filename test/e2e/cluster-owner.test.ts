import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { identify, isAlive, readProcessTable } from '../../src/local/containers/process-table.ts';
import { until } from '../local/container-world.ts';
import { hasControlGroups, removeAgentLeftovers } from '../real-mesos/agent-leftovers.ts';

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-owner-'));
});
afterEach(() => {
  // The killed owner cannot clean up. Agents leave mounts and cgroups behind only with linux isolation.
  const agents = join(directory, 'agents');
  if (hasControlGroups()) for (const name of readdirSync(agents)) removeAgentLeftovers(join(agents, name));
  rmSync(directory, { recursive: true, force: true });
});

/** Returns the processes whose command line contains `path`, which includes the master and the agents. */
function processesOf(path: string): number[] {
  return [...readProcessTable().keys()].filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(path);
    } catch {
      return false;
    }
  });
}

test('a local cluster stops when its owner is killed, even while an agent is paused', async () => {
  const owner = spawn(process.execPath, [join(import.meta.dirname, 'cluster-owner.ts'), directory], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [chunk] = (await Promise.race([once(owner.stdout, 'data'), once(owner, 'exit')])) as [Buffer];
  const { taskPid } = JSON.parse(chunk.toString()) as { taskPid: number };
  const task = identify(taskPid);
  const reapers = [...readProcessTable().values()].filter(({ parentPid }) => parentPid === owner.pid);
  expect(task !== null && isAlive(task)).toBe(true);
  expect(processesOf(directory).length).toBeGreaterThan(1);
  owner.kill('SIGKILL');
  await until(
    'all processes to exit',
    () => processesOf(directory).length === 0 && task !== null && !isAlive(task),
  );
  await until('the reaper to exit', () => !reapers.some(isAlive));
});
