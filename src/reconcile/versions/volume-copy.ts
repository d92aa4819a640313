import { isSameArtifact, readPin, sha256Of } from '../../protocol/artifact-pin.ts';
import { hasRoomForProgram } from '../../protocol/options/disk-and-memory.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Pinned } from '../decision.ts';
import { lacksArtifact, needsDownload } from '../members/failing-launches.ts';
import type { Spec } from '../observation.ts';

/* A tarball is unpacked once, onto the member's volume. Later tasks run that copy and download nothing. */

const COPY_RETRY_MS = 60_000;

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
  return seat.taskEnd !== null && !needsDownload(seat.taskEnd) && mayHaveUnpacked(seat, next);
}

/** Whether to try again a copy that the last task could not use. The disk may only have been unmounted for a while. */
export function isCopyRetryDue(seat: Seat, next: Pinned, nowMs: number): boolean {
  if (seat.taskEnd === null || !mayHaveUnpacked(seat, next)) return false;
  // The wall clock may have jumped back.
  return Math.abs(nowMs - seat.taskEnd.atMs) >= COPY_RETRY_MS;
}

/** Returns the hash of the files on the volume that the next task runs, or `null` if the task downloads `run`. */
export function copyToLaunch(spec: Spec, seat: Seat, run: Pinned): string | null {
  const pin = readPin(run.artifact);
  const isServed =
    isSameArtifact(run.artifact, spec.artifact) || spec.kept.has(pin.fallbackSha256 ?? sha256Of(pin) ?? '');
  return !isServed || hasVolumeCopy(seat, run) ? volumeCopyOf(seat, run) : null;
}

function mayHaveUnpacked(seat: Seat, next: Pinned): boolean {
  const { data, taskEnd } = seat;
  const wanted = volumeCopyOf(seat, next);
  if (wanted === null || data === null) return false;
  // A failed download leaves the previous copy in place, so a rollback works even if the agent's disk is full.
  if (taskEnd !== null && lacksArtifact(taskEnd)) return true;
  // An image that fails to start also leaves the copy of its tarball in place.
  return wanted === readPin(seat.pinned.artifact).filesSha256;
}
