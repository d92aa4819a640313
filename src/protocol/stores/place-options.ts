import type { OptionGroup } from '../options/option-headings.ts';
import { pathKind, switchKind } from '../options/option-kinds.ts';
import { type OptionalSpec, option } from '../options/option-spec.ts';
import type { PlaceOption } from './store-kind.ts';
import { SCHEMES, type Scheme, STORE_KINDS, schemeOf } from './store-kinds.ts';

const KEY_FILE: PlaceOption = {
  name: 'key-file',
  holds: 'key',
  kind: pathKind,
  archive: {
    about:
      'File with the key that encrypts the archive: 32 bytes as 64 hexadecimal digits. Every ' +
      'writer and every restore needs this key. If the key is lost, the archive cannot be read. ' +
      'For a new archive, a missing file is created. With `none`, the archive is not encrypted.',
    whenAbsent: 'a new archive is refused, and an unencrypted one goes on',
    command: 'File with the key of an encrypted archive',
    secret: 'the key that encrypts the archive, as 64 hexadecimal digits. Every restore needs this key',
    changes: 'never',
  },
  copy: {
    about: 'File with the key that encrypts the second backup location: 32 bytes as 64 hexadecimal digits.',
    whenAbsent: 'the archive’s key. A new location needs one, or `none` for the archive',
    command: 'File with the key that encrypts the copy; default: --key-file',
    secret:
      'the key that encrypts the second backup location, as 64 hexadecimal digits. Default: the archive’s key',
  },
  isInherited: true,
};

type Tables = (typeof STORE_KINDS)[Scheme]['options'] | { readonly keyFile: PlaceOption };
type Key<Table = Tables> = Table extends unknown ? keyof Table & string : never;
type ValueOf<K extends Key> =
  Extract<Tables, Record<K, unknown>> extends Record<K, { kind: typeof switchKind }> ? true : string;

/** How one place is reached and decrypted. A switch is `true` or absent, as the commands' parser has it. */
export type PlaceValues = { readonly [K in Key]?: ValueOf<K> | undefined };

/** The options of all kinds of store, and those with no `scheme`, which every place has. */
export const PLACE_OPTIONS = [
  ...SCHEMES.flatMap((scheme) =>
    Object.entries(STORE_KINDS[scheme].options).map(([key, row]) => ({ ...row, key, scheme })),
  ),
  { ...KEY_FILE, key: 'keyFile', scheme: null },
] as readonly (PlaceOption & { readonly key: Key; readonly scheme: Scheme | null })[];

export const PUBLIC_PLACE_OPTIONS: typeof PLACE_OPTIONS = PLACE_OPTIONS.filter(
  (row) => row.isPublic === true,
);

export const SERVER_OPTIONS: typeof PLACE_OPTIONS = PLACE_OPTIONS.filter((row) => row.namesServer === true);

/** How each place's options begin among the scheduler's: as keys, and as flags. */
export const PLACE_PREFIXES = { archive: 'archive-', archiveCopy: 'archive-copy-' } as const;
export type PlacePrefix = keyof typeof PLACE_PREFIXES;

export const prefixed = <P extends string>(prefix: P, key: Key): `${P}${Capitalize<Key>}` =>
  (prefix + key.charAt(0).toUpperCase() + key.slice(1)) as `${P}${Capitalize<Key>}`;

/** Returns one place's rows for the scheduler's table, such as `archiveCopyS3Region`. */
export function placeRows<P extends PlacePrefix>(
  prefix: P,
): Record<`${P}${Capitalize<Key>}`, OptionalSpec<string>> {
  const rows = PLACE_OPTIONS.map(({ key, name, scheme, holds, kind, archive, copy }) => {
    const own: PlaceOption['copy'] & Partial<typeof archive> = prefix === 'archive' ? archive : copy;
    const { about, whenAbsent = archive.whenAbsent, changes = 'restart' } = own;
    const group: OptionGroup = prefix === 'archive' ? (scheme ?? 'usual') : 'copy';
    const row = { name: PLACE_PREFIXES[prefix] + name, group, holds, kind, about, changes };
    const unset = kind === switchKind ? { initial: 'false' } : { whenAbsent: whenAbsent ?? 'none' };
    return [prefixed(prefix, key), option({ ...row, ...unset })];
  });
  return Object.fromEntries(rows) as ReturnType<typeof placeRows<P>>;
}

/**
 * Picks one place's values from the options of the scheduler or of a command.
 * @param original has the values that a copy inherits
 */
export function placeValuesOf(options: object, prefix: string, original: PlaceValues = {}): PlaceValues {
  const values = PLACE_OPTIONS.map(({ key, kind, isInherited }) => {
    const given: unknown = Reflect.get(options, prefixed(prefix, key));
    const own = kind === switchKind ? String(given) === 'true' || undefined : given;
    return [key, own ?? (isInherited && original[key])];
  });
  return Object.fromEntries(values) as PlaceValues;
}

/** Returns `undefined` for a directory, and for a store's default server. */
export function serverOf(place: PlaceValues & { readonly archive: string }): string | undefined {
  const row = SERVER_OPTIONS.find(({ scheme }) => scheme === schemeOf(place.archive));
  const server = row && place[row.key];

  return typeof server === 'string' ? server : undefined;
}

/** Returns the values by the names of the commands' options, to print a command that reaches the same place. */
export const placeFlagsOf = (values: PlaceValues): Readonly<Record<string, string | true | undefined>> =>
  Object.fromEntries(PLACE_OPTIONS.map(({ key, name }) => [name, values[key]]));
