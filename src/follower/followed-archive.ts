import type { PlaceAccess } from '../archiving/archive-access.ts';
import { archiveIn, openPlace, type Place } from '../archiving/places.ts';
import { openKnown } from '../archiving/store-opening.ts';
import { isCopied } from '../backup/copy/copied-log.ts';
import { ArchiveError } from '../backup/errors.ts';
import { FOLLOWER_PREFIX, isFollowed } from '../backup/follow/follower-names.ts';
import type { SegmentHeader } from '../backup/format/documents.ts';
import { type Archive, createArchive, type Epoch, scanEpochs } from '../backup/log/archive.ts';
import { lastHeaderOf } from '../backup/log/log-end.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import { option, sentences } from '../base/message.ts';
import {
  FollowError,
  type FollowedEpoch,
  type FollowerOptions,
  type FollowerState,
} from './follower-ports.ts';

/* Opens the locations for a follower. It has no cluster record, so the archive itself says whose it is. */

export interface NewestEpoch {
  readonly epoch: Epoch;
  /** Names the last writer. `null` if the epoch has had none. */
  readonly header: SegmentHeader | null;
}

/**
 * Returns the archive that the location must hold, or `null` if any will do.
 * @param used the archive that the follower's state names
 */
export function knownArchiveOf(
  used: FollowerState['archive'],
  { location, givenUp }: Pick<FollowerOptions['access'], 'location' | 'givenUp'>,
): FollowerState['archive'] {
  return used?.place === location && used.id !== givenUp ? used : null;
}

/** Returns `null` if the location is empty, and may get a new archive. */
export async function openFollowedArchive(
  store: ArchiveStore,
  known: FollowerState['archive'],
  signal: AbortSignal,
): Promise<Archive | null> {
  const found = await archiveIn(store, signal);
  if (found !== null && !isFollowed(found)) throw schedulerError(`${store.place} is a scheduler’s archive`);
  if (known === null || known.id === found?.id) return found;

  return await openKnownArchive(store, known, signal);
}

/** Rejects with an `ArchiveError` if the location is empty, or holds another archive. */
export async function openKnownArchive(
  store: ArchiveStore,
  known: NonNullable<FollowerState['archive']>,
  signal: AbortSignal,
): Promise<Archive> {
  const found = await archiveIn(store, signal);
  if (found === null) return await openKnown(store, known.place, { ...known, owner: null }, signal);
  if (found.id === known.id) return found;

  const message = `${store.place} holds archive ${found.id}, but this follower has used archive ${known.id} there`;
  throw new ArchiveError('other-archive', message, {
    hint: sentences`If the wrong file system is mounted, mount the right one. If the follower was first started without the mount, its first backups now lie under the mount point. To go on with the archive that is there now, restart it with ${option('--archive-given-up', known.id)}.`,
  });
}

/** Rejects with an `ArchiveError` if another follower was faster. */
export async function createFollowedArchive(
  { clock, ids }: FollowerOptions,
  store: ArchiveStore,
  signal: AbortSignal,
): Promise<Archive> {
  const archiveId = ids.uuid();
  const identity = { archiveId, owner: FOLLOWER_PREFIX + archiveId, atMs: clock.wallMs() };

  return await createArchive(store, identity, signal);
}

export async function findNewestEpoch(archive: Archive, signal: AbortSignal): Promise<NewestEpoch | null> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  const epoch = sound.at(-1);
  const unreadable = damaged.find(({ number }) => number > (epoch?.document.epoch ?? 0));
  if (unreadable !== undefined) throw unreadable.error;
  if (epoch === undefined) return null;

  const header = await lastHeaderOf(archive, epoch, signal);
  const isFollowers = header === null || isCopied(header) || header.writer.startsWith(FOLLOWER_PREFIX);
  // Only a scheduler's recovery gives an epoch a parent.
  if (isFollowers && epoch.document.parent === null) return { epoch, header };

  throw schedulerError(`a scheduler has written epoch ${epoch.document.epoch} in ${archive.store.place}`);
}

function schedulerError(message: string): FollowError {
  return new FollowError('scheduler-archive', message, {
    hint: sentences`Give the follower its own ${option('--archive')}.`,
  });
}

/** Returns the archive and its copy, as the writer of this epoch may see them. */
export function createPlaces(
  { access, clock }: FollowerOptions,
  { archiveId, epoch: lastEpoch }: FollowedEpoch,
): readonly [Place, ...Place[]] {
  const findArchive = async (store: ArchiveStore, signal: AbortSignal): Promise<Archive | null> => {
    const found = await archiveIn(store, signal);
    if (found === null || found.id === archiveId) return found;
    throw new ArchiveError('other-archive', `${store.place} holds archive ${found.id}, not ${archiveId}`);
  };
  const createPlace = (name: Place['name'], own: PlaceAccess): Place => ({
    name,
    access: own,
    open: (signal, limitMs) => {
      const openStore = (within: AbortSignal): Promise<ArchiveStore> =>
        own.open(within, { mayBeReadOnly: true });
      return openPlace({ location: own.location, openStore, findArchive, lastEpoch, limitMs, clock }, signal);
    },
    // A later epoch is no question for an operator: this follower becomes a standby.
    takeover: () => Promise.resolve(null),
  });

  const archive = createPlace('archive', access);
  return access.copy ? [archive, createPlace('copy', access.copy)] : [archive];
}
