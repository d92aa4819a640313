import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { CodedError } from '../base/errors.ts';

/** Thrown if a file cannot be decoded as text. */
export class TextError extends CodedError<'not-text'> {
  constructor(name: string) {
    super('not-text', `${name} is not text in UTF-8`, {
      hint:
        'Save a text as UTF-8. An editor would destroy a binary key, so convert a copy: a certificate or a TLS key ' +
        'to PEM with `openssl x509`, `openssl pkey` or `openssl pkcs12`, and an archive’s key to 64 hex digits ' +
        'with `xxd -p -c 32`.',
    });
  }
}

/**
 * Decodes UTF-8, or the encoding that a byte order mark names, and normalizes line endings to LF. Throws a
 * {@link TextError}, which never quotes the text.
 * @param name the file name to use in error messages
 */
export function decodeText(bytes: Uint8Array, name: string): string {
  let text: string;
  try {
    text = new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new TextError(name);
  }

  // Zero bytes are valid UTF-8, so UTF-16 without a mark would pass as another text.
  if (text.includes('\0')) throw new TextError(name);

  // Files that were joined with `cat` have a mark each.
  return text.replace(/\r\n?/g, '\n').replace(/^\uFEFF/gm, '');
}
