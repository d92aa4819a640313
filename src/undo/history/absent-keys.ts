import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { historyOf, type Period } from './changes.ts';
import type { History } from './history.ts';
import type { Selection } from './selection.ts';

/** Whether the archive proves that none of the keys existed at any time of the period. */
export async function wasAbsent(period: Period, selection: Selection, history: History): Promise<boolean> {
  try {
    const plan = await history.plan(String(period.last), period.ancestry.epoch.document.epoch);
    const keys = await history.keysAt(plan, selection);
    await keys.close();
    if (keys.count > 0) return false;

    for await (const item of historyOf(period, selection, history)) {
      if (item.kind === 'gap' && item.isBeforeLog !== true) return false;
      if (item.kind === 'changes') for (const _ of item.events) return false;
    }
    return true;
  } catch (error) {
    if (!isDataError(error)) throw error;
    return false;
  }
}
