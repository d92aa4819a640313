import type { Reading } from '../../backup/history/changes.ts';
import type { History } from '../../backup/history/history.ts';
import { keysAt } from '../../backup/history/keys-at.ts';
import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { createSystemClock } from '../machine/clock.ts';
import { limitDeadBuffers } from '../machine/dead-buffers.ts';
import { interruptible } from '../restore/interruptible.ts';
import { withPrivateFiles } from './private-files.ts';

export { describeEarlierEpoch, isFollowed } from '../../backup/follow/follower-names.ts';
export {
  type HistoryItem,
  historyOf,
  historyUpTo,
  type Period,
  periodOf,
} from '../../backup/history/changes.ts';
export { type Change, changeOf, type Entry, pairsOf } from '../../backup/history/entry.ts';
export {
  type FoundScope,
  findScope,
  type GivenScope,
  type History,
  mayDiffer,
} from '../../backup/history/history.ts';
export { type Group, prefixOf } from '../../backup/history/key-groups.ts';
export type { PastKeys } from '../../backup/history/keys-at.ts';
export { isContainer } from '../../backup/history/kubernetes-types.ts';
export { type Interval, type ListedDeletion, Summary } from '../../backup/history/summary.ts';
export type { VolumeSearch, VolumesAtStake } from '../../backup/history/volumes-at-stake.ts';
export { timeOfRevision } from '../../backup/restore/ancestry.ts';
export type { RestorePlan } from '../../backup/restore/restore-plan.ts';
export { describeAmbiguities } from '../../backup/restore/revision-candidates.ts';
export { encodeFields } from '../../etcd/protobuf.ts';

export async function openReading(place: ArchiveLocation, signal: AbortSignal): Promise<Reading> {
  return { archive: await openArchiveToRead(place, signal), onBatch: limitDeadBuffers(), signal };
}

export async function withHistory<T>(
  place: ArchiveLocation & { readonly workDir?: string },
  onProgress: (progress: RestoreProgress) => void,
  use: (history: History) => Promise<T>,
): Promise<T> {
  return await interruptible(async (signal) => {
    const reading = await openReading(place, signal);
    const plan: History['plan'] = async (moment, epoch) =>
      await planRestore(reading.archive, parseTarget(moment), {
        epoch,
        nowMs: createSystemClock().wallMs(),
        signal,
      });

    return await withPrivateFiles(place.workDir, (work) =>
      use({
        ...reading,
        work,
        plan,
        keysAt: (point, selection) => keysAt(selection, { ...reading, plan: point, work, onProgress }),
      }),
    );
  });
}
