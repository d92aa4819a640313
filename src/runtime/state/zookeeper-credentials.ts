import { invisibleIn } from '../../base/printable-text.ts';
import type { DigestCredentials } from '../../zookeeper/port.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';

const CHARACTERS_MAX = 4_096;

/** Reads `user:password`. The password can contain colons and spaces. Rejects with a {@link StartError}. */
export async function readZooKeeperCredentials(file: string): Promise<DigestCredentials> {
  const text = (await readSecretText('--zk-auth-file', file)).trim();
  const [, user, password] = /^([^:\s]+):(.+)$/.exec(text) ?? [];
  const invisible = invisibleIn(text);
  const isShort = text.length <= CHARACTERS_MAX;
  if (user !== undefined && password !== undefined && invisible === null && isShort)
    return { user, password };
  const problem =
    invisible === null ? 'does not contain user:password' : `contains an invisible character, ${invisible}`;
  throw new StartError('secret-unreadable', `${file} (--zk-auth-file) ${problem}`, {
    hint: 'The file must contain a single line of the form user:password.',
  });
}
