import { scanEpochs } from '../../backup/log/archive.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import type { Ancestry } from '../../backup/restore/ancestry.ts';
import { findFreshStart } from '../../backup/restore/earlier-epochs.ts';
import type { RestoreTarget } from '../../backup/restore/restore-target.ts';
import { type Period, periodOf, type Reading } from './changes.ts';

/** Whether a period that begins at `from` reaches back to before the ancestry. A revision lies within one history. */
export function beginsEarlier(from: RestoreTarget | null, ancestry: Ancestry): boolean {
  const start = findFreshStart(ancestry);
  return start !== null && (from === null || (from.kind === 'time' && from.atMs < start.atMs));
}

/** Finds the parts of the earlier histories that lie after `from`, oldest first. Leaves out those without a log. */
export async function earlierPeriods(
  latest: Period,
  from: RestoreTarget | null,
  nowMs: number,
  reading: Reading,
): Promise<readonly Period[]> {
  const periods: Period[] = [];
  if (!beginsEarlier(from, latest.ancestry)) return periods;

  let { ancestry } = latest;
  for (const { document } of (await scanEpochs(reading.archive, reading.signal)).sound.toReversed()) {
    if (!beginsEarlier(from, ancestry)) break;
    if (document.epoch >= (findFreshStart(ancestry)?.epoch ?? 0)) continue;

    try {
      const period = await periodOf({ ...reading, from, to: { kind: 'head' }, epoch: document.epoch, nowMs });
      ({ ancestry } = period);
      if (ancestry.runs.some(({ last }) => last > period.after)) periods.unshift(period);
    } catch (error) {
      // Damage in an earlier history must not hide the later ones. The hint leads to it.
      if (!isDataError(error)) throw error;
      break;
    }
  }
  return periods;
}
