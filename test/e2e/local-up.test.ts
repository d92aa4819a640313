import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { LocalCheckReport } from '../../src/drills/check-steps.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { startLocalTrial } from '../../src/runtime/trial/local-up.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { statusOfAgentLink } from '../local/agent-link-status.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { withOpenChoices } from '../open-choices.ts';
import { openSmallDisk } from '../small-disk.ts';
import { freePorts } from '../wait.ts';
import { processesIn } from './processes.ts';

const run = promisify(execFile);
/** The timeouts for the cluster to become healthy and for all processes to exit. */
const HEALTHY_MS_MAX = 60_000;
const EXIT_MS_MAX = 30_000;

/** The timeout for an entire `--check` run, including startup and shutdown. */
const CHECK_MS_MAX = 150_000;

interface RunningLocalUp {
  readonly child: ChildProcess;
  output(): string;
  stdout(): string;
}

let directory = '';
let started: RunningLocalUp[] = [];
beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-e2e-'));
  started = [];
});
afterEach(async () => {
  for (const { child } of started) await stop(child);
  await rm(directory, { recursive: true, force: true });
});

function startLocalUp(...args: readonly string[]): RunningLocalUp {
  const child = spawn(
    process.execPath,
    [PROGRAM, 'local', 'up', '--dir', directory, '--port', '0', ...args],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, CLUSTER_SIZE: '5', ZK_PERSIST: 'zk://nowhere/etcd' },
    },
  );
  let output = '';
  let stdout = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      if (stream === child.stdout) stdout += chunk.toString();
    });
  }
  const trial = { child, output: () => output, stdout: () => stdout };
  started.push(trial);
  return trial;
}

async function stop(child: ChildProcess): Promise<number | null> {
  if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
  const ended = once(child, 'exit', { signal: AbortSignal.timeout(EXIT_MS_MAX) });
  child.kill('SIGINT');
  await ended;
  return child.exitCode;
}

