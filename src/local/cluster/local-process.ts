import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../base/ports.ts';
import { identify, isAlive, type ProcessIdentity, sendSignal } from '../containers/process-table.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import type { Command } from './mesos-programs.ts';

/** How long to wait for a process to become ready, or to exit on its own. */
const START_MS_MAX = 30_000;
/** The grace period between SIGTERM and SIGKILL. */
const STOP_MS_MAX = 3000;
export const POLL_MS = 10;

export interface RoleWorld {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
}

export interface RoleSpec {
  readonly command: Command;
  /** The process's directory, created if missing. Output is written to the `log` file in this directory. */
  readonly home: string;
  /** Environment variables to set in addition to {@link RoleWorld.environment}. */
  readonly variables: Readonly<Record<string, string>>;
  readonly onEnd?: () => void;
}

/** Starts a process in its own session, so that it does not receive signals from the terminal. */
export function startRole(world: RoleWorld, { command, home, variables, onEnd }: RoleSpec): ProcessIdentity {
  mkdirSync(home, { recursive: true });
  const log = openSync(join(home, 'log'), 'a');
  const [program, ...args] = command.words;
  const child = spawn(program, args, {
    stdio: ['ignore', log, log],
    detached: true,
    env: { ...world.environment, ...variables, ...command.variables },
  });
  closeSync(log);
  child.on('error', () => undefined);
  child.once('exit', () => onEnd?.());
  child.unref();
  const identity = child.pid === undefined ? null : identify(child.pid);
  if (identity !== null) return identity;
  throw new LocalMesosError('start-failed', `'${command.words.join(' ')}' could not be started`);
}

/** Waits until a new process is ready. Rejects with code `start-failed` if the process exits or takes too long. */
export async function awaitStart(
  clock: Clock,
  process: { readonly identity: ProcessIdentity; readonly what: string; readonly home: string },
  isUp: () => Promise<boolean>,
): Promise<void> {
  const { identity, what, home } = process;
  const logPath = join(home, 'log');
  const startedMs = clock.monotonicMs();
  while (!(await isUp())) {
    const waitedMs = clock.monotonicMs() - startedMs;
    if (isAlive(identity) && waitedMs < START_MS_MAX) {
      await clock.sleep(POLL_MS);
      continue;
    }
    const how = isAlive(identity)
      ? `was not ready after ${Math.round(waitedMs)} ms`
      : 'exited during startup';
    throw new LocalMesosError('start-failed', `${what} ${how}; its log ends with: ${lastLine(logPath)}`, {
      hint: `see ${logPath}`,
    });
  }
}

/** Terminates a process and waits for it to exit. Sends SIGKILL if the process ignores SIGTERM. */
export async function terminate(
  clock: Clock,
  identity: ProcessIdentity | null,
  signal: 'SIGTERM' | 'SIGKILL',
): Promise<void> {
  if (identity === null) return;
  const startedMs = clock.monotonicMs();
  let sent: string | null = null;
  while (isAlive(identity)) {
    const wanted = clock.monotonicMs() - startedMs > STOP_MS_MAX ? 'SIGKILL' : signal;
    if (sent !== wanted) {
      sendSignal(identity.pid, wanted);
      // A paused process cannot handle SIGTERM until it is resumed.
      sendSignal(identity.pid, 'SIGCONT');
      sent = wanted;
    }
    await clock.sleep(POLL_MS);
  }
}

export async function awaitExit(clock: Clock, identity: ProcessIdentity | null): Promise<void> {
  const startedMs = clock.monotonicMs();
  while (identity !== null && isAlive(identity)) {
    if (clock.monotonicMs() - startedMs > START_MS_MAX) {
      throw new LocalMesosError('processes-left', `process ${identity.pid} did not exit on its own`);
    }
    await clock.sleep(POLL_MS);
  }
}

export function signalRole(identity: ProcessIdentity | null, signal: NodeJS.Signals): void {
  if (identity !== null && isAlive(identity)) sendSignal(identity.pid, signal);
}

/** Returns the fatal error from a process's log. If there is none, returns the last line of the log. */
function lastLine(path: string): string {
  try {
    const text = readFileSync(path, 'utf8').trimEnd();
    const error = text.lastIndexOf('etcd-mesos:');
    return text.slice(error < 0 ? text.lastIndexOf('\n') + 1 : error) || '(nothing)';
  } catch {
    return '(nothing)';
  }
}
