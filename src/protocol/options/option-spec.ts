import type { OptionKind } from './option-kinds.ts';

/** The definition of one scheduler option. */
export interface OptionSpec<T> {
  /** The flag name without the leading dashes. It is also the key in the options file. */
  readonly name: string;
  readonly kind: OptionKind<T>;
  /** The default value, or `null` if there is no fixed default (see {@link otherwise}). */
  readonly initial: T | null;
  /** Describes the default for the help text if `initial` is `null`. Absent for required options. */
  readonly otherwise?: string;
  /** Set if the option may still be `null` after all defaults have been applied. */
  readonly mayBeAbsent?: true;
  readonly about: string;
  readonly changes: Changes;
  /** Names of the same option in older packages. */
  readonly aliases: readonly OptionAlias[];
}

/**
 * When a changed value takes effect. With `restart`, it applies when the scheduler restarts. With `new members`, it
 * applies only to members placed afterwards. With `update`, it is also rolled out to running members. With `never`, the
 * option cannot change while the cluster has members.
 */
export type Changes = 'restart' | 'new members' | 'update' | 'never';

export interface OptionAlias {
  readonly in: 'flag' | 'environment' | 'file';
  readonly name: string;
  /** How to translate the alias's value if its format or meaning differs from the current option. */
  readonly reading?: AliasReading;
  /** Marks an alias that the platform sets automatically. Any other name for the option silently overrides it. */
  readonly weak?: boolean;
  /** The alias applies only if this variable is also set, because other programs may use the same name. */
  readonly beside?: string;
  /** An old package's default that is too small to run a member. The current default is used instead. */
  readonly unfitDefault?: string;
}
export type AliasReading =
  | 'seconds'
  | 'milliseconds'
  | 'verbosity'
  | 'auto-reseed-2015'
  | 'log4j'
  | 'update-strategy-2019';

/** This variable identifies the 2019 DC/OS package, whose other variables have generic names. */
export const VARIABLE_OF_2019 = 'NODE_COUNT';

export const flag = (name: string, reading?: AliasReading): OptionAlias => alias('flag', name, reading);
export const variable = (name: string, reading?: AliasReading): OptionAlias =>
  alias('environment', name, reading);
export const key = (name: string, reading?: AliasReading): OptionAlias => alias('file', name, reading);
/** An environment variable from the 2019 DC/OS package. */
export const variable2019 = (name: string, reading?: AliasReading): OptionAlias => ({
  ...variable(name, reading),
  beside: VARIABLE_OF_2019,
});
export const platform = (name: string): OptionAlias => ({ in: 'environment', name, weak: true });

function alias(source: OptionAlias['in'], name: string, reading?: AliasReading): OptionAlias {
  return reading === undefined ? { in: source, name } : { in: source, name, reading };
}

type OptionRow<T> = Omit<OptionSpec<T>, 'kind' | 'initial' | 'aliases'> & {
  readonly kind: OptionKind<T>;
  readonly initial: NoInfer<T> | null;
  readonly aliases?: readonly OptionAlias[];
};

export function isRequired({ initial, otherwise }: OptionSpec<unknown>): boolean {
  return initial === null && otherwise === undefined;
}

/** Describes an option's default for help texts and error messages. */
export function defaultOf({ initial, otherwise, kind }: OptionSpec<unknown>): string {
  return initial === null ? (otherwise ?? 'none, it is required') : kind.format(initial);
}

export function option<T>(
  row: OptionRow<T> & { readonly mayBeAbsent: true },
): OptionSpec<T> & { readonly mayBeAbsent: true };
export function option<T>(row: OptionRow<T>): OptionSpec<T>;
export function option<T>(row: OptionRow<T>): OptionSpec<T> {
  return { aliases: [], ...row };
}
