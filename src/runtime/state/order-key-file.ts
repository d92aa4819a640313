import { rm } from 'node:fs/promises';
import path from 'node:path';
import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import { joinMessages, option, readHint, sentences } from '../../base/message.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { orderKeyFileIn } from '../../protocol/options/option-defaults.ts';
import { createOrderKey, type OrderKey, OrderKeyError, parseOrderKey } from '../../protocol/signature.ts';
import { createFile } from '../machine/create-file.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';

/**
 * Reads or creates the key that signs orders. Rejects with a {@link StartError} or an `OrderKeyError`.
 * @param options.mayCreate must be `false` if members exist, because they would reject orders signed with a new key
 */
export async function openOrderKey(
  file: string,
  options: { readonly mayCreate: boolean },
): Promise<OrderKey> {
  try {
    return parseOrderKey(await readTextFile(file));
  } catch (error) {
    if (error instanceof OrderKeyError) {
      throw new OrderKeyError(error.code, `${file}: ${error.message}`, { hint: readHint(error) ?? '' });
    }
    if (!hasCode(error, 'ENOENT')) throw unusable(file, error);
  }
  if (!options.mayCreate) {
    throw new StartError(
      'order-key-missing',
      `the order key ${file} is missing, but the existing cluster needs it`,
      {
        hint: joinMessages([
          sentences`The members only accept orders that are signed with this key. Restore the file, or set ${option('--order-key-file')} to a copy. `,
          'If the key is lost, move the state directory aside, start again, and follow the message.',
        ]),
      },
    );
  }
  const { key, pem } = createOrderKey();
  try {
    await makeDirectory(path.dirname(file));
    await createFile(file, pem);
  } catch (error) {
    // Another scheduler has just created the key file.
    if (hasCode(error, 'EEXIST')) return await openOrderKey(file, { mayCreate: false });
    throw unusable(file, error);
  }
  return key;
}

const noteIn = (stateDir: string): string => path.join(stateDir, 'order-key.path');

/** Notes where a key outside the state directory is, so that `status --direct` needs no option on this host. */
export async function noteOrderKeyFile(stateDir: string, file: string): Promise<void> {
  if (file === orderKeyFileIn(stateDir)) await rm(noteIn(stateDir), { force: true });
  else await replaceFile(noteIn(stateDir), path.resolve(file));
}

/** Returns the file that an option names, or else the one that the last scheduler with this directory has used. */
export async function findOrderKeyFile(stateDir: string, given: string | null): Promise<string> {
  const usual = orderKeyFileIn(stateDir);
  return given !== null && given !== usual ? given : await readTextFile(noteIn(stateDir)).catch(() => usual);
}

function unusable(file: string, cause: unknown): StartError {
  return new StartError('state-unusable', `the order key ${file} cannot be used: ${describeError(cause)}`, {
    cause,
    hint: hintOf(
      cause,
      sentences`The scheduler must be able to write to the key’s directory. To use another file, set ${option('--order-key-file')}.`,
    ),
  });
}
