import { describeError, hintOf } from '../../base/errors.ts';
import type { OptionFile } from '../../protocol/options/option-file.ts';
import { configFileOf, type OptionInputs } from '../../protocol/options/option-sources.ts';
import { parseLenientJson } from '../../text/json-text.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';

/** Reads the file that `--config` names. Returns `null` if the option is not set. */
export async function readConfigFile(
  inputs: Omit<OptionInputs, 'file'>,
  signal?: AbortSignal,
): Promise<OptionFile | null> {
  const name = configFileOf(inputs);
  if (name === null) return null;
  try {
    return { name, content: parseLenientJson(await readTextFile(name, signal)) };
  } catch (cause) {
    signal?.throwIfAborted();
    throw new StartError('config-unreadable', `${name} cannot be read: ${describeError(cause)}`, {
      cause,
      hint: hintOf(
        cause,
        'The file must contain a JSON object with option names as keys, as in docs/reference/options.jsonc.',
      ),
    });
  }
}
