import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { type RunSpec, reportOfEnd, type SeedReport } from './report.ts';

/** Runs seeds in a child process that is started on first use. */
export interface SeedRunner {
  /**
   * A run that takes too long is killed and reported as failed. Rejects if the process cannot
   * run seeds, for example because a bug cannot be planted.
   */
  run(spec: RunSpec): Promise<SeedReport>;
  /** Kills the process. */
  end(): void;
}

const WORKER = path.join(import.meta.dirname, 'seed-worker.ts');
/**
 * The timeout after which the process is killed. A normal run takes a second or two. The simulation detects most
 * endless runs by itself, but it cannot detect a loop that never yields.
 */
const RUN_MS_MAX = 300_000;
/** The process is replaced after this many runs, to free its memory. */
const RUNS_PER_PROCESS = 400;
const ERROR_TEXT_MAX = 20_000;

export class SeedRunnerError extends Error {
  override readonly name = 'SeedRunnerError';
}

/** Runs one seed at a time. */
export function createSeedRunner(runMsMax = RUN_MS_MAX): SeedRunner {
  let worker: Worker | null = null;
  let runs = 0;

  const end = () => {
    worker?.child.kill('SIGKILL');
    worker = null;
  };

  const run = async (spec: RunSpec): Promise<SeedReport> => {
    if (runs >= RUNS_PER_PROCESS) end();
    if (worker === null) runs = 0;
    worker ??= startWorker();
    runs += 1;
    const { child, ended } = worker;
    const { promise, resolve, reject } = Promise.withResolvers<SeedReport>();
    child.once('message', (report) => resolve(report as SeedReport));
    void ended.then((lastError) => {
      if (worker?.child === child) worker = null;
      reject(new SeedRunnerError(`the process exited during seed ${spec.seed}: ${lastError}`));
    });
    const timer = setTimeout(() => {
      resolve(reportOfEnd(spec, `killed after ${runMsMax / 1000} s: ${HANGS}`));
      end();
    }, runMsMax);
    // Send errors are ignored, because they surface as a timeout or as a process exit.
    child.send(spec, () => {});
    return await promise.finally(() => clearTimeout(timer));
  };
  return { run, end };
}

/** Runs any number of seeds at once. Processes are reused, because a new one takes longer to warm up than a run takes. */
export function createRunnerPool(): SeedRunner {
  const runners = new Set<SeedRunner>();
  const idle: SeedRunner[] = [];
  return {
    run: async (spec) => {
      const runner = idle.pop() ?? createSeedRunner();
      runners.add(runner);
      try {
        return await runner.run(spec);
      } finally {
        idle.push(runner);
      }
    },
    end: () => {
      for (const runner of runners) runner.end();
    },
  };
}

interface Worker {
  readonly child: ChildProcess;
  /** Resolves with the process's last error message when the process exits. */
  readonly ended: Promise<string>;
}

function startWorker(): Worker {
  const child = fork(WORKER, {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    execArgv: [],
  });
  let errors = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    errors = (errors + chunk.toString()).slice(-ERROR_TEXT_MAX);
  });
  const ended = once(child, 'close').then(() => lastErrorOf(errors));
  return { child, ended };
}

/** The text that appears in the failure message of a run that timed out. */
export const HANGS = 'the run hangs';

/** Finds the line with the message of an uncaught error. */
function lastErrorOf(errors: string): string {
  const lines = errors.trim().split('\n');
  return lines.find((line) => /^\w*Error\b/.test(line)) ?? lines.at(-1) ?? '';
}
