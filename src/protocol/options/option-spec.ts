import type { OptionGroup } from './option-headings.ts';
import type { OptionKind } from './option-kinds.ts';

export interface OptionSpec<T> {
  /** The flag name without the leading dashes. It is also the key in the options file. */
  readonly name: string;
  /** Where `--help` lists the option. */
  readonly group: OptionGroup;
  /** Hardly anybody needs the option, so only the reference lists it. */
  readonly isHidden?: true;
  readonly kind: OptionKind<T>;
  /** The default value, or `null` if there is no fixed default (see {@link otherwise}). */
  readonly initial: T | null;
  /** The default to show in the help text if `initial` is `null`. Required options omit this field. */
  readonly otherwise?: string;
  /** Set if the option may still be `null` after all defaults have been applied. */
  readonly mayBeAbsent?: true;
  readonly about: string;
  readonly changes: Changes;
  readonly holds?: Holds | undefined;
  /** The names that older etcd packages for Mesos and DC/OS used for this option. */
  readonly aliases: readonly OptionAlias[];
}

export type OptionalSpec<T> = OptionSpec<T> & { readonly mayBeAbsent: true };

/**
 * When a changed value takes effect:
 * - `restart`: when the scheduler restarts.
 * - `new members`: only for members that are placed after the change.
 * - `update`: when a rollout updates the members.
 * - `never`: the option cannot change while the cluster has members.
 */
export type Changes = 'restart' | 'new members' | 'update' | 'never';

/**
 * What an option holds or names, if `start` must take care when it replaces the value:
 * - `credential`: a token, login or certificate. The former one may have been revoked, so it is not put back.
 * - `key`: a credential without which data is lost. Its file may be the last copy, so it is never deleted either.
 * - `release`: a program. The former one may not read what the new one has stored, so it is not put back.
 */
export type Holds = 'credential' | 'key' | 'release';

export interface OptionAlias {
  readonly in: 'flag' | 'environment' | 'file';
  readonly name: string;
  /** How to convert a value given under this alias, for example if the alias uses a different unit. */
  readonly reading?: AliasReading;
  /** Whether the option's other names override this alias. Used for aliases that the platform sets automatically. */
  readonly weak?: boolean;
  /** Whether even the options file overrides this variable, which a shell may have for another cluster. */
  readonly isLastResort?: boolean;
  /** The alias applies only if this environment variable is also set. This avoids clashes with other programs. */
  readonly beside?: string;
  /** The default from an older package, if that value is too small for a member. The current default replaces it. */
  readonly unfitDefault?: string;
}
export type AliasReading = 'seconds' | 'verbosity' | 'auto-reseed-2015' | 'update-strategy-2019';

/** Shows that the app is that of the 2019 DC/OS package, or of release 0.9, which sets four of its variables. */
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
export const etcdctl = (name: string): OptionAlias => ({ ...variable(name), isLastResort: true });
export const platform = (name: string): OptionAlias => ({ in: 'environment', name, weak: true });

function alias(source: OptionAlias['in'], name: string, reading?: AliasReading): OptionAlias {
  return reading === undefined ? { in: source, name } : { in: source, name, reading };
}

type OptionRow<T> = Pick<OptionSpec<T>, 'name' | 'group' | 'kind' | 'about' | 'holds' | 'isHidden'> & {
  /** Only an option that reaches the members, or that is fixed, has to say this. Default: `restart`. */
  readonly changes?: Changes;
  readonly aliases?: readonly OptionAlias[];
};

export function isRequired({ initial, otherwise }: OptionSpec<unknown>): boolean {
  return initial === null && otherwise === undefined;
}

/** Describes an option's default for help texts and error messages. */
export function defaultOf({ initial, otherwise, kind }: OptionSpec<unknown>): string {
  return initial === null ? (otherwise ?? 'none (this option is required)') : kind.format(initial);
}

/**
 * A row says in one way what holds if the option is not set: `initial` is a fixed value, `otherwise` describes the one
 * that `withDefaults` computes, and `whenAbsent` describes what `null` means. With none of them, the option is required.
 */
export function option<T>(row: OptionRow<T> & { readonly whenAbsent: string }): OptionalSpec<T>;
export function option<T>(
  row: OptionRow<T> & { readonly initial?: NoInfer<T>; readonly otherwise?: string },
): OptionSpec<T>;
export function option<T>({ whenAbsent, ...row }: OptionRow<T> & { whenAbsent?: string }): OptionSpec<T> {
  const absent = whenAbsent === undefined ? {} : { otherwise: whenAbsent, mayBeAbsent: true as const };
  return { initial: null, changes: 'restart', aliases: [], ...absent, ...row };
}
