import { readdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { Clock, Logger, Processes } from '../../base/ports.ts';

/** The number of output lines that are saved when a process fails. */
const LAST_LINES = 400;
const FILES_MAX = 5;
const FAILURE_LOG = /^etcd-failure-.*\.log$/;

export interface FailureLogs {
  readonly directory: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Saves the last output lines of each failed process to a separate file, so that they survive log rotation. */
export function withFailureLogs(processes: Processes, logs: FailureLogs): Processes {
  return {
    start: async (spec) => {
      const lines: string[] = [];
      const running = await processes.start({
        ...spec,
        onLine: (line, source) => {
          lines.push(line);
          if (lines.length > LAST_LINES) lines.shift();
          spec.onLine?.(line, source);
        },
      });
      let wasKilled = false;
      void running.exit.then(async ({ code, signal }) => {
        const wasStopped = signal === 'SIGTERM' || (signal === 'SIGKILL' && wasKilled);
        if (code !== 0 && !wasStopped && lines.length > 0) await writeLastLines(lines, logs);
      });
      return {
        ...running,
        signal: (signal) => {
          wasKilled ||= signal === 'SIGKILL';
          running.signal(signal);
        },
      };
    },
  };
}

async function writeLastLines(
  lines: readonly string[],
  { directory, clock, log }: FailureLogs,
): Promise<void> {
  const time = new Date(clock.wallMs()).toISOString().replaceAll(':', '-');
  try {
    await writeFile(path.join(directory, `etcd-failure-${time}.log`), `${lines.join('\n')}\n`);
    const files = (await readdir(directory)).filter((name) => FAILURE_LOG.test(name)).toSorted();
    for (const name of files.slice(0, -FILES_MAX)) await rm(path.join(directory, name), { force: true });
  } catch (error) {
    log.warn('could not save the output of a failed process', { error });
  }
}
