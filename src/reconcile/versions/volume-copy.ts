import { readPin } from '../../protocol/artifact-pin.ts';
import { hasRoomForProgram } from '../../protocol/options/disk-and-memory.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Pinned } from '../decision.ts';
import { lacksArtifact, needsDownload } from '../members/failing-launches.ts';

/* A tarball is unpacked once, onto the member's volume. Later tasks run that copy and download nothing. */

/** Returns the hash of the files that `pinned` unpacks onto the volume, or `null` if it puts no files there. */
export function volumeCopyOf({ storage, resources, wal }: Seat, pinned: Pinned): string | null {
  const { source, imageFailure, filesSha256 = null } = readPin(pinned.artifact);
  if (storage === 'sandbox' || (source?.from === 'image' && imageFailure === undefined)) return null;
  const disks = { diskMb: resources.diskMb, walDiskMb: wal?.diskMb ?? null };
  return hasRoomForProgram(disks, pinned.etcd.quotaBytes) ? filesSha256 : null;
}

/**
 * Whether the volume is likely to hold the files of `next` already. If the files turn out to be missing, the task exits
 * at once and is launched again.
 */
export function hasVolumeCopy(seat: Seat, next: Pinned): boolean {
  const { data, taskEnd } = seat;
  const wanted = volumeCopyOf(seat, next);
  if (wanted === null || data === null || taskEnd === null || needsDownload(taskEnd)) return false;
  // A failed download leaves the previous copy in place, so a rollback works even if the agent's disk is full.
  if (lacksArtifact(taskEnd)) return true;
  return wanted === volumeCopyOf(seat, seat.pinned);
}
