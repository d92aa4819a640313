import { realpathSync } from 'node:fs';
import path from 'node:path';
import { DEFAULT_URL } from './scheduler-flags.ts';

/** A command line that runs a command of this program for a scheduler, and works in this directory. */
export function commandLineFor(scheduler: string, command: string): string {
  return `${ownProgram()} ${command}${scheduler === DEFAULT_URL ? '' : ` --scheduler ${scheduler}`}`;
}

/** How to start this program in this directory: it may not be in PATH. */
function ownProgram(): string {
  const shortest = (file: string): string => {
    const relative = path.relative(process.cwd(), file);
    return relative.startsWith('..') ? file : relative;
  };
  const entry = process.argv[1] ?? '';
  // A build has its launcher in the same folder.
  const launcher = realPathOf(entry.replace(/\.js$/, ''));
  if (launcher === null || launcher === entry) return `${shortest(process.execPath)} ${shortest(entry)}`;
  const name = path.basename(launcher);
  const folders = (process.env['PATH'] ?? '').split(path.delimiter);
  return folders.some((folder) => realPathOf(path.join(folder, name)) === launcher)
    ? name
    : shortest(launcher);
}

/** `null` if the file does not exist. */
function realPathOf(file: string): string | null {
  try {
    return realpathSync(file);
  } catch {
    return null;
  }
}
