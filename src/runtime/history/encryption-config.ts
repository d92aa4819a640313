import { hash } from 'node:crypto';
import { parseAllDocuments } from 'yaml';
import * as z from 'zod';
import { OperatorError } from '../../base/errors.ts';
import { type Decryption, type EncryptionKey, PROVIDERS } from '../../undo/kubernetes/decryption.ts';
import { readSecretText } from '../machine/secret-file.ts';

const HINT = 'Specify the file that kube-apiserver has in its --encryption-provider-config.';

const providerSchema = z.object({ keys: z.array(z.object({ name: z.string(), secret: z.string() })) });

const configSchema = z.object({
  resources: z.array(z.object({ providers: z.array(z.looseObject({})) })),
});

/** examples/kubernetes/control-plane.sh makes this of `encryption.key`, in a file that the operator never has. */
function packageKeyOf(base64: string): EncryptionKey {
  const name = hash('sha256', base64).slice(0, 16);
  return { provider: 'secretbox', name, secret: Buffer.from(base64, 'base64') };
}

/** Reads kube-apiserver's `--encryption-provider-config`, or our package's `encryption.key`. No message quotes it. */
export async function readEncryptionConfig(file: string): Promise<Decryption> {
  const refuse = (problem: string): never => {
    throw new OperatorError(`${file} ${problem}`, { hint: HINT, exitCode: 2 });
  };

  const text = await readSecretText('--encryption-provider-config', file, HINT);
  if (/^[A-Za-z0-9+/]{43}=$/.test(text.trim())) return { file, keys: [packageKeyOf(text.trim())] };

  // With this schema every scalar is text, also a key whose name is a number.
  const [document] = parseAllDocuments(text, { schema: 'failsafe' });
  const [error] = document?.errors ?? [];
  if (error !== undefined) refuse(`is not valid YAML, in line ${error.linePos?.[0].line ?? 1}`);

  const config = configSchema.safeParse(document?.toJS()).data ?? refuse('is no EncryptionConfiguration');
  const keys: EncryptionKey[] = [];

  for (const entry of config.resources.flatMap(({ providers }) => providers)) {
    for (const provider of PROVIDERS.filter((name) => name in entry && entry[name] !== 'null')) {
      const listed = providerSchema.safeParse(entry[provider]).data ?? refuse(`has no keys for ${provider}`);
      for (const { name, secret } of listed.keys)
        keys.push({ provider, name, secret: Buffer.from(secret, 'base64') });
    }
  }
  return { file, keys };
}
