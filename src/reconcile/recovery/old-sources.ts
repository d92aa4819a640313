import { compareUint64 } from '../../protocol/identifiers.ts';
import type { LogPosition } from '../../protocol/member-status.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { OldData, Seat } from '../../protocol/record/seat.ts';
import type { RecoveryChoice } from '../../protocol/recovery/outlook.ts';
import { hasArchivedDisks, reportOf } from '../destruction.ts';
import { compareLogs } from '../members/seat-data.ts';
import { evidenceOf, nameOf, type Pass } from '../pass.ts';
import { archiveEndOf } from '../places/survey.ts';
import { isRejected } from './sources.ts';

/* If no disk of the current epoch is left, a disk of an earlier epoch may have more than the archive. */

export interface EarlierDisk {
  readonly seat: Seat;
  readonly origin: NonNullable<OldData['origin']>;
  readonly last: LogPosition;
}

/** Returns the old data that a recovery could start from during this outage, newest first. */
function earlierDisksOf(pass: Pass): readonly EarlierDisk[] {
  return unarchivedDataOf(pass)
    .flatMap(({ seat, data: { origin, last } }) =>
      origin === null || last === null ? [] : [{ seat, origin, last }],
    )
    .toSorted((left, right) => right.origin.epoch - left.origin.epoch || compareLogs(right.last, left.last));
}

/** Returns the best earlier disk that has not been rejected, and whose supervisor runs or is about to be launched. */
export function bestEarlierDisk(pass: Pass): EarlierDisk | undefined {
  return earlierDisksOf(pass).find(
    (disk) =>
      !isRejected(pass.record.recovery, sourceIdOf(disk)) &&
      (evidenceOf(pass, disk.seat.task)?.kind === 'alive' ||
        pass.seen.mesos.offered.get(disk.seat.id)?.complete === true),
  );
}

/** Returns the IDs of the seats that a recovery may still start from, including those whose data was never read. */
export function possibleSourcesOf(pass: Pass): readonly string[] {
  const { recovery } = pass.record;
  if (recovery?.builder != null) return [recovery.builder.seat];
  if (recovery?.choice === 'archive') return [];
  const known = earlierDisksOf(pass).filter((disk) => !isRejected(recovery, sourceIdOf(disk)));
  const unknown = unarchivedDataOf(pass).filter(({ seat }) => isUnidentified(pass, seat));
  return [...known, ...unknown].map(({ seat }) => seat.id);
}

/** Whether the newest data on an old disk is of an unknown epoch, which reading the disk would reveal. */
export function isUnidentified({ record }: Pass, { data, oldData }: Seat): boolean {
  return oldData?.at(-1)?.origin === null && data?.epoch !== record.epoch.number;
}

/** Whether the old disk has the data of a member that left the current epoch. */
export function hasLeftThisEpoch({ record }: Pass, { data, oldData }: Seat): boolean {
  const epoch = data?.started === true ? data.epoch : oldData?.at(-1)?.origin?.epoch;
  return epoch === record.epoch.number;
}

/** Returns the earlier disk that the recovery's current attempt builds from, if any. */
export function earlierDiskOf(pass: Pass, { builder }: Recovery): EarlierDisk | undefined {
  return earlierDisksOf(pass).find(
    ({ seat, origin }) => seat.id === builder?.seat && origin.epoch === builder.earlierEpoch,
  );
}

/** Identifies the disk in `recovery.rejected`. The seat's own ID stands for its data of the current epoch. */
export function sourceIdOf({ seat, origin }: EarlierDisk): string {
  return `${seat.id}/epoch-${origin.epoch}`;
}

/** The choices that an earlier disk adds. They lose all writes of the later epochs, so they always need approval. */
export function earlierDiskChoices(pass: Pass): readonly RecoveryChoice[] {
  const disk = bestEarlierDisk(pass);
  if (disk === undefined) return [];
  const keeps = `the disk of ${nameOf(disk.seat)}, which holds epoch ${disk.origin.epoch}`;
  const loss = { kind: 'possible', boundMs: null } as const;
  const alone = { source: 'disks', keeps, loss } as const;
  if (archiveEndOf(pass) === null) return [alone];
  return [
    { source: 'all', keeps: `${keeps}, plus the archive’s later revisions of that epoch`, loss },
    alone,
  ];
}

/** Names the volumes whose old data may be newer than the archive, even if they are out of reach. */
export function describeEarlierDisks(pass: Pass): string | null {
  const names = unarchivedDataOf(pass).map(({ seat, data: { origin } }) =>
    origin === null ? nameOf(seat) : `${nameOf(seat)} (epoch ${origin.epoch})`,
  );
  return names.length === 0 ? null : `Disks with data of an earlier epoch: ${[...new Set(names)].join(', ')}`;
}

function unarchivedDataOf(pass: Pass): readonly { readonly seat: Seat; readonly data: OldData }[] {
  if (pass.record.outage === null) return [];
  return seatsOf(pass.record)
    .filter(({ agentId }) => !pass.seen.mesos.agentsGone.has(agentId))
    .flatMap((seat) => (seat.oldData ?? []).map((data) => ({ seat, data })))
    .filter(({ data }) => data.outvoted === undefined)
    .filter(({ seat, data }) => data.discardedBy === null && !isSuperseded(pass, seat, data));
}

/** Whether the archive can restore all of the data, or a later epoch. No revision is used twice (invariant S7). */
function isSuperseded(pass: Pass, seat: Seat, data: OldData): boolean {
  const { record } = pass;
  const end = archiveEndOf(pass);
  if (end?.restorable == null) return false;
  const epoch = data.origin?.epoch ?? 0;
  const enough = [
    // Until a later epoch has a full backup, the archive may only offer its parent.
    end.newestEpoch > epoch ? (reportOf(record, epoch + 1)?.result?.file.headRevision ?? '0') : undefined,
    // A running recovery may find the archive damaged, and then needs the disk after all.
    record.recovery === null ? highestRevisionOf(record, seat, data) : undefined,
  ];
  const { revision } = end.restorable;
  return enough.some((one) => one !== undefined && compareUint64(revision, one) >= 0);
}

/** Returns a revision that the data is known not to go beyond, from its examination or from the epoch that contains it. */
function highestRevisionOf(record: ClusterRecord, { id }: Seat, data: OldData): string | undefined {
  const examined = record.recoveries
    .flatMap(({ oldEpoch, lateDisks }) => (oldEpoch?.number === data.origin?.epoch ? lateDisks : []))
    .findLast(({ seat }) => seat === id)?.found;
  if (examined != null) return examined.revision;
  const report = data.containedIn === null ? undefined : reportOf(record, data.containedIn);
  if (report?.result == null) return undefined;
  return hasArchivedDisks(report) ? report.result.knownRevision : report.result.file.revision;
}
