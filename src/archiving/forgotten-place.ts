import { ArchiveError } from '../backup/errors.ts';
import { describeOmission, type Locations } from '../protocol/options/forgotten-locations.ts';
import type { PlacePrefix } from '../protocol/stores/place-options.ts';
import type { ArchiveAccess, PlaceAccess } from './archive-access.ts';

/*
 * A location that the options have forgotten cannot be opened, because its key and credentials are gone with it. It stays
 * a place that is unreadable, so that nothing takes it for absent (rule E7).
 */

function refusalOf(key: PlacePrefix, location: string): () => Promise<never> {
  const { problem, advice } = describeOmission(key, location);
  return () => Promise.reject(new ArchiveError('forgotten', problem, { hint: advice }));
}

function forgottenPlace(key: PlacePrefix, location: string): PlaceAccess {
  const refuse = refusalOf(key, location);
  return { location, open: refuse, testRestore: refuse, limits: {}, retain: null, verification: null };
}

export function forgottenArchive(location: string, connect: ArchiveAccess['connect']): ArchiveAccess {
  return {
    ...forgottenPlace('archive', location),
    // Without the archive's key, the spool's files cannot be read, and new ones would be plain.
    openSpool: refusalOf('archive', location),
    givenUp: null,
    fullSchedule: null,
    connect,
  };
}

export function withForgottenCopy<Access extends ArchiveAccess>(
  access: Access,
  { archiveCopy }: Locations,
): Access {
  return archiveCopy === null ? access : { ...access, copy: forgottenPlace('archiveCopy', archiveCopy) };
}
