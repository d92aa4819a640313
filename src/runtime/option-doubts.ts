import type { Finding } from '../assessment/problems.ts';
import { sentences } from '../base/message.ts';
import type { Doubt } from '../protocol/options/option-reading.ts';
import { throwIfAny } from '../protocol/options/option-sources.ts';
import { mayHaveBeenUsed } from './machine/used-paths.ts';

/* A mistake in the options is refused at a first start, and must not stop a service that has run with it. */

/**
 * Returns the warnings for the service's status. Throws an `OptionsError` if a mistake is new.
 * @param hasArchive whether the service's archive exists, which excuses a misspelt variable
 */
export function admitDoubts(doubts: readonly Doubt[], hasArchive = false): readonly Finding[] {
  const isExcused = (doubt: Doubt): boolean =>
    doubt.path === undefined ? hasArchive : mayHaveBeenUsed(doubt.path.value);
  throwIfAny(doubts.filter((doubt) => !isExcused(doubt)));

  return doubts.map(({ message, hint }) => ({
    code: 'option-mistaken',
    message: sentences`${message}. ${hint}`,
  }));
}
