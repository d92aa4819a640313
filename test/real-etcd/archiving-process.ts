import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { ArchiverLimits } from '../../src/backup/archiver/archiver-limits.ts';

/** An archiver in its own process, so that a test can kill it. */
export interface ArchiverProcess {
  readonly child: ChildProcess;
  readonly lines: string[];
  readonly closed: Promise<unknown>;
  /** The latest revision that the process reported as archived. */
  archivedRevision(): bigint;
}

export function startArchiver(
  directory: string,
  url: string,
  generation: number,
  limits: Partial<ArchiverLimits> = {},
): ArchiverProcess {
  const program = join(import.meta.dirname, 'archive-writer.ts');
  const child = spawn(process.execPath, [program, directory, url, `${generation}`, JSON.stringify(limits)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
  return {
    child,
    lines,
    closed: new Promise((resolve) => child.once('close', resolve)),
    archivedRevision: () => BigInt(lines.findLast((line) => /^\d+$/.test(line)) ?? 0),
  };
}
