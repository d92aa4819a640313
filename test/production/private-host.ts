import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { PROGRAM } from '../built-program.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { until } from '../wait.ts';

export const ETCD_MESOS = [process.execPath, PROGRAM];
export const STEP_MS_MAX = 120_000;
const NAMESPACES = ['--net', '--mount', '--pid'];
const UNSHARE = [...NAMESPACES, '--fork', '--mount-proc', '--kill-child'];

/** A machine with its own network, mounts and processes. It reaches nothing outside, and ends with the test. */
export interface PrivateHost {
  /** The working directory of all commands. */
  readonly directory: string;
  /** Returns the command's output. Rejects if the command fails. */
  run(...command: readonly string[]): Promise<string>;
  start(...command: readonly string[]): void;
  /** Polls the scheduler at its default address. */
  awaitView(what: string, condition: (view: PublishedView) => boolean): Promise<PublishedView>;
}

/** Skips the test if this user may not create namespaces. */
export async function openPrivateHost(context: TestContext): Promise<PrivateHost> {
  skipWithout(context, 'unshare', 'nsenter', 'ip', 'curl');
  skipUnless(
    context,
    spawnSync('unshare', [...UNSHARE, 'true']).status === 0,
    'the right to create namespaces',
  );
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-host-'));
  // The first process lives until its input ends. The kernel then kills all others.
  const first = spawn('unshare', [...UNSHARE, 'sh', '-c', 'ip link set lo up; echo; read -r end']);
  const ended = once(first, 'close');
  let output = '';
  context.onTestFinished(async ({ task }) => {
    first.stdin.end();
    await ended;
    rmSync(directory, { recursive: true, force: true });
    if (task.result?.state === 'fail') console.log(output.slice(-20_000));
  });
  await once(first.stdout, 'data');
  const files = `/proc/${first.pid}/ns`;
  const enter = [`--net=${files}/net`, `--mount=${files}/mnt`, `--pid=${files}/pid_for_children`];
  const inside = (command: readonly string[]) => [...enter, 'env', '-C', directory, ...command];
  const env = { PATH: process.env['PATH'], HOME: directory };
  const run: PrivateHost['run'] = async (...command) =>
    (await promisify(execFile)('nsenter', inside(command), { env })).stdout;
  return {
    directory,
    run,
    start: (...command) => {
      const { stdout, stderr } = spawn('nsenter', inside(command), { env });
      for (const stream of [stdout, stderr]) {
        stream.on('data', (bytes: Buffer) => {
          output += bytes.toString();
        });
      }
    },
    awaitView: (what, condition) =>
      until(what, STEP_MS_MAX, async () => {
        const view = JSON.parse(await run('curl', '-fsS', 'http://127.0.0.1:23400/v1/view')) as PublishedView;
        if (condition(view)) return view;
        throw new Error(JSON.stringify([view.blocked, view.warnings]));
      }),
  };
}
