import path from 'node:path';
import { type Bookmark, readAnyBookmark } from '../../backup/archiver/bookmark.ts';
import {
  LONG_SILENCE_MS,
  type Located,
  type LocationSource,
  SILENCE_MS,
} from '../../backup/reading/locations.ts';
import type { SpoolSource } from '../../backup/reading/spools.ts';
import { sealedStore } from '../../backup/store/sealed-store.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import { withDeadline } from '../../base/deadline.ts';
import { runningClock } from '../../base/running-clock.ts';
import { UNIT_STATE_DIR } from '../../protocol/options/follower-options.ts';
import { type PlacePrefix, placeValuesOf } from '../../protocol/stores/place-options.ts';
import {
  type ArchiveLocation,
  openArchiveToRead,
  readArchiveKey,
} from '../../runtime/archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../../runtime/archive/directory-archive-store.ts';
import { findDetour, findServedLocations } from '../../runtime/archive/scheduler-detour.ts';
import { BOOKMARK_DIRECTORY, placeOf, SPOOL_DIRECTORY } from '../../runtime/archive/scheduler-places.ts';
import { defaultFollowerStateDir } from '../../runtime/follower/follower-config.ts';
import { readFollowerState } from '../../runtime/follower/follower-state.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import type { HostSources } from '../../runtime/restore/restore-backups.ts';
import { isDirectory } from '../../runtime/scheduler/config-file.ts';
import { ownPlacesAt, readLocations } from './command-defaults.ts';

/** The command's location, with what the directory has added to it. */
type Given = ArchiveLocation & { readonly config?: string };

type FollowerState = NonNullable<Awaited<ReturnType<typeof readFollowerState>>>;

interface Configured {
  readonly first: ArchiveLocation;
  readonly second: ArchiveLocation | null;
  readonly unnamed: readonly ArchiveLocation[];
  /** Whether `first` is the directory's first location, which its spool is written for. */
  readonly isOwnFirst: boolean;
  readonly stateDir: string | null;
  readonly spoolKeyFile: string | undefined;
}

const clock = runningClock(createSystemClock());

/**
 * Lists where a command must look for the cluster's writes. Call `endDespiteHungFiles` after they have been opened.
 * @param isTyped whether `--archive` is on the command line. The command then reads no other location.
 * @param reachScheduler is called only for a location that this machine cannot read
 */
export async function findBackupSources(
  given: Given,
  isTyped: boolean,
  reachScheduler?: () => Promise<SchedulerClient>,
): Promise<HostSources> {
  const { first, second, unnamed, isOwnFirst, stateDir, spoolKeyFile } = await readConfigured(given, isTyped);

  const spellings = [first.archive, path.resolve(first.archive)];
  const followers: FollowerState[] = [];
  const bookmarks: Bookmark[] = [];
  const spools: SpoolSource[] = [];
  for (const each of new Set([stateDir ?? [], defaultFollowerStateDir(), UNIT_STATE_DIR].flat())) {
    const [follower, bookmark] = await Promise.all([readFollower(each), readBookmarkIn(each)]);
    if (follower !== null) followers.push(follower);
    if (bookmark !== null) bookmarks.push(bookmark);

    const continues: Located['name'][] = [];
    if (isOwnFirst || spellings.includes(follower?.archive?.place ?? '')) continues.push('first');
    // The spool may begin just where another history ends in the second location (rule F2).
    if (follower?.copyUncheckedSince === undefined) continues.push('second');

    const directory = path.join(each, SPOOL_DIRECTORY);
    const open: SpoolSource['open'] = (signal) => openSpool(directory, spoolKeyFile, signal);
    spools.push({ directory, isFollowers: each !== stateDir, continues, open });
  }

  const sourceOf = (
    name: Located['name'],
    location: ArchiveLocation,
    silenceMs: number | null,
  ): LocationSource => ({
    name,
    place: location.archive,
    silenceMs,
    open: (signal) => openArchiveToRead(location, signal),
    findDetour:
      reachScheduler && (async () => await findDetour(await reachScheduler(), name, location, clock)),
  });

  // A location that an operator has named is waited for, however long that takes.
  const loneSilenceMs = isOwnFirst && !isTyped ? LONG_SILENCE_MS : null;
  const locations: HostSources['locations'] =
    second === null
      ? [sourceOf('first', first, loneSilenceMs)]
      : [sourceOf('first', first, SILENCE_MS), sourceOf('second', second, SILENCE_MS)];

  const archiveIds = (states: readonly FollowerState[]): string[] =>
    states.flatMap(({ archive }) => archive?.id ?? []);
  return {
    locations,
    spools,
    bookmarks,
    clock,
    rememberedIds: archiveIds(followers.filter(({ archive }) => archive?.place === first.archive)),
    newArchiveIds: archiveIds(
      followers.filter(({ copyUncheckedSince }) => copyUncheckedSince === 'creation'),
    ),
    unnamed: unnamed.map((location) => sourceOf('second', location, SILENCE_MS)),
  };
}

