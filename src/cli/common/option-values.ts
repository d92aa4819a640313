import { InvalidArgumentError } from 'commander';
import { isPathKind, objectToPath } from '../../protocol/options/mistaken-paths.ts';
import { joinLists, type OptionKind, pathKind } from '../../protocol/options/option-kinds.ts';
import { mayHaveBeenUsed } from '../../runtime/machine/used-paths.ts';

/** Adapts the parser of a scheduler option for use as a Commander argument parser. */
export function parserOf<T>(kind: OptionKind<T>): (text: string, earlier?: T) => T {
  return (text, earlier) => {
    const parsed = kind.parse(parseNonEmpty(text));
    if (parsed === null || 'problem' in parsed) {
      const problem = parsed === null ? '' : ` (${parsed.problem})`;
      throw new InvalidArgumentError(`It must be ${kind.accepts}${problem}.`);
    }

    const objection = isPathKind(kind) ? objectToPath(text) : null;
    if (objection !== null && !mayHaveBeenUsed(text))
      throw new InvalidArgumentError(`It must be a path (${objection.problem}). ${objection.hint}`);

    const list = kind.isList && earlier !== undefined ? joinLists(kind, [kind.format(earlier), text]) : null;
    return (list ?? parsed).value;
  };
}

export const parsePath = parserOf(pathKind);

/** Rejects an empty value, which usually comes from an unset shell variable. */
export function parseNonEmpty(text: string): string {
  if (text !== '') return text;
  throw new InvalidArgumentError('It must not be empty.');
}

export function integerParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be an integer from ${min} to ${max}.`);
  };
}

export function parseClusterSize(text: string): number {
  if (['1', '3', '5', '7'].includes(text)) return Number(text);
  throw new InvalidArgumentError('It must be 1, 3, 5 or 7.');
}
