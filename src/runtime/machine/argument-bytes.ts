import { existsSync, readFileSync } from 'node:fs';

const COMMAND_LINE = '/proc/self/cmdline';

/**
 * Returns an argument, or the value in `--option=value`, as it was passed. Node.js replaces the bytes that are not
 * UTF-8. Returns `null` if they cannot be found.
 */
export function bytesOfArgument(text: string): Buffer | null {
  if (!text.includes('\ufffd')) return Buffer.from(text);
  const words = existsSync(COMMAND_LINE) ? readFileSync(COMMAND_LINE, 'latin1').split('\0') : [];
  const candidates = words.flatMap((word) => [word, word.slice(word.indexOf('=') + 1)]);
  return (
    candidates.map((word) => Buffer.from(word, 'latin1')).find((bytes) => bytes.toString() === text) ?? null
  );
}
