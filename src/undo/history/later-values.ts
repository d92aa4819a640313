import { laterOf } from '../../backup/backend/revision-key.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { type Ancestry, findAncestry, withHoles } from '../../backup/restore/ancestry.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { historyOf, type Reading } from './changes.ts';
import { findStartOfEnd } from './logged-revisions.ts';
import type { Selection } from './selection.ts';

export type ValueVisitor = (key: Buffer, value: Buffer) => void;

/** How much of the log is read beyond what an undo needs. So many writes of Kubernetes' take about 80 s. */
export const COMPARED_REVISIONS_MAX = 1_000_000n;

/** Visits the values that the selected keys got after the point, as far as the end of the log has them. */
export async function visitLaterValues(
  reading: Reading,
  point: RestorePlan,
  selection: Selection,
  visit: ValueVisitor,
): Promise<void> {
  const { archive, signal } = reading;
  const visitEnd = async (ancestry: Ancestry, from: bigint): Promise<void> => {
    const span = {
      after: laterOf(from, findStartOfEnd(ancestry, COMPARED_REVISIONS_MAX)),
      last: ancestry.head,
    };
    if (span.last <= span.after) return;

    try {
      const period = { ...span, ancestry: await withHoles(archive, ancestry, span, signal) };
      for await (const item of historyOf(period, selection, reading)) {
        if (item.kind !== 'changes') continue;
        for (const { key, change, value } of item.events) if (change !== 'deleted') visit(key, value);
      }
    } catch (error) {
      // Damage after the point must not prevent its undo.
      if (!isDataError(error)) throw error;
    }
  };

  const { epoch } = point.ancestry.epoch.document;
  await visitEnd(await findAncestry(archive, epoch, signal), point.revision);

  const newest = await findAncestry(archive, null, signal);
  if (newest.epoch.document.epoch === epoch) return;
  const fork = newest.branches.find((branch) => branch.epoch.document.epoch === epoch)?.limit;
  await visitEnd(newest, fork ?? 1n);
}
