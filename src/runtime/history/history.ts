import { type Backups, type ReadControl, readFromEither } from '../../backup/reading/open-backups.ts';
import type { RestoreProgress } from '../../backup/restore/restore-options.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import type { Reading } from '../../undo/history/changes.ts';
import type { History } from '../../undo/history/history.ts';
import { keysAt } from '../../undo/history/keys-at.ts';
import { limitDeadBuffers } from '../machine/dead-buffers.ts';
import { withPrivateFiles } from './private-files.ts';

export interface HistoryControl extends ReadControl, Pick<Reading, 'onLogProgress'> {
  readonly workDir: string | undefined;
  readonly onProgress: (progress: RestoreProgress) => void;
}

export function readingOf({ chosen }: Backups, { onLogProgress, signal }: HistoryControl): Reading {
  return { archive: chosen.archive, onBatch: limitDeadBuffers(), usesIndex: true, onLogProgress, signal };
}

export async function withHistory<T>(
  backups: Backups,
  control: HistoryControl,
  use: (history: History) => Promise<T>,
): Promise<T> {
  const { workDir, onProgress, signal } = control;
  const reading = readingOf(backups, control);

  return await withPrivateFiles(workDir, (work) =>
    use({
      ...reading,
      work,
      plan: (moment, epoch) =>
        planRestore(reading.archive, parseTarget(moment), { epoch, nowMs: backups.clock.wallMs(), signal }),
      keysAt: (point, selection) =>
        readFromEither(
          backups,
          { plan: point, target: parseTarget(point.only?.name ?? String(point.revision)) },
          ({ archive }, plan) => keysAt(selection, { ...reading, archive, plan, work, onProgress }),
          control,
        ),
    }),
  );
}
