import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import { secretProblem } from '../../text/secret-text.ts';
import { StartError } from '../start-error.ts';
import { readTextFile } from './text-file.ts';

const PASSWORD_OPTION = '--etcd-password-file';
const PASSWORD_CHARACTERS_MAX = 1024;
const MUST_READ = 'The user that runs etcd-mesos must be able to read the file.';

/**
 * Reads a secret from a file. On failure, rejects with a {@link StartError} (`secret-unreadable`). The error never
 * contains the secret.
 * @param use set to `header` if the secret must be valid in an HTTP header
 */
export async function readSecret(
  option: string,
  file: string,
  use: 'any' | 'header' = 'any',
): Promise<string> {
  const text = (await readSecretText(option, file)).trim();
  const problem = secretProblem(text, use);
  if (problem === null) return text;
  throw new StartError('secret-unreadable', `${file} (${option}) ${problem}`, {
    hint: 'The file must contain only the secret, without spaces.',
  });
}

/** Reads the password of etcd's user root. It may contain spaces, so only the line breaks after it are removed. */
export async function readPassword(file: string): Promise<string> {
  const password = (await readSecretText(PASSWORD_OPTION, file)).replace(/[\r\n]+$/, '');
  if (password !== '' && password.length <= PASSWORD_CHARACTERS_MAX && !/[\r\n]/.test(password))
    return password;
  throw new StartError(
    'secret-unreadable',
    `${file} (${PASSWORD_OPTION}) is empty, is too long or has several lines`,
    {
      hint: 'The file must contain only the password of etcd’s user.',
    },
  );
}

/**
 * Reads a text file that contains a secret. Rejects with a {@link StartError} (`secret-unreadable`) on failure.
 * @param ifAbsent the advice if the file does not exist
 */
export async function readSecretText(option: string, file: string, ifAbsent = MUST_READ): Promise<string> {
  try {
    return await readTextFile(file);
  } catch (cause) {
    throw new StartError('secret-unreadable', `${file} (${option}) cannot be read: ${describeError(cause)}`, {
      cause,
      hint: hintOf(cause, hasCode(cause, 'ENOENT') ? ifAbsent : MUST_READ),
    });
  }
}
