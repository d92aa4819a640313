import { jsonOf } from '../../src/base/body.ts';
import { describeError } from '../../src/base/errors.ts';
import { decodeText } from '../../src/text/decoded-text.ts';
import { parseLenientJson } from '../../src/text/json-text.ts';

/** Parses an options file as strictly as the DC/OS CLI does. Errors never quote a value, because it may be a secret. */
export function parseOptionsFile(bytes: Uint8Array, name: string): unknown {
  const text = decodeText(bytes, name);
  let options: unknown;
  try {
    options = parseLenientJson(text);
  } catch (cause) {
    throw new Error(`${name} cannot be read: ${describeError(cause)}`, { cause });
  }
  if (!isStrictJson(text)) {
    throw new Error(
      `${name} has comments or trailing commas. Remove them, because the DC/OS CLI rejects them.`,
    );
  }
  if (!isStrictJson(Buffer.from(bytes).toString())) {
    throw new Error(
      `The DC/OS CLI cannot read the encoding of ${name}. Save it as UTF-8 without a byte order mark.`,
    );
  }
  return options;
}

function isStrictJson(text: string): boolean {
  return jsonOf(text) !== undefined;
}
