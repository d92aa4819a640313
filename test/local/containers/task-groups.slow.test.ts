import { existsSync, mkdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ContainerSpec, GroupSpec } from '../../../src/local/containers/container-runtime.ts';
import { identify, isAlive } from '../../../src/local/containers/process-table.ts';
import { createContainerWorld, shell, until } from '../container-world.ts';

let world: ReturnType<typeof createContainerWorld>;
beforeEach(() => {
  world = createContainerWorld();
});
afterEach(() => world.end());

function group(tasks: Readonly<Record<string, string>>, rest: Partial<ContainerSpec> = {}): GroupSpec {
  const specs = Object.entries(tasks).map(([name, command]) => shell(`pod.${name}`, command, rest));
  return { containerId: 'pod', executorId: 'executor', volumes: [], tasks: specs };
}

const sandbox = (task: string, file: string) =>
  join(world.directory, 'sandboxes', 'executor', 'pod', 'containers', task, file);

test('a failed task kills only its own group, and the executor exits after the last task', async () => {
  const { runtime, first, kinds } = world.start();
  runtime.launchGroup(group({ a: 'exec sleep 600', b: 'exec sleep 600' }));
  await first('pod.a', 'running');
  await first('pod.b', 'running');
  runtime.launchGroup(group({ c: 'exit 5', d: 'exec sleep 600' }));
  expect(await first('pod.c', 'exited')).toMatchObject({ code: 5, killed: false });
  expect(await first('pod.d', 'exited')).toMatchObject({ signal: 'SIGTERM', killed: true });
  expect(kinds('pod.a')).toEqual(['starting', 'running']);
  expect(kinds('pod')).toEqual([]);
  runtime.kill('pod.a', 1000);
  expect(await first('pod.a', 'exited')).toMatchObject({ killed: true });
  expect(await first('pod.b', 'exited')).toMatchObject({ killed: true });
  expect(await first('pod', 'executor-ended')).toMatchObject({ status: 0 });
  expect(runtime.handledEvents()).toEqual({});
});

test('a task that finishes leaves its group running', async () => {
  const { runtime, first, kinds } = world.start();
  runtime.launchGroup(group({ a: 'exit 0', b: 'exec sleep 600' }));
  await first('pod.a', 'exited');
  await first('pod.b', 'running');
  runtime.kill('pod.b', 1000);
  await first('pod', 'executor-ended');
  expect(kinds('pod.b')).toEqual(['starting', 'running', 'killing', 'exited']);
});

test('task events carry the task’s PID', async () => {
  const { runtime, first } = world.start();
  runtime.launchGroup(group({ a: 'echo $$ > pid; exec sleep 600' }));
  expect(await first('pod.a', 'starting')).toMatchObject({ executorPid: null });
  const { executorPid } = await first('pod.a', 'running');
  await until('its pid', () => existsSync(sandbox('a', 'pid')) && readFileSync(sandbox('a', 'pid'), 'utf8'));
  expect(Number(readFileSync(sandbox('a', 'pid'), 'utf8'))).toBe(executorPid);
});

test('a volume appears in the executor’s sandbox, and in a task’s sandbox on request', async () => {
  const { runtime, first } = world.start();
  const hostPath = join(world.directory, 'volume');
  mkdirSync(hostPath);
  const volumes = [{ containerPath: 'data', hostPath }];
  const parentPaths = [{ containerPath: 'data', parentPath: 'data' }];
  runtime.launchGroup({ ...group({ a: 'touch data/x' }, { parentPaths }), volumes });
  expect(await first('pod.a', 'exited')).toMatchObject({ code: 0 });
  expect(existsSync(join(hostPath, 'x'))).toBe(true);
  expect(readlinkSync(sandbox('a', 'data'))).toBe(
    join(world.directory, 'sandboxes', 'executor', 'pod', 'data'),
  );
  await first('pod', 'executor-ended');
  const without = world.start();
  without.runtime.launchGroup({
    containerId: 'pod2',
    executorId: 'executor',
    volumes,
    tasks: [shell('pod2.a', 'touch data/x')],
  });
  expect(await without.first('pod2.a', 'exited')).toMatchObject({ code: 1 });
});

test('killing an executor kills its tasks, and the executor’s event is reported last', async () => {
  const { runtime, first, events } = world.start();
  runtime.launchGroup(group({ a: 'exec sleep 600' }));
  const { executorPid } = await first('pod.a', 'running');
  const task = identify(executorPid);
  const executor = JSON.parse(
    readFileSync(join(world.directory, 'containers', 'pod', 'executor.json'), 'utf8'),
  ) as { pid: number };
  process.kill(executor.pid, 'SIGKILL');
  expect(await first('pod', 'executor-ended')).toMatchObject({ status: 9 });
  await until('the task is gone', () => task !== null && !isAlive(task));
  expect(events.at(-1)?.containerId).toBe('pod');
});

test('a restarted agent recovers the executor and its tasks', async () => {
  const before = world.start();
  before.runtime.launchGroup(group({ a: 'exec sleep 600' }));
  await before.first('pod.a', 'running');
  const taken = before.runtime.handledEvents();
  before.runtime.close();
  const after = world.start();
  after.runtime.recover([{ containerId: 'pod', handled: taken['pod'] ?? 0, isShared: true }]);
  after.runtime.launchGroup(group({ b: 'exec sleep 600' }));
  await after.first('pod.b', 'running');
  after.runtime.kill('pod.a', 1000);
  after.runtime.kill('pod.b', 1000);
  await after.first('pod', 'executor-ended');
  expect(after.kinds('pod.a')).toEqual(['killing', 'exited']);
});

test('a failed fetch fails the group, and the executor exits if it has no other group', async () => {
  const { runtime, first, kinds } = world.start();
  const command = { value: 'true', uris: [{ value: '/no/such/file' }] };
  runtime.launchGroup(group({ a: '', b: '' }, { command }));
  await first('pod', 'executor-ended');
  expect([kinds('pod.a'), kinds('pod.b')]).toEqual([['fetch-failed'], ['fetch-failed']]);
});

test('a group terminates if it is destroyed, or killed before it starts', async () => {
  const { runtime, first, kinds } = world.start();
  runtime.launchGroup(group({ a: 'exec sleep 600', b: 'exec sleep 600' }));
  runtime.kill('pod.b', 0);
  await first('pod', 'executor-ended');
  expect([kinds('pod.a'), kinds('pod.b')]).toEqual([['exited'], ['exited']]);
  runtime.launchGroup({
    containerId: 'pod2',
    executorId: 'executor',
    volumes: [],
    tasks: [shell('pod2.c', 'exec sleep 600')],
  });
  await first('pod2.c', 'running');
  runtime.destroy('pod2');
  await first('pod2', 'executor-ended');
});
