import type { OptionSpec } from './option-spec.ts';
import { OPTIONS, type OptionKey } from './options.ts';
import { RETIRED, type RetiredName } from './retired-options.ts';

/** What the option reader must know of one command. */
export interface OptionTable<Key extends string = string> {
  /** The command whose help lists the options. */
  readonly command: string;
  readonly specs: Readonly<Record<Key, OptionSpec<unknown>>>;
  /** Names that are accepted, and have no effect. */
  readonly retired: readonly RetiredName[];
  /** Whether `$PORT0` in a value stands for the port that Marathon has assigned. */
  readonly expandsPorts?: true;
}

export const SCHEDULER_TABLE: OptionTable<OptionKey> = {
  command: 'scheduler',
  specs: OPTIONS,
  retired: RETIRED,
  expandsPorts: true,
};

export function listRows<Key extends string>({
  specs,
}: OptionTable<Key>): readonly (readonly [Key, OptionSpec<unknown>])[] {
  return Object.entries(specs) as [Key, OptionSpec<unknown>][];
}
