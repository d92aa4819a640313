import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import * as z from 'zod';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { bundled } from '../e2e/bundled.ts';
import type { JournalEntry } from './pausing-scheduler.ts';

const ENTRY = await bundled(join(import.meta.dirname, 'pausing-scheduler.ts'));
/** How long a scheduler may take to exit after SIGTERM. */
const STOP_MS_MAX = 10_000;
const RESPONSE_MS_MAX = 5_000;
/** Number of characters of stderr that are kept. */
const STDERR_MAX = 4_000;

const livenessSchema = z.object({
  role: z.enum(['standby', 'leader']),
  leader: z.string().nullable(),
  terms: z.number(),
});

/** A scheduler child process that can pause itself before selected actions. */
export interface PausableScheduler {
  readonly name: string;
  /** Returns the API URL. Throws if the scheduler is not listening. */
  url(): string;
  /** The path to this scheduler's copy of the order signing key. */
  readonly orderKeyFile: string;
  /** Fetches this scheduler's role, the active scheduler's URL and the term count. */
  liveness(): Promise<z.infer<typeof livenessSchema>>;
  /** Fetches the published view. A standby forwards the request to the active scheduler. */
  view(): Promise<PublishedView>;
  /** Returns the scheduler's actions, oldest first. */
  journal(): readonly JournalEntry[];
  kill(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void;
  readonly isRunning: boolean;
  /** Resolves when the process has exited. `code` is `null` if a signal killed the process. */
  readonly ended: Promise<{ readonly code: number | null; readonly stderr: string }>;
  /** Stops the scheduler with SIGTERM, even if it is paused. */
  stop(): Promise<number | null>;
}

export function startPausableScheduler(options: {
  readonly name: string;
  /** The parent directory for the scheduler's state and log. */
  readonly directory: string;
  readonly args: readonly string[];
  /** The scheduler pauses itself before the first occurrence of each of these actions. */
  readonly pausesBefore: readonly string[];
}): PausableScheduler {
  const { name } = options;
  const directory = join(options.directory, name);
  mkdirSync(directory, { recursive: true });
  const journal = join(directory, 'journal');
  writeFileSync(journal, '');
  const addressArgs = ['--listen', '127.0.0.1', '--port', '0', '--hostname', '127.0.0.1'];
  const points = JSON.stringify(options.pausesBefore);
  const state = ['--state-dir', join(directory, 'state')];
  const child = spawn(process.execPath, [ENTRY, journal, points, ...addressArgs, ...state, ...options.args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    detached: true,
  });
  child.stdin.on('error', () => undefined);
  const log = createWriteStream(join(directory, 'scheduler.log'), { flags: 'a' });
  let port: number | null = null;
  createInterface({ input: child.stdout }).on('line', (line) => {
    log.write(`${line}\n`);
    if (port === null && line.includes('"api listens"')) port = (JSON.parse(line) as { port: number }).port;
  });
  child.stderr.pipe(log, { end: false });
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(-STDERR_MAX);
  });
  const ended = once(child, 'close').then(() => ({ code: child.exitCode, stderr }));
  const url = (): string => {
    if (!isRunning()) throw new Error(`${name} has exited with ${child.exitCode ?? child.signalCode}`);
    if (port === null) throw new Error(`${name} is not listening yet`);
    return `http://127.0.0.1:${port}`;
  };
  return {
    name,
    url,
    ended,
    orderKeyFile: join(directory, 'state', 'order-key.pem'),
    get isRunning() {
      return isRunning();
    },
    liveness: async () => {
      const response = await fetch(`${url()}/v1/liveness`, { signal: AbortSignal.timeout(RESPONSE_MS_MAX) });
      return livenessSchema.parse(await response.json());
    },
    view: async () => await createSchedulerClient(url()).view(),
    journal: () => {
      const lines = readFileSync(journal, 'utf8').split('\n').slice(0, -1);
      return lines.map((line) => JSON.parse(line) as JournalEntry);
    },
    kill: (signal) => void child.kill(signal),
    stop: async () => {
      if (!isRunning()) return (await ended).code;
      child.kill('SIGTERM');
      child.kill('SIGCONT');
      const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
      const { code } = await ended;
      clearTimeout(killTimer);
      return code;
    },
  };
}
