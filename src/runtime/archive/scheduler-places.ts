import { stat } from 'node:fs/promises';
import path from 'node:path';
import { boundedStore } from '../../backup/store/bounded-store.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveKey } from '../../backup/store/sealing.ts';
import { createTurns, serialStore } from '../../backup/store/serial-store.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { PlaceAccess } from '../../framework/archiving/archive-access.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { StartError } from '../start-error.ts';
import { type ArchiveLocation, isInS3, openArchiveStore, readArchiveKey } from './archive-place.ts';

/* The archive and its copy have the same options, and are opened in the same way. */

type PlaceOption = 'archive' | 'archiveCopy';

const CALL_MS_MAX = 30_000;
/** The start waits this long to learn whether a path is a file. */
const CHECK_MS = 1_000;

/** The copy has the archive's key and credentials unless it is given its own. */
export function placeOf(
  archive: string,
  options: SchedulerOptions,
  of: PlaceOption = 'archive',
): ArchiveLocation {
  return {
    archive: isInS3(archive) ? archive : path.resolve(archive),
    s3Endpoint: options[`${of}S3Endpoint`] ?? undefined,
    s3Region: options[`${of}S3Region`] ?? undefined,
    s3PathStyle: options[`${of}S3PathStyle`] === 'true' || undefined,
    s3CaFile: options[`${of}S3CaFile`] ?? undefined,
    s3CredentialsFile: options[`${of}S3CredentialsFile`] ?? options.archiveS3CredentialsFile ?? undefined,
    keyFile: options[`${of}KeyFile`] ?? options.archiveKeyFile ?? undefined,
    optionPrefix: of === 'archive' ? '--archive-' : '--archive-copy-',
  };
}

export interface Opener extends Pick<PlaceAccess, 'place' | 'settings'> {
  readonly key: ArchiveKey | null;
  readonly open: PlaceAccess['open'];
  /** Has connections of its own. */
  readonly openToRead: (signal: AbortSignal) => Promise<ArchiveStore>;
}

/**
 * Rejects with a {@link StartError} if the key is unreadable, or if the archive's path is a file. A mount that hangs gets
 * one call at a time, so that it cannot use up the threads that all file access shares (rule H5).
 */
export async function openerOf(location: ArchiveLocation, of: PlaceOption, clock: Clock): Promise<Opener> {
  const { archive: place, keyFile, s3CredentialsFile, optionPrefix: prefix } = location;
  const inTurn = createTurns({ place, clock, callMsMax: CALL_MS_MAX });
  if (of === 'archive' && !isInS3(place)) {
    // A path that is missing or does not answer may be mounted later. The archiver reports it until then.
    const found = await withDeadline(clock, CHECK_MS, new AbortController().signal, () =>
      inTurn(() => stat(place)),
    ).catch(() => null);
    if (found?.isDirectory() === false) {
      throw new StartError(
        'archive-unusable',
        `--archive cannot be used: ${place} is a file, not a directory`,
        {
          hint: 'Use a separate directory, or s3://bucket/prefix.',
        },
      );
    }
  }
  const key = keyFile === undefined ? null : await readArchiveKey(`${prefix}key-file`, keyFile);
  const opened = new Map<boolean, ArchiveStore>();
  const open = async (readOnly: boolean, signal: AbortSignal): Promise<ArchiveStore> => {
    const plain = (): Promise<ArchiveStore> => openArchiveStore(location, { readOnly }, signal);
    const store =
      opened.get(readOnly) ??
      (isInS3(place)
        ? boundedStore(await plain(), clock, CALL_MS_MAX)
        : serialStore(await inTurn(plain), inTurn));
    opened.set(readOnly, store);
    return key === null ? store : sealedStore(store, key);
  };
  const credentials = s3CredentialsFile === undefined ? '' : `, and ${s3CredentialsFile}`;
  return {
    place,
    key,
    settings: {
      key: `${prefix}key-file: ${keyFile ?? 'it is not set'}`,
      storage: isInS3(place) ? `the ${prefix}s3 options${credentials}` : '',
    },
    openToRead: (signal) => open(true, signal),
    open: async (signal, { mayBeReadOnly, mustSuit } = { mayBeReadOnly: false }) => {
      // A copy's directory is prepared again for each writer, because it is filled again if it was emptied.
      if (of === 'archiveCopy' && !mayBeReadOnly && !isInS3(place)) opened.delete(false);
      try {
        return await open(false, signal);
      } catch (error) {
        if (!mayBeReadOnly || !(error instanceof ArchiveStoreError)) throw error;
        if (mustSuit === true && error.code === 'unsuitable') throw error;
        const refuse = (): Promise<never> => Promise.reject(error);
        const growing = isInS3(place) ? null : { create: refuse };
        return {
          ...(await open(true, signal).catch(refuse)),
          put: refuse,
          remove: refuse,
          removeAll: undefined,
          growing,
        };
      }
    },
  };
}
