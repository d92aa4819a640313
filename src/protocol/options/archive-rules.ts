import { type Message, optionName, sentences } from '../../base/message.ts';
import { PLACE_OPTIONS, type PlacePrefix, prefixed } from '../stores/place-options.ts';
import { STORE_KINDS, schemeOf } from '../stores/store-kinds.ts';
import { ARCHIVE_OPTIONS, type ArchiveOptionKey, DEFAULT_KEEP } from './archive-options.ts';
import { type Declined, NONE } from './declined.ts';
import type { Rule } from './option-reading.ts';
import type { GivenOptions } from './options.ts';

type GivenPlaces = Partial<GivenOptions & Declined> & Pick<GivenOptions, PlacePrefix>;

const KEYS = Object.keys(ARCHIVE_OPTIONS) as readonly ArchiveOptionKey[];
/** The defaults that only a new archive gets. */
const USUAL: Partial<Record<ArchiveOptionKey, number>> = {
  archiveKeepFulls: DEFAULT_KEEP.fulls,
  archiveKeepMs: DEFAULT_KEEP.ms,
};
const COPY_HINT = sentences`Correct ${optionName('--archive-copy')}, or remove this option.`;

/** An option without an effect is refused, because its operator does not get the backups that they expect. */
export function archiveRules(given: GivenOptions): readonly Rule[] {
  const name = '--initial-snapshot-key-file';
  const isUseless = given.initialSnapshotKeyFile !== null && given.initialSnapshot === null;
  return [
    ...placeRules(given),
    [
      isUseless,
      name,
      sentences`${optionName(name)} is set without ${optionName('--initial-snapshot')}`,
      'Remove this option.',
    ],
    [
      given.moveFrom !== null && given.initialSnapshot !== null,
      '--move-from',
      sentences`${optionName('--move-from')} and ${optionName('--initial-snapshot')} are both set`,
      'A new cluster has one source. Remove one of them.',
    ],
  ];
}

export function placeRules(given: GivenPlaces): readonly Rule[] {
  const { archive, archiveCopy } = given;
  if (archive === null) return absentPlaceRules(given, 'archive');

  const copyRules =
    archiveCopy === null ? absentPlaceRules(given, 'archiveCopy') : otherKindRules(given, 'archiveCopy');
  if (copyRules.some(([isBroken]) => isBroken)) return copyRules;
  const scheme = schemeOf(archive);
  const kind = scheme && STORE_KINDS[scheme];
  return [
    [
      given.archiveCopyKeyFile === NONE,
      '--archive-copy-key-file',
      sentences`${optionName('--archive-copy-key-file')} cannot be ${NONE}`,
      'Remove this option. The second backup location then has the archive’s key, if there is one.',
    ],
    ...otherKindRules(given, 'archive'),
    [
      given.archiveSegmentIntervalMs === 0 && kind?.capabilities.isBilled === true,
      '--archive-segment-interval',
      sentences`${optionName('--archive-segment-interval')} cannot be 0 for ${kind?.title ?? ''} archive (${archive})`,
      'Remove this option to use the default of 1s, or set an interval above 0.',
    ],
  ];
}

function absentPlaceRules(given: GivenPlaces, place: PlacePrefix): readonly Rule[] {
  const flag = `--${ARCHIVE_OPTIONS[place].name}`;
  const isNone = given.declined?.includes(place) === true;
  const why = sentences`${optionName(flag)} is ${isNone ? NONE : 'not'}`;
  const hint = isNone
    ? 'Remove this option.'
    : sentences`Set ${optionName(flag)}. To do without that location, set it to ${NONE}, and remove this option.`;

  const keys = KEYS.filter((key) => place === 'archive' || key.startsWith(place));
  return keys.map((key) => unused(given, key, why, hint));
}

function otherKindRules(given: GivenPlaces, place: PlacePrefix): readonly Rule[] {
  const own = schemeOf(given[place]);
  const what = own === null ? 'a directory' : `${STORE_KINDS[own].title} location`;
  return PLACE_OPTIONS.flatMap(({ key, scheme }) => {
    if (scheme === null || scheme === own) return [];
    const hint =
      place === 'archive'
        ? sentences`Remove this option, or set ${optionName('--archive')} ${STORE_KINDS[scheme].example}.`
        : COPY_HINT;
    const why = sentences`${optionName(`--${ARCHIVE_OPTIONS[place].name}`)} is ${what}, ${given[place] ?? ''}`;
    return [unused(given, prefixed(place, key), why, hint)];
  });
}

/** A default that is spelled out asks for nothing, and `--initial-snapshot` is read with the options of the archive. */
function unused(given: GivenPlaces, key: ArchiveOptionKey, why: Message, hint: Message): Rule {
  const { name, initial } = ARCHIVE_OPTIONS[key];
  const row = PLACE_OPTIONS.find((one) => name.endsWith(`-${one.name}`));
  const isForSnapshot =
    row?.scheme != null &&
    row.scheme === schemeOf(given.initialSnapshot ?? null) &&
    !key.startsWith('archiveCopy');
  const isAsked = given[key] !== initial && given[key] !== (row?.usual ?? USUAL[key]) && !isForSnapshot;
  return [isAsked, `--${name}`, sentences`${optionName(`--${name}`)} is set, but ${why}`, hint];
}
