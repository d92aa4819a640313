import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { isOptionVariable } from '../../protocol/options/option-sources.ts';
import { programEntry } from '../artifact/member-artifact.ts';
import { createSystemClock } from '../machine/clock.ts';
import { LocalTrialError } from './local-trial-error.ts';

/** The grace period between SIGTERM and SIGKILL. */
const STOP_MS_MAX = 10_000;
const LISTEN_MS_MAX = 60_000;
/** The number of trailing stderr lines to include in the error message. */
const ERROR_LINES_MAX = 20;

export interface TrialScheduler {
  /**
   * Resolves with the API port once the scheduler listens. Rejects with a `LocalTrialError` if the scheduler exits
   * first.
   */
  port(signal: AbortSignal): Promise<number>;
  /** Returns how the scheduler exited, or `null` while it is running. */
  end(): SchedulerEnd | null;
  stop(signal?: 'SIGTERM' | 'SIGKILL'): Promise<void>;
}

export interface SchedulerEnd {
  /** True if the scheduler exited on its own, and false if a signal killed it. */
  readonly exitedOnItsOwn: boolean;
  readonly error: LocalTrialError;
}

/** @param options.logFile the file that receives the scheduler's stdout */
export function startTrialScheduler(options: {
  readonly configFile: string;
  readonly logFile: string;
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}): TrialScheduler {
  const config = ['--config', options.configFile];
  const command = [process.execPath, programEntry(), 'scheduler', ...config, ...options.args];
  const child = spawnBound(command, options.environment);
  const errorLines: string[] = [];
  const log = createWriteStream(options.logFile, { flags: 'a', mode: 0o600 });
  const listening = Promise.withResolvers<number>();
  onLines(child.stdout, (line) => {
    log.write(`${line}\n`);
    const port = portIn(line);
    if (port !== null) listening.resolve(port);
  });
  onLines(child.stderr, (line) => {
    errorLines.push(line);
    errorLines.splice(0, errorLines.length - ERROR_LINES_MAX);
  });
  let end: SchedulerEnd | null = null;
  const closed = new Promise<SchedulerEnd>((resolve) => {
    const onEnd = (): void => {
      end ??= endOf(child, errorLines);
      resolve(end);
    };
    child.once('close', onEnd);
    child.once('error', onEnd);
  });
  return {
    end: () => end,
    port: async (signal) => {
      const tooLate = createSystemClock()
        .sleep(LISTEN_MS_MAX, signal)
        .then(() => {
          signal.throwIfAborted();
          const message = `the scheduler did not start listening within ${LISTEN_MS_MAX} ms`;
          throw new LocalTrialError('scheduler-ended', message);
        });
      const hasEnded = closed.then(({ error }) => Promise.reject(error));
      return await Promise.race([listening.promise, tooLate, hasEnded]);
    },
    stop: async (signal = 'SIGTERM') => {
      child.kill(signal);
      const killing = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
      await closed;
      clearTimeout(killing);
      await new Promise<void>((resolve) => log.end(resolve));
    },
  };
}

/** Starts a child process. If `setpriv` is available, the child receives SIGTERM when this process dies. */
function spawnBound(command: readonly string[], variables: NodeJS.ProcessEnv): ChildProcess {
  const setpriv = ['/usr/bin/setpriv', '/bin/setpriv'].find((path) => existsSync(path));
  const [program = '', ...args] =
    setpriv === undefined ? command : [setpriv, '--pdeathsig', 'SIGTERM', '--', ...command];
  const environment = Object.entries(variables).filter(([name]) => !isOptionVariable(name));
  return spawn(program, args, {
    // Detach the child so that Ctrl-C reaches only this process, which then stops the child.
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: Object.fromEntries(environment),
  });
}

function onLines(stream: Readable | null, onLine: (line: string) => void): void {
  if (stream !== null) createInterface({ input: stream }).on('line', onLine);
}

/** Extracts the port from the "api listens" log line. Returns `null` for other lines. */
function portIn(line: string): number | null {
  if (!line.includes('"api listens"')) return null;
  try {
    const { port } = JSON.parse(line) as { port?: unknown };
    return typeof port === 'number' ? port : null;
  } catch {
    return null;
  }
}

function endOf(child: ChildProcess, errorLines: readonly string[]): SchedulerEnd {
  const how = child.signalCode ?? `exit code ${child.exitCode}`;
  const [first = '', ...more] = errorLines;
  const message = `the scheduler exited (${how})${first === '' ? '' : `: ${first.replace(/^etcd-mesos: /, '')}`}`;
  const hint = more.map((line) => line.trim()).join('\n');
  const error = new LocalTrialError('scheduler-ended', message, {
    exitCode: child.exitCode,
    ...(hint === '' ? {} : { hint }),
  });
  return { exitedOnItsOwn: child.signalCode === null, error };
}
