import { execFile } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  createReadStream,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { type BuiltArtifact, buildArtifact } from '../../src/runtime/artifact/artifact.ts';
import { endpointAt } from '../member-access.ts';
import { startMesos } from '../mesos-under-test.ts';
import { findProgram, lacks, skipWithout } from '../needs.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { etcdProcesses, readRecord, taskProcesses, votersOf } from './etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from './scheduler-process.ts';

const ROOT = resolve(import.meta.dirname, '../..');
/** The only programs required on an agent host. Every Linux base system includes them. */
const BASE_SYSTEM = [
  'sh',
  'sha256sum',
  'tar',
  'gzip',
  'ln',
  'mkdir',
  'mkfifo',
  'rm',
  'sort',
  'stat',
  'setpriv',
  'mount',
  'umount',
];
const LIMIT_MS = 120_000;

let top = '';
let artifact: BuiltArtifact;
let directory = '';
let cluster: LocalCluster;
let scheduler: SchedulerProcess;
let cleanups: (() => Promise<unknown>)[] = [];

beforeAll(async () => {
  if (lacks('etcd', 'etcdctl')) return;
  await promisify(execFile)(process.execPath, [join(ROOT, 'scripts/build.ts')]);
  top = mkdtempSync(join(tmpdir(), 'etcd-mesos-artifact-'));
  artifact = await buildArtifact({ cacheDirectory: top });
});
afterAll(() => {
  if (top !== '') rmSync(top, { recursive: true, force: true });
});

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'etcdctl', ...BASE_SYSTEM);
  directory = mkdtempSync(join(top, 'trial-'));
  mkdirSync(join(directory, 'bin'));
  for (const name of BASE_SYSTEM) symlinkSync(findProgram(name) ?? '', join(directory, 'bin', name));
  // Tasks inherit this PATH from the agent, so they cannot find a preinstalled node, etcd or etcd-mesos.
  cluster = await startMesos(
    {
      directory: join(directory, 'mesos'),
      agents: [{ hostname: 'agent-1', cpus: 1, memMb: 1024, diskMb: 4096 }],
    },
    { PATH: join(directory, 'bin') },
  );
  cleanups = [() => cluster.close()];
});
afterEach(async () => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
});

function start(...args: readonly string[]): void {
  scheduler = startScheduler({
    masterUrl: cluster.masterUrl,
    directory,
    args: ['--cluster-size', '1', '--cpus', '0.1', '--mem', '256', '--disk', '2048', ...args],
  });
  cleanups.push(() => scheduler.stop());
}

test('a member downloads node, etcd-mesos and etcd from the scheduler, and uses no preinstalled copies', async () => {
  start('--artifact-file', artifact.path);
  const record = await until('the voter', LIMIT_MS, async () => {
    await scheduler.view();
    const now = readRecord(stateOf(directory));
    return now.epoch.phase === 'formed' && (await votersOf(now)).size === 1 ? now : null;
  });
  const [seat] = record.seats;
  if (seat === undefined) throw new Error('no seat');
  const { sandbox } = cluster.tasks(0).find(({ taskId }) => taskId === seat.task) ?? { sandbox: '' };
  const supervisors = [...taskProcesses(record.cluster).values()].flat();
  const etcds = etcdProcesses(record.cluster).map(({ pid }) => pid);
  const programs = [...etcds, ...supervisors]
    .map((pid) => readlinkSync(`/proc/${pid}/exe`))
    // Exclude the Mesos executor, which has the same environment variables as its task.
    .filter((program) => basename(program) !== 'mesos-executor');
  // The shell keeps running so that it can clean up the sandbox when the supervisor exits.
  const shell = realpathSync(findProgram('sh') ?? '');
  expect(programs.map((program) => program.replace(/.*\/(?=etcd-mesos-program\/)/, '')).toSorted()).toEqual([
    shell,
    'etcd-mesos-program/bin/etcd',
    'etcd-mesos-program/bin/node',
  ]);
  await until('the download to be removed', LIMIT_MS, () => !readdirSync(sandbox).includes('etcd-mesos.tar'));
  expect((await scheduler.view()).members[0]).toMatchObject({
    role: 'voter',
    healthy: true,
    etcdVersion: artifact.etcdVersion,
  });
  expect(readPin(record.seats[0]?.pinned.artifact ?? '')).toEqual({
    id: `sha256:${artifact.sha256}`,
    etcd: artifact.etcdVersion,
    source: { from: 'scheduler' },
    filesSha256: artifact.filesSha256,
  });

  const client = createKvClient(endpointAt(clientUrlOf(seat)), clock);
  cleanups.push(async () => client.close());
  await client.put('greeting', 'hello', AbortSignal.timeout(10_000));
  const [found] = await client.range('greeting', 'greeting~', 1, AbortSignal.timeout(10_000));
  expect(found?.value).toBe('hello');
});

