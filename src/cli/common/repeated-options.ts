import { isDeepStrictEqual } from 'node:util';
import type { Command, Option } from 'commander';
import { describeRepetition } from '../../protocol/options/option-kinds.ts';
import { printNote } from './output.ts';

/** Commander keeps only the last value of a repeated option, and says nothing. Call this once all options are added. */
export function warnOfRepetitions(command: Command): void {
  for (const inner of command.commands) warnOfRepetitions(inner);
  for (const option of command.options) watchOption(command, option);
}

function watchOption(command: Command, option: Option): void {
  let earlier: unknown;
  command.on(`option:${option.name()}`, () => {
    const value: unknown = command.getOptionValue(option.attributeName());
    if (earlier !== undefined && !includes(value, earlier))
      printNote(describeRepetition(`--${option.name()}`));
    earlier = value;
  });
}

function includes(value: unknown, earlier: unknown): boolean {
  if (!Array.isArray(value) || !Array.isArray(earlier)) return isDeepStrictEqual(value, earlier);
  return earlier.every((entry) => value.some((one) => isDeepStrictEqual(one, entry)));
}
