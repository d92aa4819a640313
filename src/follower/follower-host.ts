import { type ArchiveHost, HostPasses, type OpenedArchive } from '../archiving/host.ts';
import type { Place } from '../archiving/places.ts';
import { targetIn, writtenBy } from '../archiving/store-opening.ts';
import { ownEpochsOf } from '../archiving/takeover.ts';
import type { Archiver } from '../backup/archiver/archiver.ts';
import { openCopyAlone } from '../backup/copy/open-copy.ts';
import { ArchiveError } from '../backup/errors.ts';
import type { FollowedCluster } from '../backup/follow/followed-cluster.ts';
import { FOLLOWER_PREFIX } from '../backup/follow/follower-names.ts';
import { readLastInFull, unlessDamaged } from '../backup/follow/history-end.ts';
import { beginEpoch } from '../backup/log/archive.ts';
import { lastHeaderOf } from '../backup/log/log-end.ts';
import { type Claim, termOf } from './claim.ts';
import { createPlaces, openKnownArchive } from './followed-archive.ts';
import type { FollowedEpoch, FollowerContext, Term } from './follower-ports.ts';

type Opening = Pick<ArchiveHost, 'openArchive' | 'openCopy' | 'takeOverCopy'>;

export const PASS_MS = 1_000;

/** A follower hosts the upkeep anew for each session, so its epoch never changes. */
export function createFollowerHost(
  context: FollowerContext,
  followed: FollowedEpoch,
  opening: Opening,
): ArchiveHost {
  const { cluster, writer, clock } = context;
  const isLarge = (): boolean => cluster.isTooLargeToHash;

  return {
    name: 'follower',
    passes: new HostPasses(),
    places: createPlaces(context, followed),
    writer,
    // No proxy can send these clients elsewhere, so no member can be spared for a long scan (rule F1).
    spare: { isLarge, isNeeded: isLarge, proofAt: () => Promise.resolve(null) },
    alwaysSigns: true,
    findsRestores: true,
    testsAtOnce: true,
    ...opening,
    confirmTime: async (signal) => Math.min(clock.wallMs(), await context.readOtherClocks(signal)),
  };
}

/** Opens the locations for the follower that has the lock. */
export function createOpening(context: FollowerContext, claim: Claim): Opening {
  const { archive, epoch, generation } = claim;
  const { archiveId, epoch: number } = epoch.document;

  return {
    openArchive: async (store, _isFirst, signal) => {
      const found = await openKnownArchive(store, { id: archive.id, place: context.access.location }, signal);
      return withCheckedFulls(context, { archive: ownEpochsOf(found, number), epoch, generation });
    },
    openCopy: (place, signal) =>
      openCopyIn(context, place, { archiveId, epoch: number, ...termOf(claim) }, signal),
  };
}

export async function openCopyIn(
  context: FollowerContext,
  place: Place,
  term: FollowedEpoch & Term,
  signal: AbortSignal,
): Promise<OpenedArchive> {
  const { archiveId: id, epoch, generation, clusterId } = term;
  const identity = { id, owner: FOLLOWER_PREFIX + id, createdAtMs: term.archiveCreatedAtMs, generation };
  const copy = ownEpochsOf(await openCopyAlone(identity, await targetIn(place, signal), signal), epoch);

  return withCheckedFulls(context, {
    archive: copy,
    epoch: await beginEpoch(copy, { epoch, clusterId, parent: null, atMs: term.epochCreatedAtMs }, signal),
    // The writers of a copy count their own generations.
    generation: (await writtenBy(copy, epoch, signal)) + 1,
  });
}

/** A follower that has lost its members must fall silent, so that a standby takes over (rule F4). */
export function isWatching(cluster: FollowedCluster, archiver: Archiver | undefined): boolean {
  const watched = archiver?.status().memberUrl;
  return cluster.members.some(({ url }) => url === watched);
}

/** A full backup can end long after its snapshot was taken, when the log has another writer or etcd another history. */
function withCheckedFulls({ cluster }: FollowerContext, opened: OpenedArchive): OpenedArchive {
  const { archive, epoch, generation } = opened;

  const admitFull: OpenedArchive['admitFull'] = async (full, signal) => {
    const { events } = await unlessDamaged(readLastInFull(archive, full, signal));
    signal.throwIfAborted();
    await cluster.admit(events, signal);

    const header = await lastHeaderOf(archive, epoch, signal);
    if (header !== null && header.generation > generation) {
      throw new ArchiveError('fenced', `another follower has taken over ${archive.store.place}`);
    }
  };
  return { ...opened, admitFull };
}
