import type { OptionSpec } from './option-spec.ts';
import { OPTIONS, type OptionKey } from './options.ts';
import { RETIRED, type RetiredName } from './retired-options.ts';

/** What the option reader must know of one service. */
export interface OptionTable<Key extends string = string> {
  /** The command whose help lists the options. */
  readonly command: string;
  readonly specs: Readonly<Record<Key, OptionSpec<unknown>>>;
  /** Names that are accepted, and have no effect. */
  readonly retired: readonly RetiredName[];
  /**
   * Whether a release of the service has started with a repeated flag, a misspelt variable, or `null` in its file. The
   * reader then refuses none of these.
   */
  readonly isLenient: boolean;
}

export const SCHEDULER_TABLE: OptionTable<OptionKey> = {
  command: 'scheduler',
  specs: OPTIONS,
  retired: RETIRED,
  isLenient: false,
};

export function listRows<Key extends string>({
  specs,
}: OptionTable<Key>): readonly (readonly [Key, OptionSpec<unknown>])[] {
  return Object.entries(specs) as [Key, OptionSpec<unknown>][];
}
