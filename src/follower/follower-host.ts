import { type ArchiveHost, HostPasses, type OpenedArchive } from '../archiving/host.ts';
import { targetIn, writtenBy } from '../archiving/store-opening.ts';
import { ownEpochsOf } from '../archiving/takeover.ts';
import { beginCopiedEpoch } from '../backup/copy/epoch-copier.ts';
import { openCopyAlone } from '../backup/copy/open-copy.ts';
import { ArchiveError } from '../backup/errors.ts';
import { readLastInFull, unlessDamaged } from '../backup/follow/history-end.ts';
import { lastHeaderOf } from '../backup/log/log-end.ts';
import type { Claim } from './claim.ts';
import { createPlaces, openKnownArchive } from './followed-archive.ts';
import type { FollowerContext } from './follower-ports.ts';

/** A follower hosts the upkeep anew for each claim, so its epoch and its generation never change. */
export function createFollowerHost(
  context: FollowerContext,
  { archive, epoch, generation }: Claim,
): ArchiveHost {
  const { access, cluster, writer, clock } = context;
  const number = epoch.document.epoch;
  const passes = new HostPasses();
  const isLarge = (): boolean => cluster.isTooLargeToHash;

  return {
    name: 'follower',
    passes,
    places: createPlaces(context, epoch),
    writer,
    // No proxy can send these clients elsewhere, so no member can be spared for a long scan (rule F1).
    spare: { isLarge, isNeeded: isLarge, proofAt: () => Promise.resolve(null) },
    alwaysSigns: true,
    testsAtOnce: true,
    openArchive: async (store, _isFirst, signal) => {
      const found = await openKnownArchive(store, { id: archive.id, place: access.location }, signal);
      return withCheckedFulls(context, { archive: ownEpochsOf(found, number), epoch, generation });
    },
    openCopy: async (place, signal) => {
      const target = await targetIn(place, signal);
      const copy = ownEpochsOf(await openCopyAlone({ ...archive, generation }, target, signal), number);

      return withCheckedFulls(context, {
        archive: copy,
        epoch: await beginCopiedEpoch(copy, epoch, signal),
        // The writers of a copy count their own generations.
        generation: (await writtenBy(copy, number, signal)) + 1,
      });
    },
    confirmTime: async (signal) => Math.min(clock.wallMs(), await context.readOtherClocks(signal)),
  };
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
