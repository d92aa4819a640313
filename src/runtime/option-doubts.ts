import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Doubt } from '../protocol/options/option-reading.ts';
import { throwIfAny } from '../protocol/options/option-sources.ts';
import { mayHaveBeenUsed } from './machine/used-paths.ts';

/** Throws an `OptionsError`. Only a path that is in use gets a warning instead, because it may hold backups. */
export function admitDoubts(doubts: readonly Doubt[]): readonly string[] {
  throwIfAny(doubts.filter(({ path }) => path === undefined || !mayHaveBeenUsed(path.value)));

  return doubts.map(({ message, hint, path }) => {
    if (path === undefined || !existsSync(path.value)) return `${message}. ${hint}`;

    return `${message}. ${hint} First stop the service, and move ${resolve(path.value)} to the new path, or its content stays behind.`;
  });
}
