import { revisionOf } from '../../backup/log/full.ts';
import { findAncestry, withAllFulls } from '../../backup/restore/ancestry.ts';
import { describeEarlierEpoch } from '../../backup/restore/earlier-epochs.ts';
import { UnwatchedTimeError } from '../../backup/restore/inexact-time.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { parseTarget, timeText } from '../../backup/restore/restore-target.ts';
import type { History } from './history.ts';

/**
 * Plans the start of a period. If that is a time before the archive's first backup, the period begins there.
 * @param plan plans the moment as it was given
 */
export async function planPeriodStart(
  { moment, epoch }: { readonly moment: string; readonly epoch: number | undefined },
  { history, remark }: { readonly history: History; readonly remark: (text: string) => void },
  plan: () => Promise<RestorePlan> = () => history.plan(moment, epoch),
): Promise<RestorePlan> {
  try {
    return await plan();
  } catch (error) {
    const target = parseTarget(moment);
    const isUncovered = error instanceof RestoreError && error.code === 'unreachable';
    if (target.kind !== 'time' || !isUncovered || error instanceof UnwatchedTimeError) throw error;

    const { archive, signal } = history;
    const ancestry = await withAllFulls(archive, await findAncestry(archive, epoch ?? null, signal), signal);
    const first = ancestry.fulls.find(({ isThinned }) => !isThinned);
    if (first === undefined || first.document.finishedAtMs <= target.atMs) throw error;

    const start = await history.plan(String(revisionOf(first)), ancestry.epoch.document.epoch);
    const earlier = await describeEarlierEpoch(archive, ancestry, signal);
    remark(
      `The archive does not reach back to ${timeText(target.atMs)}. The period begins with its backup of ` +
        `${timeText(first.document.finishedAtMs)}, at revision ${start.revision}.${earlier === null ? '' : ` ${earlier}`}`,
    );
    return start;
  }
}
