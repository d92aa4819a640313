import { countOf } from '../../base/quantities.ts';
import { createSystemClock } from '../machine/clock.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import { CopyError } from './copy-error.ts';

const MIB = 1024 ** 2;
/** etcd preallocates two WAL files of 64 MB each. */
const LOG_BYTES = 150 * MIB;
/** The source file, and the full backups that the copy takes for its own archive. */
const BACKUPS = 3;
/** The copy leaves this much to the disk's other users, which may include the real scheduler and its archive. */
const SPARED_BYTES = 256 * MIB;
const CHECK_MS = 250;
const HINT = 'Free some space, or set --work-dir to a directory on another disk.';

export interface CopyShape {
  readonly size: number;
  readonly sizeBytes: number;
  readonly quotaBytes: number;
}

/** Rejects with a {@link CopyError} unless the disk has room for the copy while it recovers. */
export async function assertRoom(within: string, { size, sizeBytes, quotaBytes }: CopyShape): Promise<void> {
  // During a recovery or a defragmentation, a member holds a second database.
  const neededBytes = size * (LOG_BYTES + quotaBytes + sizeBytes) + BACKUPS * sizeBytes + SPARED_BYTES;
  const freeBytes = await freeBytesAt(within);
  if (freeBytes >= neededBytes) return;
  const copy = `a drill cluster with ${countOf(size, 'member')} and ${sizeText(sizeBytes)} of data`;
  const message = `the disk containing ${within} has ${sizeText(freeBytes)} free, but ${copy} needs ${sizeText(neededBytes)}`;
  throw new CopyError('no-room', message, { hint: HINT });
}

/** Aborts `ended` with a {@link CopyError} before the disk is full. Watches until `ended` has aborted. */
export async function watchRoom(within: string, ended: AbortController): Promise<void> {
  const clock = createSystemClock();
  while (!ended.signal.aborted) {
    const freeBytes = await freeBytesAt(within).catch(() => Number.POSITIVE_INFINITY);
    const message = `the disk containing ${within} has only ${sizeText(freeBytes)} left`;
    if (freeBytes < SPARED_BYTES) ended.abort(new CopyError('no-room', message, { hint: HINT }));
    await clock.sleep(CHECK_MS, ended.signal);
  }
}
