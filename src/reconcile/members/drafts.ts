import type { MemberStatus } from '../../protocol/member-status.ts';
import type { DraftSeat, Pass } from '../pass.ts';

/** Whether the volume holds a draft of the current epoch that has not been started yet. */
export function hasUnstartedDraft(
  { record: { epoch } }: Pass,
  { recovery, identity }: MemberStatus,
): boolean {
  return recovery?.draft?.token === epoch.token && identity?.token !== epoch.token;
}

/** Whether the supervisor still reports data of an older epoch than the cluster record lists for the seat. */
export function showsEarlierEpoch({ data }: DraftSeat, { identity }: MemberStatus): boolean {
  return identity !== null && data !== null && identity.epoch < data.epoch;
}
