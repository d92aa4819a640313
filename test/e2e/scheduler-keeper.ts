import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withOpenChoices } from '../open-choices.ts';
import { GiveUp } from '../wait.ts';
import { bundled } from './bundled.ts';

/** How long a scheduler may take to exit after SIGTERM. */
const STOP_MS_MAX = 10_000;
const ENTRY = await bundled(join(import.meta.dirname, 'crashing-scheduler.ts'));

/**
 * Runs a scheduler that kills itself at the first crash point it reaches, then starts a new scheduler with the
 * remaining points. As a result, each point causes exactly one crash.
 */
export interface SchedulerKeeper {
  /** The crash points that have not been triggered yet. */
  readonly left: ReadonlySet<string>;
  /** Number of schedulers started. */
  readonly starts: number;
  /** Every point that any scheduler has reached. */
  reached(): ReadonlySet<string>;
  /** Throws if a scheduler exited for any reason other than reaching a crash point. */
  assertNoOtherEnd(): void;
  /** Stops the running scheduler with SIGTERM and returns its exit code. */
  stop(): Promise<number | null>;
}

export function keepScheduler(options: {
  readonly directory: string;
  readonly args: readonly string[];
  readonly points: readonly string[];
}): SchedulerKeeper {
  mkdirSync(options.directory, { recursive: true });
  const journal = join(options.directory, 'journal');
  writeFileSync(journal, '');
  const left = new Set(options.points);
  const log = createWriteStream(join(options.directory, 'scheduler.log'));
  let problem: string | null = null;
  let starts = 0;
  let stopping = false;
  let child: ChildProcess;
  let ended: Promise<number | null>;

  const start = (): void => {
    starts += 1;
    const args = [ENTRY, journal, JSON.stringify([...left]), ...withOpenChoices(options.args)];
    child = spawn(process.execPath, args, {
      stdio: ['pipe', 'pipe', 'pipe'],
      detached: true,
      // Share a compile cache, because the test starts dozens of schedulers.
      env: { ...process.env, NODE_COMPILE_CACHE: join(options.directory, 'compile-cache') },
    });
    child.stdin?.on('error', () => undefined);
    let errorOutput = '';
    child.stdout?.pipe(log, { end: false });
    child.stderr?.on('data', (chunk: Buffer) => {
      errorOutput = (errorOutput + chunk.toString()).slice(-4000);
    });
    const current = child;
    ended = new Promise((resolve) => {
      current.once('close', (code, signal) => {
        handleExit(code, signal, errorOutput);
        resolve(code);
      });
    });
  };

  const handleExit = (code: number | null, signal: string | null, errorOutput: string): void => {
    if (stopping) return;
    const died = readJournal(journal).filter((entry) => entry.died && left.has(entry.point));
    if (signal === 'SIGKILL' && died.length > 0) {
      for (const { point } of died) left.delete(point);
      start();
    } else problem = `scheduler ${starts} terminated with ${signal ?? `exit code ${code}`}: ${errorOutput}`;
  };

  start();
  return {
    left,
    get starts() {
      return starts;
    },
    reached: () => new Set(readJournal(journal).map(({ point }) => point)),
    assertNoOtherEnd: () => {
      if (problem !== null) throw new GiveUp(problem);
    },
    stop: async () => {
      if (stopping) return await ended;
      stopping = true;
      child.kill('SIGTERM');
      const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
      const code = await ended;
      clearTimeout(killTimer);
      await new Promise<void>((resolve) => log.end(resolve));
      return code;
    },
  };
}

interface Entry {
  readonly point: string;
  readonly died: boolean;
}

function readJournal(path: string): readonly Entry[] {
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Entry);
}
