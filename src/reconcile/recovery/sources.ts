import { compareUint64 } from '../../protocol/identifiers.ts';
import type { LogPosition } from '../../protocol/member-status.ts';
import type { MemberEvidence, Recovery } from '../../protocol/record/recovery.ts';
import { isCorrupt } from '../losses.ts';
import type { Pass } from '../pass.ts';
import { type BestPlace, bestPlace } from '../places/best-place.ts';
import { describeUnreadable } from '../places/sight.ts';
import type { Survey } from './requests.ts';

/* The data that a recovery can start from: the members' disks and the archive (invariant S6). */

/** The archive is read again for each outage and each recovery, because an approval may come hours later. */
function surveyIdOf({ record }: Pass): string | null {
  return record.recovery?.id ?? record.outage?.id ?? null;
}

export function requestSurvey(pass: Pass): void {
  if (pass.seen.archive !== null) pass.requests = { ...pass.requests, survey: surveyIdOf(pass) };
}

export function surveyOf(pass: Pass): Survey | null {
  const { survey } = pass.seen.recovery;
  return survey?.id === surveyIdOf(pass) ? survey : null;
}

export const placesOf = (pass: Pass): Survey['places'] => surveyOf(pass)?.places ?? [];

/** Returns the end of the best place, or `null` if there is no archive or it has not been read. */
export function archiveEndOf(pass: Pass): BestPlace | null {
  return surveyOf(pass) && bestPlace(placesOf(pass), pass.record.recovery?.reached);
}

/** Returns why no place can be used, or `null` if one can, or if no attempt to read one has failed. */
export function archiveProblemOf(pass: Pass): string | null {
  return archiveEndOf(pass) === null ? describeUnreadable(placesOf(pass)) : null;
}

/** Names the places beside the archive that cannot be read, and that a recovery would do without (rule E7). */
export function unreadBeside(pass: Pass): string | null {
  return describeUnreadable(placesOf(pass).filter(({ name }) => name !== 'archive'));
}

export function isArchiveUnread(pass: Pass): boolean {
  return pass.seen.archive !== null && archiveEndOf(pass) === null;
}

/** Compares two logs as Raft does in an election: by the term of the last entry, then by its index. */
export function compareLogs(left: LogPosition, right: LogPosition): number {
  return compareUint64(left.term, right.term) || compareUint64(left.index, right.index);
}

export interface ReadDisk extends MemberEvidence {
  readonly last: LogPosition;
}

/** Returns the members whose logs were read, most up-to-date first. */
export function rankedDisks(members: readonly MemberEvidence[]): readonly ReadDisk[] {
  return members
    .flatMap((member) => (member.log?.last == null ? [] : [{ ...member, last: member.log.last }]))
    .toSorted((left, right) => compareLogs(right.last, left.last));
}

/** Leaves out the disks whose data is known to be wrong, however far their logs reach. */
export function withoutCorrupt({ record }: Pass, disks: readonly ReadDisk[]): readonly ReadDisk[] {
  return disks.filter((disk) => !record.seats.some((seat) => seat.id === disk.seat && isCorrupt(seat)));
}

/**
 * Returns the seat's disk, and every disk whose log is not ahead of it and so has no further committed entries. Other
 * disks with a damaged log are left out, because they may hold more entries after the damage.
 */
export function disksCoveredBy(members: readonly MemberEvidence[], seat: string | null): readonly ReadDisk[] {
  const disks = rankedDisks(members);
  const source = disks.find((disk) => disk.seat === seat);
  if (source === undefined) return [];
  return disks.filter(
    (disk) => disk === source || (disk.log?.damage === null && compareLogs(disk.last, source.last) <= 0),
  );
}

export function isRejected(recovery: Recovery | null, source: string): boolean {
  return recovery?.rejected.some((one) => one.source === source) ?? false;
}

export function isSourceCorrupt({ record }: Pass, recovery: Recovery): boolean {
  return record.seats.some((seat) => seat.id === sourceSeatOf(recovery) && isCorrupt(seat));
}

/** Returns the seat whose disk is the source of the data file, or `null` if no disk is used. */
export function sourceSeatOf({ builder }: Recovery): string | null {
  return builder?.fromDisk === true ? builder.seat : null;
}
