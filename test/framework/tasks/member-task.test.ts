import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, test } from 'vitest';
import { ownershipOf } from '../../../src/framework/mesos/labels.ts';
import {
  launchOf,
  type MemberTaskInput,
  memberTaskInfoOf,
  memorySharesOf,
  TASK_VARIABLE,
} from '../../../src/framework/tasks/member-task.ts';
import { LAUNCH_VARIABLE, launchSchema } from '../../../src/protocol/launch.ts';
import { launchOf1 } from '../../protocol/protocol-1.ts';
import { until } from '../../wait.ts';
import { CONFIG, seat } from '../fixtures.ts';

const URI = {
  kind: 'uri',
  uri: 'http://10.0.0.9:8080/v1/artifact/etcd-mesos.tar.gz',
  sha256: 'a'.repeat(64),
} as const;

const IMAGE = { kind: 'image', image: 'etcd-mesos:0.1.0', etcdVersion: '3.6.17' } as const;

function input(changes: Partial<MemberTaskInput> = {}): MemberTaskInput {
  return {
    framework: CONFIG.framework,
    artifact: CONFIG.artifact,
    owner: ownershipOf(seat(), { framework: 'etcd', cluster: 'cluster-1', epoch: 1 }),
    seat: seat(),
    schedulerKey: 'a2V5',
    killGraceMs: 10_000,
    resources: [{ name: 'cpus', type: 'SCALAR', scalar: { value: 0.5 } }],
    ...changes,
  };
}

describe('the task of a member', () => {
  it.each([
    ['from an archive', input({ artifact: URI })],
    ['from an image', input({ artifact: { ...IMAGE, containerizer: 'mesos' } })],
    ['in docker', input({ artifact: { ...IMAGE, containerizer: 'docker' } })],
    ['from a checkout', input()],
  ])('%s has not changed', async (what, given) => {
    const json = JSON.stringify(memberTaskInfoOf(given), null, 2);
    await expect(`${json}\n`).toMatchFileSnapshot(`../../data/golden/task-${what.replaceAll(' ', '-')}.json`);
  });

  it('has a launch document that supervisors accept, and no secrets', () => {
    expect(launchSchema.parse(launchOf(input()))).toEqual(launchOf(input()));
    expect(launchOf1.parse(launchOf(input()))).toEqual(launchOf(input()));
    const variables = memberTaskInfoOf(input()).command?.environment?.variables.map(({ name }) => name);
    expect(variables).toEqual([LAUNCH_VARIABLE, TASK_VARIABLE, 'GOMEMLIMIT']);
  });

  it('quotes paths for the shell', () => {
    const artifact = { kind: 'checkout', node: "/o'pt/my node", entry: '/x;y', etcdBinary: 'etcd' } as const;
    expect(memberTaskInfoOf(input({ artifact })).command?.value).toBe(
      `exec '/o'\\''pt/my node' --max-old-space-size=64 '/x;y' run-member`,
    );
  });
});

describe('the command that unpacks a tarball', () => {
  let sandbox = '';
  beforeEach(async () => {
    sandbox = await mkdtemp(join(tmpdir(), 'etcd-mesos-task-'));
  });
  afterEach(async () => {
    await rm(sandbox, { recursive: true });
  });
  const run = promisify(execFile);

  /** Creates a fake downloaded tarball whose `node` prints its arguments. Returns the tarball's SHA-256. */
  async function fetched(work = 'echo "$@"', interpreter = '#!/bin/sh'): Promise<string> {
    const root = join(sandbox, 'etcd-mesos');
    await mkdir(join(root, 'bin'), { recursive: true });
    await writeFile(join(root, 'bin/node'), `${interpreter}\n${work}\n`, { mode: 0o755 });
    await run('tar', ['-czf', 'etcd-mesos.tar.gz', 'etcd-mesos'], { cwd: sandbox });
    await rm(root, { recursive: true });
    const { stdout } = await run('sha256sum', ['etcd-mesos.tar.gz'], { cwd: sandbox });
    return stdout.slice(0, 64);
  }
  const commandFor = (sha256: string): string =>
    memberTaskInfoOf(input({ artifact: { ...URI, sha256 } })).command?.value ?? '';

  it('runs a tarball with the right checksum', async () => {
    const { stdout } = await run('sh', ['-c', commandFor(await fetched())], { cwd: sandbox });
    expect(stdout).toBe('--max-old-space-size=64 ./etcd-mesos/lib/etcd-mesos.js run-member\n');
  });

  it('does not run a tarball with another checksum', async () => {
    await fetched();
    const wrong = createHash('sha256').update('another').digest('hex');
    await expect(run('sh', ['-c', commandFor(wrong)], { cwd: sandbox })).rejects.toMatchObject({
      code: 9,
      stderr: expect.stringContaining('FAILED'),
    });
    expect(await readdir(sandbox)).toEqual([]);
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)(
    'removes everything except the logs when the task ends by %s',
    async (signal) => {
      const task = spawn('sh', ['-c', commandFor(await fetched('exec sleep 60'))], {
        cwd: sandbox,
        detached: true,
        stdio: 'ignore',
      });
      await writeFile(join(sandbox, 'stdout'), 'a line');
      await until(
        'the program to run',
        5_000,
        async () => !(await readdir(sandbox)).includes('etcd-mesos.tar.gz'),
      );
      expect(await readdir(sandbox)).toContain('etcd-mesos');
      // Like Mesos, send SIGTERM to every process in the task.
      process.kill(-(task.pid ?? Number.NaN), signal === 'SIGTERM' ? signal : 0);
      task.kill(signal);
      await until(
        'the program to be removed',
        5_000,
        async () => (await readdir(sandbox)).join() === 'stdout',
      );
    },
  );

  it('removes a program that cannot run', async () => {
    const command = commandFor(await fetched('', '#!/no/such/interpreter'));
    await expect(run('sh', ['-c', command], { cwd: sandbox })).rejects.toThrow();
    await until('the program to be removed', 5_000, async () => (await readdir(sandbox)).length === 0);
  });
});

test.each([256, 320, 448, 2048, 65_536])('supervisor and etcd together use at most %i MiB', (memMb) => {
  const { supervisorHeapMb, etcdMb } = memorySharesOf(memMb);
  expect(supervisorHeapMb).toBeLessThan(128);
  expect(etcdMb).toBeGreaterThanOrEqual(64);
  expect(128 + etcdMb).toBeLessThan(memMb);
});
