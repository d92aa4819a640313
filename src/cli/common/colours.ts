import { styleText } from 'node:util';

export type Colour = 'red' | 'green' | 'yellow' | 'bold' | 'dim';
/** Wraps text in ANSI colour codes, or returns it unchanged if colours are disabled. */
export type Paint = (text: string, colour: Colour) => string;

export const plain: Paint = (text) => text;
const coloured: Paint = (text, colour) => styleText(colour, text, { validateStream: false });

/** Enables colours only if the stream is a terminal and NO_COLOR is unset or empty (https://no-color.org). */
export function paintFor(
  stream: { readonly isTTY?: boolean | undefined },
  environment: Readonly<Record<string, string | undefined>>,
): Paint {
  const isColoured =
    stream.isTTY === true && (environment['NO_COLOR'] ?? '') === '' && environment['TERM'] !== 'dumb';
  return isColoured ? coloured : plain;
}
