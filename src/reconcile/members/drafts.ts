import type { MemberStatus } from '../../protocol/member-status.ts';
import type { DraftSeat, Pass } from '../pass.ts';

/** Whether the volume holds a draft for the current epoch, and etcd has not been started on that draft yet. */
export function hasUnstartedDraft(
  { record: { epoch } }: Pass,
  { recovery, identity }: MemberStatus,
): boolean {
  return recovery?.draft?.token === epoch.token && identity?.token !== epoch.token;
}

/** Whether the epoch that the supervisor reports is older than the seat's epoch in the cluster record. */
export function showsEarlierEpoch({ data }: DraftSeat, { identity }: MemberStatus): boolean {
  return identity !== null && data !== null && identity.epoch < data.epoch;
}

/**
 * Whether the epoch's next revisions may already name other writes, which the old cluster of a move has taken. Its
 * members then never run, and their drafts are only the source of a recovery that raises the revision (invariant S7).
 */
export function mustRaiseRevision({ record: { epoch, recoveries } }: Pass): boolean {
  return recoveries.some(
    ({ kind, result }) =>
      kind === 'move-in' && result?.epoch === epoch.number && result.loss.kind === 'possible',
  );
}
