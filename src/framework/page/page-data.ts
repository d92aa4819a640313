import type { ArchiveWindow } from '../../archiving/place-watch.ts';
import type { DrillReport } from '../../protocol/api/drill-report.ts';
import type { Timeline } from '../../protocol/api/timeline.ts';
import { REPORTS_MAX, type RecoveryReport } from '../../protocol/record/recovery.ts';
import type { Scheduler } from '../scheduler.ts';
import type { PageView } from './command-lines.ts';

/** What the page shows besides the status. Lists are sorted oldest first, and `null` means not known. */
export interface PageHistory {
  readonly window: ArchiveWindow | null;
  readonly recoveries: readonly RecoveryReport[];
  readonly drills: readonly DrillReport[] | null;
}

export interface PageData extends PageHistory {
  readonly view: PageView;
  readonly timeline: Timeline;
}

export async function historyOf(
  scheduler: Pick<Scheduler, 'archiveWindow' | 'drills' | 'knownReports'>,
): Promise<PageHistory> {
  const window = await scheduler.archiveWindow();
  // Only the first read of the drills needs the store, and the page must not wait for that.
  const drills = scheduler.drills.view().latest && (await scheduler.drills.history());
  return { window, drills, recoveries: scheduler.knownReports().slice(-REPORTS_MAX) };
}

export const NO_TIMELINE: Timeline = { entries: [], problem: 'earlier events have not been read yet' };
export const NO_HISTORY: PageHistory = {
  window: null,
  recoveries: [],
  drills: null,
};
