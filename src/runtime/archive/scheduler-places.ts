import { stat } from 'node:fs/promises';
import path from 'node:path';
import type { PlaceAccess } from '../../archiving/archive-access.ts';
import { boundedStore } from '../../backup/store/bounded-store.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveKey } from '../../backup/store/sealing.ts';
import { createTurns, serialStore } from '../../backup/store/serial-store.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import type { AskedRetention } from '../../backup/upkeep/stored-rule.ts';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { NO_THINNING, parseThinning } from '../../protocol/options/thinning.ts';
import {
  PLACE_OPTIONS,
  PLACE_PREFIXES,
  type PlacePrefix,
  placeValuesOf,
  serverOf,
} from '../../protocol/stores/place-options.ts';
import { capabilitiesAt, isPath, schemeOf } from '../../protocol/stores/store-kinds.ts';
import { StartError } from '../start-error.ts';
import { type ArchiveLocation, openArchiveStore, readArchiveKey } from './archive-place.ts';

/* The archive and its copy have the same options, and are opened in the same way. */

/** The options of the backup locations, which a scheduler and a follower share. */
export type LocationOptions = Pick<SchedulerOptions, keyof SchedulerOptions & `archive${string}`>;

/** The spool's folder in the state directory. */
export const SPOOL_DIRECTORY = 'spool';
export const BOOKMARK_DIRECTORY = 'bookmark';

const CALL_MS_MAX = 30_000;
/** The start waits this long to learn whether a path is a file. */
const CHECK_MS = 1_000;

export function placeOf(
  archive: string,
  options: LocationOptions,
  of: PlacePrefix = 'archive',
): ArchiveLocation {
  return {
    archive: isPath(archive) ? path.resolve(archive) : archive,
    ...placeValuesOf(options, of, placeValuesOf(options, 'archive')),
    optionPrefix: `--${PLACE_PREFIXES[of]}`,
  };
}

/** What the options say to keep in the archive or in its copy. */
export function policyOf(
  options: Partial<
    Pick<SchedulerOptions, 'archiveKeepFulls' | 'archiveKeepMs' | 'archiveCopyKeepMs' | 'archiveKeepThinned'>
  >,
  of: PlacePrefix,
): AskedRetention {
  const archiveMs = options.archiveKeepMs ?? undefined;
  const period =
    of === 'archive'
      ? { keepMs: archiveMs }
      : { keepMs: options.archiveCopyKeepMs ?? undefined, keepMsMin: archiveMs };
  return {
    ...period,
    keepFulls: options.archiveKeepFulls ?? undefined,
    thinning: parseThinning(options.archiveKeepThinned ?? '') ?? NO_THINNING,
  };
}

export interface Opener extends Pick<PlaceAccess, 'location' | 'server' | 'settings'> {
  readonly key: ArchiveKey | null;
  readonly open: PlaceAccess['open'];
  /** Has connections of its own. */
  readonly openToRead: (signal: AbortSignal) => Promise<ArchiveStore>;
}

/**
 * Rejects with a {@link StartError} if the key is unreadable, or if the archive's path is a file. A mount that hangs gets
 * one call at a time, so that it cannot use up the threads that all file access shares (rule H5).
 */
export async function openerOf(location: ArchiveLocation, of: PlacePrefix, clock: Clock): Promise<Opener> {
  const { archive: place, keyFile, optionPrefix: prefix } = location;
  const scheme = schemeOf(place);
  const inTurn = createTurns({ place, clock, callMsMax: CALL_MS_MAX });
  if (of === 'archive' && scheme === null) {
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
  const key = await readArchiveKey(`${prefix}key-file`, keyFile);
  const opened = new Map<boolean, ArchiveStore>();
  const open = async (readOnly: boolean, signal: AbortSignal): Promise<ArchiveStore> => {
    const plain = (): Promise<ArchiveStore> => openArchiveStore(location, { readOnly }, signal);
    const store =
      opened.get(readOnly) ??
      (capabilitiesAt(place).callsAtOnce > 1
        ? boundedStore(await plain(), clock, CALL_MS_MAX)
        : serialStore(await inTurn(plain), inTurn));
    opened.set(readOnly, store);
    return sealedStore(store, key);
  };
  const credentials = PLACE_OPTIONS.filter(
    (row) => row.scheme === scheme && row.isInherited === true,
  ).flatMap((row) => location[row.key] ?? []);
  return {
    location: place,
    server: serverOf(location),
    key,
    settings: {
      key: `${prefix}key-file: ${keyFile ?? 'it is not set'}`,
      storage: scheme === null ? '' : [`the ${prefix}${scheme} options`, ...credentials].join(', and '),
    },
    openToRead: (signal) => open(true, signal),
    open: async (signal, { mayBeReadOnly, mustSuit } = { mayBeReadOnly: false }) => {
      // A copy's directory is prepared again for each writer, because it is filled again if it was emptied.
      if (of === 'archiveCopy' && !mayBeReadOnly && scheme === null) opened.delete(false);
      try {
        return await open(false, signal);
      } catch (error) {
        if (!mayBeReadOnly || !(error instanceof ArchiveStoreError)) throw error;
        if (mustSuit === true && error.code === 'unsuitable') throw error;
        const refuse = (): Promise<never> => Promise.reject(error);
        const store = await open(true, signal).catch(refuse);
        const growing = store.growing && { create: refuse };
        return { ...store, put: refuse, remove: refuse, removeAll: undefined, growing };
      }
    },
  };
}
