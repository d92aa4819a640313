import { X509Certificate } from 'node:crypto';
import { describeError, hintOf } from '../../base/errors.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';

/**
 * Reads a PEM bundle. Rejects with a {@link StartError} (`ca-unusable`) if the file contains no certificate or an
 * invalid certificate.
 * @param option the command-line option to mention in error messages
 */
export async function readCaFile(option: string, file: string): Promise<string> {
  try {
    const pem = await readTextFile(file);
    const certificates = pem.match(/-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g) ?? [];
    if (certificates.length === 0) throw new Error('it contains no PEM certificate');
    for (const certificate of certificates) new X509Certificate(certificate);
    return pem;
  } catch (cause) {
    const message = `${file} (${option}) cannot be used: ${describeError(cause)}`;
    throw new StartError('ca-unusable', message, {
      cause,
      hint: hintOf(
        cause,
        'The file must contain the PEM certificate of the CA that signed the server’s certificate.',
      ),
    });
  }
}
