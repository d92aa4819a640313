import { existsSync } from 'node:fs';
import path from 'node:path';
import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { FOLLOWER_FILE } from '../../protocol/options/follower-options.ts';
import {
  type ResolvedFollowOptions,
  resolveFollowOptions,
  resolveStoredFollowOptions,
  type StoredFollowOptions,
} from '../../protocol/options/follower-rules.ts';
import type { OptionFile } from '../../protocol/options/option-file.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { stateHome } from '../machine/state-home.ts';
import { assertMayEnter, isDirectory, readJson } from '../scheduler/config-file.ts';
import { StartError } from '../start-error.ts';

export function isFollowerDirectory(directory: string): boolean {
  return existsSync(path.join(directory, FOLLOWER_FILE)) && !existsSync(path.join(directory, OPTIONS_FILE));
}

/** Rejects with a {@link StartError} or an `OptionsError`. */
export async function readFollowOptions(
  directory: string | undefined,
  given: Omit<OptionInputs, 'file'>,
): Promise<ResolvedFollowOptions> {
  const file = directory === undefined ? null : await readFollowerFile(directory);
  return resolveFollowOptions({ ...given, file }, defaultFollowerStateDir());
}

/** For the other commands. Rejects like {@link readFollowOptions}. */
export async function readStoredFollowOptions(directory: string): Promise<StoredFollowOptions> {
  return resolveStoredFollowOptions(await readFollowerFile(directory), defaultFollowerStateDir());
}

export function defaultFollowerStateDir(): string {
  return path.join(stateHome(), 'follower');
}

async function readFollowerFile(directory: string): Promise<OptionFile> {
  const hint = `Write the options to ${FOLLOWER_FILE} in a directory of its own, and name that directory.`;
  if (!(await isDirectory(directory)))
    throw new StartError('config-unreadable', `--config ${directory} is not a directory`, { hint });
  await assertMayEnter(directory);
  // The other commands could not tell which of the two archives is meant.
  if (existsSync(path.join(directory, OPTIONS_FILE)))
    throw new StartError('config-unreadable', `${directory} has a scheduler’s ${OPTIONS_FILE}`, { hint });

  const name = path.join(directory, FOLLOWER_FILE);
  return { name, content: await readJson(name) };
}
