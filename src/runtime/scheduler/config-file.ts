import { stat } from 'node:fs/promises';
import path from 'node:path';
import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import {
  anchoredAt,
  isValues,
  OPTIONS_FILE,
  unlessRehearsed,
} from '../../protocol/options/directory-options.ts';
import { FOLLOWER_FILE } from '../../protocol/options/follower-options.ts';
import type { OptionFile } from '../../protocol/options/option-file.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { configFileOf } from '../../protocol/options/option-sources.ts';
import { parseLenientJson } from '../../text/json-text.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';

const AS_OWNER = 'Run the command as root, or as the owner of that directory.';

/** Reads the file or the cluster's directory that `--config` names. Returns `null` if the option is not set. */
export async function readConfigFile(
  inputs: Omit<OptionInputs, 'file'>,
  signal?: AbortSignal,
): Promise<OptionFile | null> {
  const given = configFileOf(inputs);
  if (given === null) return null;
  if (!(await isDirectory(given))) return { name: given, content: await readJson(given, signal) };
  await assertMayEnter(given);
  const name = path.join(given, OPTIONS_FILE);
  const content = await readJson(name, signal);
  return { name, content: isValues(content) ? unlessRehearsed(anchoredAt(given, content), inputs) : content };
}

/** Whoever cannot enter the directory cannot tell a scheduler's from a follower's, so the message names no file. */
export async function assertMayEnter(directory: string): Promise<void> {
  try {
    await stat(`${directory}/.`);
  } catch (cause) {
    throw new StartError('config-unreadable', `${directory} cannot be read: ${describeError(cause)}`, {
      cause,
      hint: AS_OWNER,
    });
  }
}

export const isDirectory = async (name: string): Promise<boolean> =>
  (await stat(name).catch(() => null))?.isDirectory() === true;

export async function readJson(name: string, signal?: AbortSignal): Promise<unknown> {
  try {
    return parseLenientJson(await readTextFile(name, signal));
  } catch (cause) {
    signal?.throwIfAborted();
    throw new StartError('config-unreadable', `${name} cannot be read: ${describeError(cause)}`, {
      cause,
      hint: hintOf(cause, adviseOn(name, cause)),
    });
  }
}

function adviseOn(name: string, failure: unknown): string {
  if (hasCode(failure, 'ENOENT')) return 'Check the path of the directory or the file.';
  if (hasCode(failure, 'EACCES')) return AS_OWNER;

  const example = path.basename(name) === FOLLOWER_FILE ? 'docs/any-etcd.md' : 'docs/reference/options.jsonc';
  return `The file must contain a JSON object with option names as keys, as in ${example}.`;
}