/** For a command that knows only the scheduler. */
export async function findServedSources(api: SchedulerClient): Promise<HostSources> {
  const locations = await findServedLocations(api, clock);
  return { locations, spools: [], bookmarks: [], clock, rememberedIds: [], newArchiveIds: [], unnamed: [] };
}

async function readConfigured(given: Given, isTyped: boolean): Promise<Configured> {
  if (given.config === undefined || !(await isDirectory(given.config)))
    return {
      first: given,
      second: null,
      unnamed: [],
      isOwnFirst: false,
      stateDir: null,
      spoolKeyFile: given.keyFile,
    };

  const options = await readLocations(given.config);
  const named = await ownPlacesAt(given, options);
  const isOwnFirst = named.includes('archive');
  const own = {
    isOwnFirst,
    stateDir: path.resolve(options.stateDir),
    spoolKeyFile: isOwnFirst ? given.keyFile : (options.archiveKeyFile ?? given.keyFile),
  };

  if (isTyped || !isOwnFirst || options.archiveCopy === null) {
    const prefixes: readonly PlacePrefix[] = ['archive', 'archiveCopy'];
    const unnamed = prefixes.flatMap((prefix) => {
      const place = options[prefix];
      return place === null || named.includes(prefix) ? [] : placeOf(place, options, prefix);
    });
    return { ...own, first: given, second: null, unnamed };
  }

  // The second location inherits a key or credentials that were typed, as it does those in the directory.
  const second: ArchiveLocation = {
    ...placeOf(options.archiveCopy, options, 'archiveCopy'),
    ...placeValuesOf(options, 'archiveCopy', given),
  };
  // A follower's state knows the first location by this spelling.
  const first: ArchiveLocation = { ...given, archive: placeOf(given.archive, options).archive };
  return { ...own, first, second, unnamed: [] };
}

/** A state directory that cannot be read is named along with its spool. */
async function readFollower(stateDir: string): Promise<FollowerState | null> {
  const { signal } = new AbortController();
  return await withDeadline(clock, SILENCE_MS, signal, () => readFollowerState(stateDir)).catch(() => null);
}

async function readBookmarkIn(stateDir: string): Promise<Bookmark | null> {
  const { signal } = new AbortController();
  const read = async (): Promise<Bookmark | null> => {
    const store = await openDirectoryArchiveStore(path.join(stateDir, BOOKMARK_DIRECTORY), {
      readOnly: true,
    });
    return await readAnyBookmark(store, signal);
  };
  return await withDeadline(clock, SILENCE_MS, signal, read).catch(() => null);
}

async function openSpool(
  directory: string,
  keyFile: string | undefined,
  signal: AbortSignal,
): Promise<ArchiveStore | null> {
  const plain = await openDirectoryArchiveStore(directory, { readOnly: true });
  const files = await Array.fromAsync(plain.list('', { signal }));

  return files.length === 0 ? null : sealedStore(plain, await readArchiveKey('--key-file', keyFile));
}
