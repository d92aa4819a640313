import { rm } from 'node:fs/promises';
import type { Reading } from '../../backup/history/changes.ts';
import type { History } from '../../backup/history/history.ts';
import { keysAt, type PastKeys } from '../../backup/history/keys-at.ts';
import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { createSystemClock } from '../machine/clock.ts';
import { limitDeadBuffers } from '../machine/dead-buffers.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { interruptible } from '../restore/interruptible.ts';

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
    return await withWorkDirectory(place.workDir ?? null, async (directory) => {
      // The files hold decrypted data. Without a name, they vanish even if the command is killed.
      const newFile: WorkDirectory['newFile'] = async (purpose) => {
        const file = await directory.newFile(purpose);
        await rm(file.path);
        return file;
      };
      const work = { ...directory, newFile };
      const opened: PastKeys[] = [];
      try {
        return await use({
          ...reading,
          work,
          plan: async (moment, epoch) =>
            await planRestore(reading.archive, parseTarget(moment), {
              epoch,
              nowMs: createSystemClock().wallMs(),
              signal,
            }),
          keysAt: async (plan, selection) => {
            const keys = await keysAt(selection, { ...reading, plan, work, onProgress });
            opened.push(keys);
            return keys;
          },
        });
      } finally {
        for (const keys of opened) await keys.close();
      }
    });
  });
}