async function waitFor(
  what: string,
  trial: RunningLocalUp,
  isReached: () => boolean | Promise<boolean>,
): Promise<void> {
  const endMs = performance.now() + HEALTHY_MS_MAX;
  while (!(await isReached())) {
    if (performance.now() > endMs || trial.child.exitCode !== null) {
      throw new Error(`gave up waiting for ${what}:\n${trial.output()}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

const clientUrls = (text: string): string[] =>
  (/3 healthy members at (\S+)/.exec(text)?.[1] ?? '').split(',').filter(Boolean);
const apiUrl = (text: string): string => /status --scheduler (\S+)/.exec(text)?.[1] ?? '';

describe('etcd-mesos local up', () => {
  test('--check causes four failures, reports each, and leaves no process running', async () => {
    const trial = startLocalUp('--check', '--json');
    await once(trial.child, 'close', { signal: AbortSignal.timeout(CHECK_MS_MAX) });
    expect(trial.child.exitCode, trial.output()).toBe(0);
    const report = JSON.parse(trial.stdout()) as LocalCheckReport;
    expect(report).toMatchObject({ ok: true, missingWrites: [] });
    expect(report.acknowledgedWrites).toBeGreaterThan(100);
    expect(report.steps.map(({ name, problems }) => [name, problems])).toEqual([
      ['etcd killed', []],
      ['supervisor killed', []],
      ['host lost', []],
      ['agent out of sight, then back', []],
    ]);
    for (const { wholeAfterMs } of report.steps) expect(wholeAfterMs).toBeGreaterThan(0);
    expect(processesIn(directory)).toEqual([]);
  });

  test('starts three healthy members, restarts a killed scheduler, and leaves no process running', async (context) => {
    skipWithout(context, 'etcdctl');
    const trial = startLocalUp();
    await waitFor('the cluster', trial, () => clientUrls(trial.output()).length === 3);
    const [first = '', , third = ''] = clientUrls(trial.output());
    await shell(printedPut(trial));
    expect(await shell(printedGet(trial).replace(first, third))).toBe('greeting\nhello\n');

    const api = apiUrl(trial.output());
    const status = await runCli(['status', '--scheduler', api]);
    expect([status.code, status.stdout]).toEqual([0, expect.stringContaining('3 of 3 voters healthy')]);
    const endpoints = await runCli(['endpoints', 'etcd-servers', '--scheduler', api]);
    expect(endpoints.stdout.trim().split(',').sort()).toEqual(clientUrls(trial.output()).sort());

    const before = await createSchedulerClient(api).view();
    process.kill(schedulerPid(), 'SIGKILL');
    await waitFor('the next scheduler', trial, async () => {
      const view = await createSchedulerClient(api)
        .view()
        .catch(() => null);
      return (
        view !== null &&
        view.framework.generation > before.framework.generation &&
        view.health.state === 'healthy'
      );
    });
    const after = await createSchedulerClient(api).view();
    const identities = (view: typeof before) =>
      view.members.map(({ slot, task, memberId }) => [slot, task, memberId]);
    expect(identities(after)).toEqual(identities(before));

    expect(
      (await runCli(['uninstall', '--destroy-data', '--scheduler', api], {}, null, HEALTHY_MS_MAX)).code,
    ).toBe(0);
    expect(await stop(trial.child)).toBe(0);
    const next = startLocalUp();
    await waitFor('a new cluster after the uninstall', next, () => clientUrls(next.output()).length === 3);

    expect(await stop(next.child)).toBe(0);
    expect(processesIn(directory)).toEqual([]);
    expect(existsSync(path.join(directory, 'scheduler.log'))).toBe(true);
  });

  test('admits no stranger, encrypts its archive, and reopens with the same certificate', async (context) => {
    skipWithout(context, 'etcdctl');
    const gateway = `--gateway=127.0.0.1:${(await freePorts(1))[0]}`;
    const trial = await startOneMember(gateway, '--', '--framework-name=own/name');
    await shell(printedPut(trial));
    await expect(shell(printedGet(trial).replace(/--cert=.* get/, 'get'))).rejects.toThrow();

    const api = createSchedulerClient(apiUrl(trial.output()));
    const { master } = (await api.view()).mesos;
    const statusOf = async (route: string, type: string): Promise<number> => {
      const headers = { 'content-type': 'application/json' };
      return (await fetch(`${master}${route}`, { method: 'POST', headers, body: JSON.stringify({ type }) }))
        .status;
    };
    expect(await statusOf('/api/v1/scheduler', 'SUBSCRIBE')).toBe(401);
    expect(await statusOf('/api/v1', 'TEARDOWN')).toBe(401);
    expect(await statusOf('/api/v1', 'GET_TASKS')).toBe(200);
    expect(await statusOfAgentLink(master ?? '')).toBe(401);

    await waitFor('a backup', trial, async () => (await api.view()).archive?.lastFull != null);
    const list = ['backup', 'list', '--archive', path.join(directory, 'archive')];
    expect((await runCli(list)).stderr).toContain('--key-file');
    expect((await runCli([...list, '--key-file', path.join(directory, 'keys/archive.key')])).code).toBe(0);

    await stop(trial.child);
    const next = await startOneMember(gateway, '--', '--framework-name=own/name');
    expect(await shell(printedGet(next))).toBe('greeting\nhello\n');
    expect((await createSchedulerClient(apiUrl(next.output())).view()).tls?.issued).toHaveLength(1);
  });

  test('opens a directory without TLS as it is, and says that it is open', async (context) => {
    skipWithout(context, 'etcdctl');
    const schedulerArgs = withOpenChoices([]);
    const options = { directory, keep: true, size: 1, agents: 1, port: 0, schedulerArgs, isBare: true };
    const bare = await startLocalTrial(options, context.signal, startMesos);
    try {
      await bare.follow(({ health }) => health.state === 'healthy', context.signal);
      await shell(`etcdctl --endpoints=${(await bare.api.view()).endpoints.client.join()} put greeting old`);
    } finally {
      await bare.close();
    }

    const trial = await startOneMember();

    expect(trial.stdout()).toContain('Without TLS, anyone');
    expect(await shell(printedGet(trial))).toBe('greeting\nold\n');
  });

  test('reports which resource is insufficient on every agent, and how much is missing', async () => {
    const trial = startLocalUp('--', '--mem', '64GiB');
    await waitFor(
      'the scheduler',
      trial,
      () => existsSync(path.join(directory, 'scheduler.log')) && apiPort() !== null,
    );
    const api = `http://127.0.0.1:${apiPort()}`;
    await waitFor('the shortage report', trial, async () => {
      const { stdout } = await runCli(['status', '--scheduler', api]);
      return /memory: 65568 MB needed, at most 1024 MB on agent-\d, 64544 MB missing/.test(stdout);
    });
    expect(await stop(trial.child)).toBe(0);
    expect(processesIn(directory)).toEqual([]);
  });

  test('exits with the exit code and message of its scheduler', async () => {
    const trial = startLocalUp('--', '--heartbeat-interval', '9s');
    await once(trial.child, 'close', { signal: AbortSignal.timeout(EXIT_MS_MAX) });
    expect(trial.child.exitCode).toBe(2);
    expect(trial.output()).toContain('the scheduler exited (exit code 2): --heartbeat-interval is "9s"');
    expect(processesIn(directory)).toEqual([]);
  });

  test('an interrupted --check does not exit with 0, and leaves no process running', async () => {
    const trial = startLocalUp('--check');
    await waitFor('the start', trial, () => trial.output().includes('waiting for a healthy cluster'));
    expect(await stop(trial.child)).toBe(130);
    expect(processesIn(directory)).toEqual([]);
  });

  test('stops when its standard output is closed', async () => {
    const trial = startLocalUp();
    await waitFor('the cluster', trial, () => clientUrls(trial.output()).length === 3);
    trial.child.stdout?.destroy();
    // Kill a supervisor so that there is something to print.
    const supervisor = processesIn(directory).find((line) => line.includes('run-member'));
    process.kill(Number.parseInt(supervisor ?? '', 10), 'SIGKILL');
    await once(trial.child, 'exit', { signal: AbortSignal.timeout(EXIT_MS_MAX) });
    expect(trial.child.exitCode).toBe(0);
    expect(processesIn(directory)).toEqual([]);
  });

  test('rejects a directory in which another local cluster is running', async () => {
    const first = startLocalUp();
    await waitFor('its scheduler', first, () => first.output().includes('starting in'));
    const { code, stderr } = await runCli(['local', 'up', '--dir', directory, '--port', '0']);
    expect([code, stderr]).toEqual([
      5,
      expect.stringContaining(`already running in ${directory} (pid ${first.child.pid})`),
    ]);
    expect(await stop(first.child)).toBe(0);
  });

  test.for([
    ['a file', (): string => path.join(directory, 'file'), 'is a file, not a directory'],
    ['below a file', (): string => path.join(directory, 'file/below'), 'ENOTDIR'],
    ['impossible to create', (): string => '/proc/etcd-mesos', 'ENOENT'],
  ] as const)('rejects a --dir that is %s, with a one-line error', async ([, target, reason]) => {
    await writeFile(path.join(directory, 'file'), '');
    const { code, stderr } = await runCli(['local', 'up', '--dir', target()]);
    expect([code, stderr.split('\n')]).toEqual([
      2,
      [expect.stringMatching(`--dir ${target()} cannot be used: .*${reason}`), expect.any(String), ''],
    ]);
  });

  test('fails before starting anything if the disk has too little space for the members', async (context) => {
    const disk = await openSmallDisk(directory, { sizeBytes: 1_000_000 });
    if (disk === null) return context.skip('this user cannot mount a small file system');
    try {
      const { code, stderr } = await runCli(['local', 'up'], { TMPDIR: disk.path });
      expect(code).toBe(1);
      expect(stderr).toMatch(/has 1 MiB free, but 3 etcd members need 450 MiB\n.*--dir/);
      expect(await readdir(disk.path)).toEqual([]);
    } finally {
      await disk.close();
    }
  });
});

