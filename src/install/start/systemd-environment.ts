import { existsSync } from 'node:fs';
import { glob, stat } from 'node:fs/promises';
import type { Settings } from './platform.ts';
import { type Assignment, listedValues, listedWords, readSystemFile } from './systemd-drop-ins.ts';

/* Puts a service's environment together in the order of systemd.exec(5). */

export interface EnvironmentSources {
  /** What systemd gives to every service, as `NAME=VALUE`. */
  readonly ofManager: readonly string[];
  /** What systemd itself was started with, as `NAME=VALUE`. */
  readonly passable: readonly string[];
  /** The texts of files that `start` has yet to write, by path. */
  readonly planned: Settings;
}

export interface ServiceEnvironment {
  readonly variables: Settings;
  /** The files without which systemd does not start the service. */
  readonly missingFiles: readonly string[];
}

export async function serviceEnvironment(
  assignments: readonly Assignment[],
  { ofManager, passable, planned }: EnvironmentSources,
): Promise<ServiceEnvironment> {
  const passed = listedWords(assignments, 'PassEnvironment');
  const entries = [
    ...ofManager,
    ...passable.filter((entry) => passed.some((name) => entry.startsWith(`${name}=`))),
    ...listedWords(assignments, 'Environment'),
  ];

  const missingFiles: string[] = [];
  for (const value of listedValues(assignments, 'EnvironmentFile')) {
    const pattern = value.replace(/^-/, '');
    // systemd ignores a relative path, and only it knows a path with a rare specifier.
    if (!pattern.startsWith('/') || pattern.includes('%')) continue;
    const files = pattern in planned ? [pattern] : await filesMatching(pattern);
    if (files.length === 0 && pattern === value) missingFiles.push(pattern);
    for (const file of files)
      entries.push(...parseEnvironmentFile(planned[file] ?? (await readVariables(file))));
  }

  const variables = new Map<string, string>();
  for (const entry of entries) {
    const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(entry) ?? [];
    if (name !== undefined) variables.set(name, value);
  }
  const unset = listedWords(assignments, 'UnsetEnvironment');
  const kept = [...variables].filter(
    ([name, value]) => !unset.includes(name) && !unset.includes(`${name}=${value}`),
  );
  return { variables: Object.fromEntries(kept), missingFiles };
}

async function filesMatching(pattern: string): Promise<readonly string[]> {
  const names = await Array.fromAsync(glob(pattern));
  // A link may lead nowhere.
  return names.filter((name) => existsSync(name)).toSorted();
}

/** Such a file may also be /dev/null. */
async function readVariables(file: string): Promise<string> {
  return (await stat(file)).isFile() ? await readSystemFile(file) : '';
}

/** A value may be quoted or continued over several lines, which must not be taken for assignments. */
const ASSIGNMENT =
  /^[ \t]*(\w+)[ \t]*=[ \t]*(?:'([^']*)'|"((?:\\[\s\S]|[^"\\])*)")?((?:\\[\s\S]|[^\n\\])*)/gm;

function parseEnvironmentFile(text: string): readonly string[] {
  return Array.from(text.matchAll(ASSIGNMENT), ([, name, literal = '', quoted = '', plain = '']) => {
    const ofQuoted = quoted.replaceAll(/\\(?:\n|(["\\`$]))/g, '$1');
    const ofPlain = plain.trimEnd().replaceAll(/\\(?:\n|(.))/g, '$1');
    return `${name}=${literal}${ofQuoted}${ofPlain}`;
  });
}
