import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import type { Reading } from '../../undo/history/changes.ts';
import type { History } from '../../undo/history/history.ts';
import { keysAt } from '../../undo/history/keys-at.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { createSystemClock } from '../machine/clock.ts';
import { limitDeadBuffers } from '../machine/dead-buffers.ts';
import { interruptible } from '../restore/interruptible.ts';
import { withPrivateFiles } from './private-files.ts';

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