async function shell(command: string): Promise<string> {
  return (await run('sh', ['-c', command], { env: { ...process.env, ETCDCTL_API: '3' } })).stdout;
}

const printedPut = (trial: RunningLocalUp): string => /^ {2}etcdctl .*/m.exec(trial.stdout())?.[0] ?? 'false';
const printedGet = (trial: RunningLocalUp): string => printedPut(trial).replace(/put (\w+) \w+$/, 'get $1');

async function startOneMember(...args: readonly string[]): Promise<RunningLocalUp> {
  const trial = startLocalUp('--size=1', '--agents=1', ...args);
  await waitFor('the cluster', trial, () => trial.stdout().includes('Ctrl-C stops'));
  return trial;
}

const logLines = (): Record<string, unknown>[] =>
  readFileSync(path.join(directory, 'scheduler.log'), 'utf8')
    .split('\n')
    .filter((line) => line.endsWith('}'))
    .map((line) => JSON.parse(line) as Record<string, unknown>);

function schedulerPid(): number {
  return Number(logLines().findLast((line) => line['event'] === 'scheduler starts')?.['pid']);
}

function apiPort(): number | null {
  const port = logLines().findLast((line) => line['event'] === 'api listens')?.['port'];
  return typeof port === 'number' ? port : null;
}
