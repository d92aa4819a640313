import { NONE } from '../../src/protocol/options/declined.ts';
import { matching, pathKind } from '../../src/protocol/options/option-kinds.ts';
import type { OptionKey } from '../../src/protocol/options/options.ts';
import { PLACE_OPTIONS, type PlacePrefix, prefixed } from '../../src/protocol/stores/place-options.ts';
import { SCHEMES, type Scheme, STORE_KINDS } from '../../src/protocol/stores/store-kinds.ts';
import type { Properties } from './json-schema.ts';

/* The package has one key for each kind of location, because a directory needs a volume and a URL must not get one. */

const BEGINNINGS = { archive: 'archive.', archiveCopy: 'archive.copy_' } as const;

export const urlKey = (place: PlacePrefix, scheme: Scheme): string => `${BEGINNINGS[place]}${scheme}_url`;

/** At most one of these keys may be set. */
export const locationKeys = (place: PlacePrefix): readonly string[] => [
  ...SCHEMES.map((scheme) => urlKey(place, scheme)),
  `${BEGINNINGS[place]}directory`,
];

export const URL_PROPERTIES: Properties = Object.fromEntries(
  SCHEMES.flatMap((scheme) => {
    const { example, pattern } = STORE_KINDS[scheme];
    const archive =
      `Where backups are stored in ${scheme.toUpperCase()}, as ${example}. Each cluster needs its own archive. ` +
      `A new cluster needs this or archive.directory. With ${NONE}, there are no backups.`;
    const copy =
      `A second backup location, as ${example}, to which the archive is copied continuously. ` +
      `A recovery reads it if the archive is lost. Only ${NONE} ends the copying.`;
    const values = matching(new RegExp(`^${NONE}$|${pattern.source}`));
    return [
      [urlKey('archive', scheme), { description: archive, ...values }],
      [urlKey('archiveCopy', scheme), { description: copy, ...values }],
    ];
  }),
);

type Keys<P extends PlacePrefix> = Record<
  Extract<OptionKey, ReturnType<typeof prefixed<P>>>,
  { readonly key: string; readonly secret?: string } | null
>;

/** Returns the keys of a place's options: `s3-ca-file` is `archive.s3_ca_secret` and `archive.copy_s3_ca_secret`. */
export function placeKeys<P extends PlacePrefix>(place: P): Keys<P> {
  const entries = PLACE_OPTIONS.map(({ key: option, name, kind, archive, copy }) => {
    const key = BEGINNINGS[place] + name.replace(/-file$/, '-secret').replaceAll('-', '_');
    const { secret } = place === 'archive' ? archive : copy;
    const offered = kind !== pathKind ? { key } : secret === undefined ? null : { key, secret };
    return [prefixed(place, option), offered];
  });
  return Object.fromEntries(entries) as Keys<P>;
}
