import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import { type OldData, unknownOldData } from '../../protocol/record/seat.ts';
import {
  hasArchivedDisks,
  holdsEvidence,
  isVolumeGone,
  needsOperator,
  objectionToDestroying,
} from '../destruction.ts';
import { isCorrupt } from '../losses.ts';
import type { Membership } from '../members/membership.ts';
import { compareLogs, forgetData } from '../members/seat-data.ts';
import { type DraftSeat, everySeatOf, type Pass } from '../pass.ts';
import { liveStatus } from './fates.ts';
import { earlierDiskOf } from './old-sources.ts';
import { outvotedData } from './outvoted-volumes.ts';
import { disksCoveredBy, isSourceCorrupt, rankedDisks, sourceSeatOf, withoutCorrupt } from './sources.ts';

/* Keeps `seat.oldData` up to date: what each volume holds from earlier epochs, and which epoch contains that data. */

/** Turns the data of the epoch that ends into old data. Call this just before the record gets the epoch `next`. */
export function closeData(pass: Pass, recovery: Recovery, next: number): void {
  const { number: epoch, clusterId } = pass.record.epoch;
  const earlier = earlierDiskOf(pass, recovery);
  const covered = seatsCoveredBy(pass, recovery);
  for (const seat of everySeatOf(pass)) {
    for (const old of seat.oldData ?? []) {
      const isSameEpoch = earlier !== undefined && old.origin?.epoch === earlier.origin.epoch;
      const isComparable = isSameEpoch && (old.isDamaged !== true || seat === earlier.seat);
      if (isComparable && old.last !== null && compareLogs(old.last, earlier.last) <= 0)
        old.containedIn = next;
    }
    const status = liveStatus(pass, seat);
    if (clusterId === null || seat.data === null || isVolumeGone(seat) || status?.phase === 'idle') continue;
    // A prepared directory holds no data. It only needs a proof if a new member will run next to it.
    if (!seat.data.started && !pass.record.seats.includes(seat)) continue;
    const log = recovery.members.find((member) => member.seat === seat.id)?.log;
    // With a separate WAL volume, `data-missing` may mean that only the log is gone.
    const isMissing = status?.dataProblem === 'data-missing' && seat.wal === null;
    const isEmpty = !seat.data.started || (log?.last === null && (log.damage === null || isMissing));
    const data: OldData = {
      origin: { epoch, clusterId },
      last: isCorrupt(seat) ? null : (log?.last ?? null),
      ...(log?.damage == null ? {} : { isDamaged: true }),
      containedIn: isEmpty || covered.includes(seat.id) ? next : null,
      discardedBy: null,
    };
    seat.oldData = [...(seat.oldData ?? []), holdsEvidence(seat) ? outvotedData(data.origin) : data];
    forgetData(seat);
  }
}

/** Returns the seats whose data of the current epoch is in the recovered data, or was archived for a restore. */
function seatsCoveredBy(pass: Pass, recovery: Recovery): readonly (string | null)[] {
  // Any other disk may be the only correct copy, however short its log is.
  if (isSourceCorrupt(pass, recovery)) return [sourceSeatOf(recovery)];
  const archived = hasArchivedDisks(recovery)
    ? withoutCorrupt(pass, rankedDisks(recovery.members))[0]
    : undefined;
  return disksCoveredBy(recovery.members, archived?.seat ?? sourceSeatOf(recovery)).map(({ seat }) => seat);
}

/** Notes old data that the record does not know of, and forgets old data that is gone. */
export function noteOldData(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  for (const seat of record.seats) {
    const status = liveStatus(pass, seat);
    if (status === null) continue;
    if (holdsOldData(record.epoch.number, status)) seat.oldData ??= unknownOldData();
    else if (seat.oldData !== undefined && status.recovery !== undefined && status.phase !== 'failed') {
      // A supervisor reports no old data for a moment when it switches epochs, so keep what is worth remembering.
      const isUnknown = seat.oldData.every(({ origin }) => origin === null);
      const isDispensable = objectionToDestroying(pass, membership, { kind: 'old-data', seat }) === null;
      if (isUnknown || isDispensable) delete seat.oldData;
    }
  }
}

function holdsOldData(epoch: number, { identity, recovery }: MemberStatus): boolean {
  return recovery?.hasOldEpochs === true || (identity?.started === true && identity.epoch < epoch);
}

/** Derives the fields that show operators which data waits for their word. No permission depends on these fields. */
export function listKeptData({ record }: Pass): void {
  const isKept = (seat: DraftSeat): boolean => needsOperator(record, seat);
  record.keptOldData = record.seats.filter(isKept).map(({ id }) => id);
  for (const disk of record.oldDisks) {
    if (disk.state !== 'unread') disk.state = isKept(disk.seat) ? 'kept' : 'recovered';
  }
}
