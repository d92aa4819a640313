import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { withOpenChoices } from '../test/open-choices.ts';
import { spawnInOwnSession } from '../test/own-session.ts';

export const PROGRAM = join(import.meta.dirname, '../dist/etcd-mesos.js');

/** Starts the built scheduler as a child process, on loopback, with its state and log below `directory`. */
export function startScheduler(
  master: string,
  directory: string,
  port: number,
  more: readonly string[],
): ChildProcess {
  const args = [
    'scheduler',
    `--master=${master}`,
    `--state-dir=${join(directory, 'state')}`,
    `--port=${port}`,
    '--listen=127.0.0.1',
    ...withOpenChoices(more),
  ];
  const log = openSync(join(directory, 'scheduler.log'), 'a');
  const child = spawn(process.execPath, [PROGRAM, ...args], { stdio: ['ignore', log, log] });
  closeSync(log);
  return child;
}

/** Gives the process a session of its own, as our members have, because Linux divides the cores between sessions. */
export function startServer(command: readonly string[]): ChildProcess {
  const child = spawnInOwnSession(command, { PATH: '/usr/bin:/bin' });
  child.stdout.resume();
  child.stderr.resume();
  return child;
}

/** Sends SIGTERM if the process is still running, and waits for it to exit. */
export async function stop(child: ChildProcess | null): Promise<void> {
  if (child === null || child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGTERM');
  await exit;
}
