import type { Doubt } from './option-reading.ts';
import { variableOf } from './options.ts';

/* A key that is ignored gives an archive without encryption, and that cannot be added later. */

export const looksLikeKey = (name: string): boolean => /key|crypt/i.test(name);

/** Other tools have keys too, so a setting is doubted only while a backup location lacks its own. */
export function doubtIgnoredKeys(
  ignored: readonly string[],
  isSet: (option: string) => boolean,
): readonly Doubt[] {
  return ignored.filter(looksLikeKey).flatMap((where) => {
    const keyOf = /copy/i.test(where) ? 'archiveCopy' : 'archive';
    if (!isSet(keyOf) || isSet(`${keyOf}KeyFile`)) return [];

    const variable = variableOf(keyOf === 'archive' ? 'archive-key-file' : 'archive-copy-key-file');
    const message = `${where} looks like a key for the backups, but has no effect`;
    const hint = `Remove it. To encrypt a new backup location, name the key’s file in ${variable}.`;
    return [{ code: 'unknown', where, message, hint }];
  });
}
