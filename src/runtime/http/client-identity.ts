import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { describeError } from '../../base/errors.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';

interface PemFile {
  readonly option: string;
  readonly path: string | null;
}

/**
 * Reads the files with which a client reaches somebody else's etcd. A part without a file is empty, but the key may be
 * in the certificate's file. Rejects with a {@link StartError}.
 */
export async function readClientIdentity(
  files: Readonly<Record<keyof ClientIdentity, PemFile>>,
): Promise<ClientIdentity> {
  const keyFile = { ...files.key, path: files.key.path ?? files.cert.path };
  const ca = await readPem(files.ca, 'CERTIFICATE');
  const cert = await readPem(files.cert, 'CERTIFICATE');
  const key = await readPem(keyFile, 'PRIVATE KEY');

  if (cert !== '' && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw unusable(keyFile, `is not the key of the certificate in ${files.cert.path}`);
  try {
    createSecureContext({ ca, cert, key });
  } catch (error) {
    throw unusable(files.cert, `cannot be used: ${describeError(error)}`);
  }
  return { ca, cert, key };
}

async function readPem(file: PemFile, label: 'CERTIFICATE' | 'PRIVATE KEY'): Promise<string> {
  if (file.path === null) return '';

  const text = await readSecretText(file.option, file.path);
  if (!text.includes(`${label}-----`)) throw unusable(file, `has no ${label.toLowerCase()} in PEM format`);
  if (label === 'PRIVATE KEY' && /BEGIN ENCRYPTED|,ENCRYPTED/.test(text))
    throw unusable(file, 'has a key with a passphrase');

  try {
    if (label === 'CERTIFICATE') new X509Certificate(text);
    else createPrivateKey(text);
  } catch (error) {
    throw unusable(file, `has a damaged ${label.toLowerCase()}: ${describeError(error)}`);
  }
  return text;
}

function unusable({ option, path }: PemFile, problem: string): StartError {
  return new StartError('secret-unreadable', `${path} (${option}) ${problem}`, {
    hint: 'Use the files with which etcdctl reaches that etcd.',
  });
}
