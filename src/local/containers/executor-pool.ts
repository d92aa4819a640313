import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Ids } from '../../base/ports.ts';
import { ContainerError } from './container-error.ts';
import { EXECUTOR_READY } from './executor-protocol.ts';

/** How long to wait for a new executor to become ready. */
const START_MS_MAX = 30_000;

export interface IdleExecutor {
  readonly directory: string;
  readonly process: ChildProcess;
}

export interface ExecutorPoolOptions {
  /** The parent directory of all executor directories. */
  readonly directory: string;
  /** The command that starts an executor. `--directory <path>` is appended to this command. */
  readonly executorCommand: readonly [string, ...string[]];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly ids: Ids;
}

/** Starts one executor in advance, so that a task launch does not have to wait for Node.js to start. */
export interface ExecutorPool {
  take(): Promise<IdleExecutor>;
  /** Starts a spare executor if the pool is empty. */
  fill(): void;
  discard(executor: IdleExecutor): void;
  close(): void;
}

export function createExecutorPool(options: ExecutorPoolOptions): ExecutorPool {
  let idle: Promise<IdleExecutor> | null = null;
  let isClosed = false;
  const discard = (executor: IdleExecutor): void => {
    executor.process.kill('SIGKILL');
    rmSync(executor.directory, { recursive: true, force: true });
  };
  return {
    take: async () => {
      const waiting = idle;
      idle = null;
      const executor = await waiting?.catch(() => null);
      const isAlive = executor?.process.exitCode === null && executor.process.signalCode === null;
      return isAlive ? executor : await startExecutor(options);
    },
    fill: () => {
      if (idle !== null || isClosed) return;
      idle = startExecutor(options);
      idle.catch(() => {
        idle = null;
      });
    },
    discard,
    close: () => {
      isClosed = true;
      void idle?.then(discard, () => undefined);
    },
  };
}

async function startExecutor(options: ExecutorPoolOptions): Promise<IdleExecutor> {
  const directory = join(options.directory, `ready-${options.ids.uuid()}`);
  mkdirSync(directory, { mode: 0o700 });
  const [program, ...args] = options.executorCommand;
  const logPath = join(directory, 'log');
  const log = openSync(logPath, 'a');
  const child = spawn(program, [...args, '--directory', directory], {
    // The stdin pipe closes when the agent exits, which tells an idle executor to exit too.
    stdio: ['pipe', 'pipe', log],
    detached: true,
    env: options.environment,
  });
  closeSync(log);
  child.unref();
  if (await isReady(child, options.clock)) return { directory, process: child };
  child.kill('SIGKILL');
  const printed = readFileSync(logPath, 'utf8').trim() || 'it printed nothing';
  throw new ContainerError('executor-start-failed', `the executor did not start: ${printed}`);
}

async function isReady(child: ChildProcess, clock: Clock): Promise<boolean> {
  const settled = new AbortController();
  const ready = new Promise<boolean>((resolve) => {
    let printed = '';
    child.stdout?.on('data', (chunk: Buffer) => {
      printed += chunk.toString('latin1');
      if (printed.includes(EXECUTOR_READY)) resolve(true);
    });
    child.once('error', () => resolve(false));
    child.once('exit', () => resolve(false));
  });
  const late = clock.sleep(START_MS_MAX, settled.signal).then(() => false);
  const outcome = await Promise.race([ready, late]);
  settled.abort();
  return outcome;
}
