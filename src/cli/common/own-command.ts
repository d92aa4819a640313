import { realpathSync } from 'node:fs';
import path from 'node:path';
import { quote } from '../../base/shell-quote.ts';
import { knownCircumstances, missingOptions } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';
import { unlessFoundAnyway } from './scheduler-flags.ts';

/** Builds an etcd-mesos command line that the user can paste into a shell in the current directory. */
export function commandLineFor(scheduler: string, command: string): string {
  const circumstances = { ...knownCircumstances(), scheduler: unlessFoundAnyway(scheduler) };
  const words = command + missingOptions(command, circumstances);
  return `${dcosMode()?.programFor(command) ?? ownProgram()} ${words}`;
}

function fromHere(file: string): string {
  const relative = path.relative(process.cwd(), file);
  if (relative.startsWith('..')) return quote(file);
  // Without a slash, the shell would search PATH.
  return quote(relative.includes('/') ? relative : `./${relative}`);
}

/**
 * Returns a command that starts etcd-mesos, even if etcd-mesos is not in PATH.
 * @param wordFor turns an absolute path into a word for the shell
 */
export function ownProgram(wordFor = fromHere): string {
  const entry = process.argv[1] ?? '';
  // In a release build, the launcher script is next to the entry file.
  const launcher = realPathOf(entry.replace(/\.js$/, ''));
  if (launcher === null || launcher === entry) return `${wordFor(process.execPath)} ${wordFor(entry)}`;
  const name = path.basename(launcher);
  const folders = (process.env['PATH'] ?? '').split(path.delimiter);
  return folders.some((folder) => realPathOf(path.join(folder, name)) === launcher)
    ? name
    : wordFor(launcher);
}

/** Resolves symbolic links. Returns `null` if the file does not exist. */
function realPathOf(file: string): string | null {
  try {
    return realpathSync(file);
  } catch {
    return null;
  }
}
