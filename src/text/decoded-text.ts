import { CodedError } from '../base/errors.ts';

/** Thrown if a file cannot be decoded as text. */
export class TextError extends CodedError<'not-text'> {}

/**
 * Decodes a UTF-8 or UTF-16 text file, with or without a byte order mark, and normalizes line endings to LF.
 * Throws a {@link TextError} if the file is not valid text. The error message never quotes the file's text.
 * @param name the file name to use in error messages
 */
export function decodeText(bytes: Uint8Array, name: string): string {
  const decoded = decode(bytes);
  if ('problem' in decoded && !isBinary(bytes)) {
    throw new TextError('not-text', `${name} contains ${decoded.problem}`, {
      hint: 'Save the file as UTF-8. Most editors let you choose the encoding.',
    });
  }
  if ('problem' in decoded) {
    throw new TextError('not-text', `${name} contains ${decoded.problem}`, {
      hint:
        'An editor would destroy it, so convert a copy. A certificate or a TLS key must be PEM: see `openssl x509`, ' +
        '`openssl pkey` or `openssl pkcs12`. An archive’s key must be 64 hex digits: see `xxd -p -c 32`.',
    });
  }
  // Strip byte order marks on every line, because a file that was joined from several files can contain more than one.
  return decoded.text.replace(/\r\n?/g, '\n').replace(/^\uFEFF/gm, '');
}

/** Our files are mostly ASCII in any encoding, and about 60% of a key's bytes are not. */
function isBinary(bytes: Uint8Array): boolean {
  const significant = bytes.filter((byte) => byte !== 0);
  const unprintable = significant.filter((byte) => byte > 0x7e || (byte < 0x20 && byte !== 0x0a));
  return bytes.length >= 16 && unprintable.length > significant.length / 4;
}

type Decoded = { readonly text: string } | { readonly problem: string };

function decode(bytes: Uint8Array): Decoded {
  const encoding = encodingOf(bytes);
  const text = encoding === null ? null : decodeStrictly(encoding, bytes);
  if (text === null) {
    return {
      problem: encoding === 'utf-8' ? firstInvalid(bytes) : 'invalid UTF-16 or binary data',
    };
  }
  const zero = text.indexOf('\0');
  return zero < 0
    ? { text }
    : { problem: `a zero byte in ${positionAfter(text.slice(0, zero))}, so it is not a text file` };
}

/**
 * Detects the encoding from the byte order mark. Without a mark, UTF-16 is recognized by the zero byte in each ASCII
 * character. Returns `null` if the data is neither UTF-8 nor UTF-16.
 */
function encodingOf([first, second, third, fourth]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' | null {
  const hasLittleEndianBom = first === 0xff && second === 0xfe;
  if ((hasLittleEndianBom && third === 0 && fourth === 0) || (first === 0 && second === 0)) return null;
  if (hasLittleEndianBom || second === 0) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8';
}

/** Returns `null` if the bytes are not in this encoding. */
function decodeStrictly(encoding: string, bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Describes the first byte that is not valid UTF-8. */
function firstInvalid(bytes: Uint8Array): string {
  const lossy = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
  let offset = 0;
  let before = '';
  for (const part of lossy.split('\uFFFD')) {
    before += part;
    offset += new TextEncoder().encode(part).length;
    // The decoder marks invalid bytes with U+FFFD. Keep searching if this U+FFFD was already in the file.
    if (bytes[offset] !== 0xef || bytes[offset + 1] !== 0xbf || bytes[offset + 2] !== 0xbd) break;
    before += '\uFFFD';
    offset += 3;
  }
  const value = (bytes[offset] ?? 0).toString(16).toUpperCase().padStart(2, '0');
  return `an invalid UTF-8 byte (0x${value}) in ${positionAfter(before)}`;
}

/** Returns the position just after the end of `text`, such as `line 3, column 7`. */
function positionAfter(text: string): string {
  const lines = text.split(/\r\n?|\n/);
  return `line ${lines.length}, column ${(lines.at(-1) ?? '').length + 1}`;
}
