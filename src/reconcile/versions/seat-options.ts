import { largestQuotaBytes } from '../../protocol/options/disk-and-memory.ts';
import type { Target } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { volumeCopyOf } from './volume-copy.ts';

/** Returns the options that the member can have where it is. A volume that is to be replaced limits a larger quota. */
export function optionsOn(
  seat: Seat,
  { etcd, resources }: Pick<Target, 'etcd' | 'resources'>,
): Target['etcd'] {
  if (seat.resources.diskMb >= resources.diskMb) return etcd;

  const disks = { diskMb: seat.resources.diskMb, walDiskMb: seat.wal?.diskMb ?? null };
  const heldBytes = largestQuotaBytes(disks, volumeCopyOf(seat, seat.pinned) !== null);
  return { ...etcd, quotaBytes: Math.min(etcd.quotaBytes, Math.max(heldBytes, seat.pinned.etcd.quotaBytes)) };
}
