import type { Recovery } from '../../protocol/record/recovery.ts';
import { isRejected } from './sources.ts';

/*
 * A bad disk has altered or failed a work file of this recovery. Its member's own data may still be a source. Bad disks
 * are listed in `recovery.rejected`, because earlier releases cannot read a record with a new field.
 */

const PREFIX = 'work file of ';
/** Leaves room in `recovery.rejected` for the sources. */
const BAD_DISKS_MAX = 8;

type Rejection = Recovery['rejected'][number];

/** Returns the seat if the entry is a bad disk, and `null` if it is a source. */
export function seatWithBadDisk({ source }: Rejection): string | null {
  return source.startsWith(PREFIX) ? source.slice(PREFIX.length) : null;
}

const badDisks = ({ rejected }: Recovery): readonly Rejection[] =>
  rejected.filter((one) => seatWithBadDisk(one) !== null);

export const rejectedSources = ({ rejected }: Recovery): readonly Rejection[] =>
  rejected.filter((one) => seatWithBadDisk(one) === null);

export const hasBadDisk = (recovery: Recovery, seat: string): boolean => isRejected(recovery, PREFIX + seat);

/** @param problem begins with the member's name */
export function noteBadDisk(recovery: Recovery, seat: string, problem: string): void {
  if (hasBadDisk(recovery, seat) || badDisks(recovery).length >= BAD_DISKS_MAX) return;
  recovery.rejected.push({ source: PREFIX + seat, problem });
}

/** Appends a sentence for each bad disk. */
export function withBadDisks(text: string, recovery: Recovery): string {
  const sentences = badDisks(recovery).map(
    ({ problem }) => `A disk has failed, so check its host: ${problem}`,
  );
  return [text, ...sentences].join('. ');
}
