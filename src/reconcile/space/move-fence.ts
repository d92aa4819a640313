import { isMoveAlarm } from '../../protocol/record/move.ts';
import type { Membership } from '../members/membership.ts';
import { block, type Pass } from '../pass.ts';

/** Notes that this cluster is the old cluster of another scheduler's move. Only that one may lift the alarm (rule M9). */
export function noteMoveFence(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  if (membership !== null) {
    const fence = membership.contact.probe.alarms.find(({ memberId }) => isMoveAlarm(memberId));
    if (fence === undefined) delete record.fencedBy;
    else record.fencedBy = fence.memberId;
  }
  if (record.fencedBy === undefined) return;
  const message = `this cluster has moved, or is moving: it was made read-only by the move ${record.fencedBy}, and refuses writes`;
  block(pass, 'cluster-moved', null, message);
}