test('a relaunch runs the program on the volume, and downloads it again only if it is damaged', async () => {
  start('--artifact-file', artifact.path);
  const first = await servingTask(null);
  const client = createKvClient(endpointAt(clientUrlOf(first.seat)), clock);
  cleanups.push(async () => client.close());
  await client.put('greeting', 'hello', AbortSignal.timeout(10_000));
  const [program = ''] = globSync(join(cluster.directory, 'agents/agent-1/volumes/**/etcd-mesos-program'));
  const unpackedAt = () => statSync(join(program, 'bin/node')).ctimeMs;
  const cacheFiles = () => readdirSync(join(program, 'lib/.compile-cache'), { recursive: true }).toSorted();
  const before = [unpackedAt(), cacheFiles()];

  process.kill(first.supervisorPid, 'SIGKILL');
  const second = await servingTask(first.seat.task);
  expect([unpackedAt(), cacheFiles()]).toEqual(before);
  expect(second.seat.launches).toBe(2);

  appendFileSync(join(program, 'lib/etcd-mesos.js'), 'damage');
  process.kill(second.supervisorPid, 'SIGKILL');
  const third = await servingTask(second.seat.task);
  expect(readFileSync(join(program, 'lib/etcd-mesos.js'), 'utf8')).not.toMatch(/damage$/);

  // This time the supervisor survives, and finds out when it restarts etcd.
  rmSync(program, { recursive: true });
  process.kill(third.etcdPid, 'SIGKILL');
  const fourth = await servingTask(third.seat.task);
  expect(fourth.seat.id).toBe(first.seat.id);
  const [found] = await until('a read', LIMIT_MS, () =>
    client.range('greeting', 'greeting~', 1, AbortSignal.timeout(10_000)).catch(() => null),
  );
  expect(found?.value).toBe('hello');
});

/** Waits until the member is healthy in a task other than `before`. */
async function servingTask(before: string | null) {
  return await until('the member to serve', LIMIT_MS, async () => {
    const [member] = (await scheduler.view()).members;
    const record = readRecord(stateOf(directory));
    const seat = record.seats.find(({ task }) => task === member?.task && task !== before);
    const supervisorPid = cluster.tasks(0).find(({ taskId }) => taskId === seat?.task)?.taskPid;
    const etcdPid = etcdProcesses(record.cluster)[0]?.pid;
    if (member?.healthy !== true || seat === undefined || supervisorPid == null || etcdPid === undefined)
      return null;
    return record.epoch.phase === 'formed' ? { seat, supervisorPid, etcdPid } : null;
  });
}

test('nothing runs from a tarball with the wrong checksum', async () => {
  const bytes = readFileSync(artifact.path);
  // Flip one bit in the middle.
  const middle = bytes.byteLength >> 1;
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle);
  const tampered = join(directory, 'tampered.tar.gz');
  writeFileSync(tampered, bytes);
  const uri = await serveFile(tampered);
  start('--artifact-uri', uri, '--artifact-sha256', artifact.sha256);

  const view = await until('the task to fail', LIMIT_MS, async () => {
    const now = await scheduler.view();
    return now.members.some(({ mesosState }) => mesosState === 'TASK_FAILED') ? now : null;
  });
  expect(view.members[0]?.problem).toMatch(
    'TASK_FAILED: Command exited with status 9: the downloaded tarball has the wrong checksum',
  );
  expect(view.health.healthyVoters).toBe(0);
  const record = readRecord(stateOf(directory));
  expect(etcdProcesses(record.cluster)).toEqual([]);
  const agent = join(cluster.directory, 'agents/agent-1');
  const files = readdirSync(agent, { recursive: true }).map(String);
  // The member may have been relaunched by now, so read the output of all its tasks.
  const outputs = files
    .filter((path) => path.endsWith('/stderr'))
    .map((path) => readFileSync(join(agent, path)));
  expect(outputs.join('')).toContain('etcd-mesos.tar: checksum mismatch');
});

async function serveFile(path: string): Promise<string> {
  const server = createServer((_request, response) => void createReadStream(path).pipe(response));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(async () => {
    server.close();
    server.closeAllConnections();
    await once(server, 'close');
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/etcd-mesos.tar.gz`;
}
