import { printable } from '../../base/printable-text.ts';
import { KEY_CHARACTERS_MAX } from '../../protocol/recovery/jobs.ts';

/** A key as a job's result names it. */
export function keyText(key: Buffer): string {
  const text = key.toString();
  return printable(text.length <= KEY_CHARACTERS_MAX ? text : `${text.slice(0, KEY_CHARACTERS_MAX - 1)}…`);
}
