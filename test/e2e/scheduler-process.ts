import type { ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { PROGRAM } from '../built-program.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { asksForChoices, withOpenChoices } from '../open-choices.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { closedWith, writeTokens } from '../readme-set-up.ts';
import { GiveUp, until } from '../wait.ts';

/** How long a scheduler may take to exit after SIGTERM. */
const STOP_MS_MAX = 10_000;
/** The limit for a command. It allows for a busy machine. */
const COMMAND_MS_MAX = 120_000;

/** An `etcd-mesos scheduler` child process that listens on a free loopback port. */
export interface SchedulerProcess {
  /** Fetches the published view. Throws if the scheduler is not listening yet, and `GiveUp` if it has exited. */
  view(): Promise<PublishedView>;
  /** Returns `null` if the scheduler is not listening yet. */
  apiUrl(): string | null;
  /** Runs an `etcd-mesos` command against this scheduler, with the administrator's token if it is closed. */
  cli(...args: readonly string[]): Promise<CliResult>;
  /** Resolves when the process has exited. */
  readonly ended: Promise<{ readonly code: number | null; readonly stderr: string }>;
  readonly pid: number | undefined;
  hasEnded(): boolean;
  signal(signal: NodeJS.Signals): void;
  /** Sends SIGKILL and waits for the process to exit. */
  kill(): Promise<void>;
  /** Sends SIGTERM if the process is still running, and returns the exit code. */
  stop(): Promise<number | null>;
}

/** Starts a scheduler with the README's set-up, whose token files are in `directory`. */
export function startScheduler(options: {
  readonly masterUrl: string;
  /** The directory for the scheduler's state and log. */
  readonly directory: string;
  readonly args: readonly string[];
  /** Leaves out TLS and the tokens. */
  readonly isOpen?: boolean;
  /** The script to run. Defaults to the etcd-mesos program of this checkout. */
  readonly entry?: string;
  /** Variables to add to the environment inherited from the test. */
  readonly environment?: Readonly<Record<string, string>>;
}): SchedulerProcess {
  const { directory } = options;
  mkdirSync(directory, { recursive: true });
  const port = options.args.includes('--port') ? [] : ['--port', '0'];
  const addressArgs = ['--listen', '127.0.0.1', ...port, '--hostname', '127.0.0.1'];
  const clusterArgs = ['--master', options.masterUrl, '--state-dir', stateOf(directory)];
  const tokens = options.isOpen === true ? null : writeTokens(directory);
  const environment = { ...process.env, ...(tokens && closedWith(tokens)), ...options.environment };
  const isAsked = options.entry === undefined || asksForChoices(options.entry);
  const args = isAsked ? withOpenChoices(options.args, environment) : options.args;
  const child = spawnInOwnSession(
    [process.execPath, options.entry ?? PROGRAM, 'scheduler', ...addressArgs, ...clusterArgs, ...args],
    environment,
  );
  return watchScheduler(child, directory, tokens?.tokenFile);
}

/** Wraps a scheduler that has just been spawned, and writes its log to `directory`. */
export function watchScheduler(
  child: ChildProcessByStdio<null, Readable, Readable>,
  directory: string,
  tokenFile?: string,
): SchedulerProcess {
  const log = createWriteStream(join(directory, 'scheduler.log'), { flags: 'a' });
  let url: string | null = null;
  let stderr = '';
  createInterface({ input: child.stdout }).on('line', (line) => {
    log.write(`${line}\n`);
    url = urlIn(line) ?? url;
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  const ended = once(child, 'close').then(async () => {
    await new Promise<void>((resolve) => log.end(resolve));
    return { code: child.exitCode, stderr };
  });
  return {
    pid: child.pid,
    hasEnded: () => child.exitCode !== null || child.signalCode !== null,
    signal: (signal) => void child.kill(signal),
    apiUrl: () => url,
    ended,
    view: async () => {
      if (child.exitCode !== null) throw new GiveUp(`the scheduler exited with ${child.exitCode}: ${stderr}`);
      if (url === null) throw new Error('the scheduler is not listening yet');
      return await createSchedulerClient(url).view();
    },
    cli: async (...args) => {
      const address = await until('the scheduler to listen', COMMAND_MS_MAX, () => url);
      const environment = tokenFile === undefined ? {} : { ETCD_MESOS_TOKEN_FILE: tokenFile };
      return await runCli([...args, '--scheduler', address], environment, null, COMMAND_MS_MAX);
    },
    kill: async () => {
      child.kill('SIGKILL');
      await ended;
    },
    stop: async () => {
      child.kill('SIGTERM');
      const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
      const { code } = await ended;
      clearTimeout(killTimer);
      return code;
    },
  };
}

export const stateOf = (directory: string): string => join(directory, 'state');

function urlIn(line: string): string | null {
  if (!line.includes('"api listens"')) return null;
  return `http://127.0.0.1:${(JSON.parse(line) as { port: number }).port}`;
}
