import type { Membership, Witness } from '../members/membership.ts';

/** While usage is above this fraction of the quota, the scheduler warns and does not disarm a NOSPACE alarm. */
export const QUOTA_WARNING_RATIO = 0.8;

export interface DbUsage {
  readonly witness: Witness;
  readonly sizeBytes: number;
  readonly inUseBytes: number;
  readonly quotaBytes: number;
}

export function usagesOf({ witnesses, set }: Membership): DbUsage[] {
  return witnesses
    .filter(({ probe }) => set.voters.has(probe.memberId))
    .map((witness) => ({
      witness,
      sizeBytes: witness.probe.dbSizeBytes,
      inUseBytes: witness.probe.dbSizeInUseBytes,
      quotaBytes: witness.seat.pinned.etcd.quotaBytes,
    }));
}

export const isLarge = ({ sizeBytes, quotaBytes }: DbUsage): boolean =>
  sizeBytes >= QUOTA_WARNING_RATIO * quotaBytes;
