import type { StoredCatalogue } from '../backup/catalogue/stored-catalogue.ts';
import type { Archive } from '../backup/log/archive.ts';
import { option, sentences } from '../base/message.ts';
import type { PlaceAccess } from './archive-access.ts';
import type { Versions } from './catalogue-versions.ts';

/* A location that was found empty or older may only have lost its mount (rules F9 and F12). */

const CHECK_MOUNT = 'If it is a mount point, check that it is mounted';

/** Each loss has its own, so that an option which is left behind gives up no later one. */
export const idOfDisplaced = ({ id }: Archive, { displaced }: Versions): string =>
  `second-${displaced}-${id}`;

/** Without conditional writes, the service has remembered the version before the one that it wrote. */
export function wasDisplaced({ number, catalogue }: StoredCatalogue, { displaced }: Versions): boolean {
  return number > 0 && displaced !== undefined && [displaced, displaced + 1].includes(catalogue.version);
}

export function describeSetback({ number, damage }: StoredCatalogue): string {
  if (damage !== null) return `its catalogue was made anew, because ${damage.message}`;
  if (number === 0) return `it was empty, or had lost its catalogue. ${CHECK_MOUNT}`;
  return `it had gone back to an older state. ${CHECK_MOUNT}`;
}

/** Says why the location may still be a bare mount point. Only a look at its disk can rule that out, and no time does. */
export async function findDoubt(
  { isOnOwnDisk }: Pick<PlaceAccess, 'isOnOwnDisk'>,
  archive: Archive,
  remembered: Versions,
): Promise<string | null> {
  if (remembered.displaced === undefined || isOnOwnDisk === undefined) return null;
  if (!(await isOnOwnDisk().catch(() => true))) return null;

  const word = option('--archive-given-up', idOfDisplaced(archive, remembered));
  return String(
    sentences`it was found empty or older, and is on this host’s own disk. ${CHECK_MOUNT}. To keep it on this disk, set ${word}`,
  );
}
