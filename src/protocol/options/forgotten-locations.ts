import * as z from 'zod';
import { type Message, option, optionName, sentences } from '../../base/message.ts';
import type { PublishedView } from '../api/view.ts';
import type { PlacePrefix } from '../stores/place-options.ts';
import { ARCHIVE_OPTIONS } from './archive-options.ts';
import { type Declined, NONE } from './declined.ts';
import { isKeyUnchosen, type KeyChoice } from './unchosen.ts';

/* Only `none` ends the backups to a location. One that the options merely leave out has been forgotten (rule D2). */

export const locationsSchema = z.object({
  archive: z.string().nullable(),
  archiveCopy: z.string().nullable(),
});
export type Locations = Readonly<z.infer<typeof locationsSchema>>;

export const NO_LOCATIONS: Locations = { archive: null, archiveCopy: null };

type LocationChoices = Locations & Declined;

export function locationsShownIn({ archive, uninstall }: PublishedView): Locations {
  if (archive === null || uninstall?.done === true) return NO_LOCATIONS;

  return { archive: archive.place, archiveCopy: archive.copy?.place ?? null };
}

/** Returns those of the `used` locations that the options neither name nor decline. */
export function findForgotten(options: LocationChoices, used: Locations): Locations {
  if (options.declined.includes('archive')) return NO_LOCATIONS;

  const forgottenAs = (key: PlacePrefix): string | null => {
    const isChosen = options[key] !== null || options.declined.includes(key);
    // The last step of moving an archive makes the second location the first.
    // If both had one URL, on two servers, that URL shows no such move.
    const isMoved = used[key] === options.archive && used.archive !== used.archiveCopy;
    return isChosen || isMoved ? null : used[key];
  };
  return { archive: forgottenAs('archive'), archiveCopy: forgottenAs('archiveCopy') };
}

/** Returns what a service that runs with these options must remember for its next start. */
export function locationsInUse(options: LocationChoices, used: Locations): Locations {
  const forgotten = findForgotten(options, used);

  return {
    archive: options.archive ?? forgotten.archive,
    archiveCopy: options.archiveCopy ?? forgotten.archiveCopy,
  };
}

interface Omission {
  readonly problem: Message;
  readonly advice: Message;
}

export function describeOmission(key: PlacePrefix, location: string): Omission {
  const flag = `--${ARCHIVE_OPTIONS[key].name}`;

  return {
    problem: sentences`${optionName(flag)} is not set, although backups have been going to ${location}`,
    advice: sentences`Set ${option(flag)} and its other options again. To end the backups there, set ${option(flag, NONE)}.`,
  };
}

/** Says why a service must not be started with these options, in one message for each location. */
export function objectionsToOmissions(options: LocationChoices, used: Locations): readonly Message[] {
  const forgotten = findForgotten(options, used);

  return (['archive', 'archiveCopy'] as const).flatMap((key) => {
    const location = forgotten[key];
    if (location === null) return [];

    const { problem, advice } = describeOmission(key, location);
    return [sentences`${problem}. ${advice}`];
  });
}

/** Without the key, the same archive would take no more backups, and a new one would be plain. */
export function objectionsToKeyOmission(
  before: KeyChoice,
  after: KeyChoice & Locations,
  { archive }: PublishedView,
): readonly Message[] {
  // A key that does not open the archive may be the mistake that is taken back.
  const isEncrypted = before.archiveKeyFile !== null && archive !== null && archive.state !== 'refused';
  if (!isEncrypted || after.archive === null || !isKeyUnchosen(after)) return [];

  return [
    sentences`${option('--archive-key-file')} is not set, although the backups are encrypted. Set it again.`,
  ];
}
