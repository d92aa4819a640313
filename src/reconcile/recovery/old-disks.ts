import { taskIdOf } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { OldDisk } from '../../protocol/record/recovery.ts';
import { type OldData, outvotedDataOf, unknownOldData } from '../../protocol/record/seat.ts';
import { needsOperator, objectionToDestroying } from '../destruction.ts';
import { abandonSeat, reinstateSeat } from '../losses.ts';
import { hasUnstartedDraft, showsEarlierEpoch } from '../members/drafts.ts';
import { type Membership, memberOf } from '../members/membership.ts';
import { forgetData, noteData } from '../members/seat-data.ts';
import { relaunchWaitMs } from '../members/timeouts.ts';
import { isRecordCurrent } from '../members/unknown-tasks.ts';
import {
  block,
  type Draft,
  type DraftSeat,
  isSurplus,
  nameOf,
  type Pass,
  seatsOf,
  slotsOf,
} from '../pass.ts';
import { putInService, retire, setAside } from '../seats.ts';
import { relaunchOf } from '../versions/image-fallback.ts';
import { withCurrentSupervisor } from '../versions/older-supervisors.ts';
import { hasCurrentData, keepsFailing, liveStatus } from './fates.ts';
import { killIfSilent, killTask } from './fencing.ts';
import { withdrawOutlivedBound } from './late-disks.ts';
import { cancelRecovery } from './lifecycle.ts';
import { canHoldMember, isTooOldToJoin } from './new-seats.ts';
import { examine } from './old-disk-examination.ts';
import { hasLeftThisEpoch, isUnidentified, possibleSourcesOf } from './old-sources.ts';
import { explainLackOfRoom, orderMark, readMark } from './outvoted-volumes.ts';

/*
 * Manages the old disks, which are the seats that have no member, and data that is of an earlier epoch, unknown or
 * outvoted. If such a disk returns, it is read, but etcd is never started on its old data (invariant S8).
 */

export function tendOldDisks(pass: Pass, membership: Membership | null): void {
  if (pass.record.epoch.source.kind === 'adopted') setAsideUnknown(pass, membership);
  if (membership !== null) setAsideUsed(pass, membership);
  const sources = possibleSourcesOf(pass);
  for (const disk of pass.record.oldDisks) tend(pass, membership, disk, sources.includes(disk.seat.id));
}

/** @param isSource whether a recovery could start from the disk, which then needs a supervisor */
function tend(pass: Pass, membership: Membership | null, disk: Draft<OldDisk>, isSource: boolean): void {
  const { seat } = disk;
  withdrawOutlivedBound(pass, disk);
  if (membership !== null && reopenLastCopy(pass, membership, seat)) return;
  if (disk.state === 'unread') seat.oldData ??= unknownOldData();
  if (pass.seen.mesos.offered.get(seat.id)?.volume === false)
    abandonSeat(seat, { cause: 'volume-gone', message: 'the volume is gone' });
  const status = liveStatus(pass, seat);
  if (status !== null) readMark(seat, status);
  const outvoted = outvotedDataOf(seat);
  if (outvoted !== undefined && objectionToDestroying(pass, membership, { kind: 'volume', seat }) !== null) {
    disk.state = 'kept';
    markVolume(pass, membership, seat, outvoted);
    explainLackOfRoom(pass, seat);
    return;
  }
  if (status !== null && isUnidentified(pass, seat)) disk.state = 'unread';
  if (disk.state === 'unread' && isUnreadable(pass, seat, status)) {
    // Try once more, but tell the operator and give up the room if a member needs it.
    disk.state = 'kept';
    if (status === null) runSupervisor(pass, membership, seat);
    return;
  }
  if (status !== null && disk.state === 'unread') {
    if (hasCurrentData(pass, status) && !hasLeftThisEpoch(pass, seat)) takeBack(pass, seat, status);
    if (pass.record.seats.includes(seat) || !examine(pass, seat, status)) return;
    disk.state = 'kept';
  }
  if (objectionToDestroying(pass, membership, { kind: 'volume', seat }) === null) {
    retire(pass, seat, 'the volume holds nothing that the cluster lacks');
  } else if (status === null) {
    if (disk.state === 'unread' || isSource) runSupervisor(pass, membership, seat);
  } else if (mayReuse(pass, disk, status)) {
    putInService(pass, seat);
    forgetData(seat);
    reinstateSeat(seat);
  } else if (needsOperator(pass.record, seat) && !isSource && seat.storage === 'persistent') {
    killTask(pass, seat, 'the member belongs to an earlier epoch');
  }
}

/** An outvoted volume needs a supervisor only until it carries the mark. A member that waits for room goes first. */
function markVolume(pass: Pass, membership: Membership | null, seat: DraftSeat, data: OldData): void {
  const status = liveStatus(pass, seat);
  const isDue = data.outvoted === 'in-record';
  if (status === null) {
    const current = withCurrentSupervisor(pass, seat);
    if (isDue && !keepsFailing(seat) && !isSlotWaiting(pass) && 'artifact' in current)
      runSupervisor(pass, membership, seat, { ...seat.pinned, artifact: current.artifact });
  } else if (isDue && status.isOutvoted === false && status.identity !== null) {
    orderMark(pass, seat, status.identity.epoch);
  } else killTask(pass, seat, 'the member was outvoted; its volume is kept');
}

function isSlotWaiting(pass: Pass): boolean {
  return slotsOf(pass.record).some((slot) => seatsOf(pass, slot).every(({ lost }) => lost !== null));
}

/** If a recovery has no other source, turns the data of a removed member into old data, which can be a source. */
export function closeAsLastCopy({ outlook, record, seen }: Pass, seat: DraftSeat): boolean {
  const { number: epoch, clusterId } = record.epoch;
  const isNothingLeft = outlook?.choices.length === 0 && (outlook.archiveRead || seen.archive === null);
  if (!isNothingLeft || clusterId === null || seat.data?.epoch !== epoch || !seen.mesos.offered.has(seat.id))
    return false;
  const data = { origin: { epoch, clusterId }, last: null, containedIn: null, discardedBy: null };
  seat.oldData = [...(seat.oldData ?? []), data];
  forgetData(seat);
  return true;
}

/**
 * A replaced member's volume is set aside if it may be the last copy. If the quorum returns without a recovery, the
 * volume is queued for release again. Returns whether it was.
 */
function reopenLastCopy(pass: Pass, { clusterId }: Membership, seat: DraftSeat): boolean {
  const { outage, recovery } = pass.record;
  const { oldData = [] } = seat;
  if (outage !== null || recovery !== null || oldData.at(-1)?.origin?.clusterId !== clusterId) return false;
  if (outvotedDataOf(seat) !== undefined) return false;
  if (oldData.length === 1) delete seat.oldData;
  else oldData.pop();
  noteData(pass, seat);
  retire(pass, seat, 'the member was replaced, and the quorum has returned');
  return true;
}

/** Whether an examination may never end: the disk has no room for a supervisor, or it fails while a slot is waiting. */
function isUnreadable(pass: Pass, seat: DraftSeat, status: MemberStatus | null): boolean {
  if (seat.taskEnd !== null && pass.seen.mesos.offered.get(seat.id)?.complete === false) return true;
  const isFailing =
    status === null
      ? keepsFailing(seat) || 'objection' in relaunchOf(pass, seat, seat.pinned)
      : status.recovery?.job?.state === 'failed';
  return isFailing && isSlotWaiting(pass);
}

/**
 * Treats the adopted seats without a member as unread old disks, unless they are known to be of this epoch. No report says
 * whether their data was recovered, and only the volume says whether it was outvoted.
 */
function setAsideUnknown(pass: Pass, membership: Membership | null): void {
  for (const seat of pass.record.seats.filter(
    ({ data }) => data?.started === true && data.memberId === null,
  )) {
    const status = liveStatus(pass, seat);
    if (membership !== null && memberOf(membership, seat) !== undefined) continue;
    const mayBeOld =
      status === null
        ? membership !== null
        : showsEarlierEpoch(seat, status) && !hasUnstartedDraft(pass, status);
    if (!mayBeOld || pass.record.intent?.remove?.seat === seat.id) continue;
    forgetData(seat);
    seat.oldData = unknownOldData();
    setAside(pass, seat, null);
  }
}

/** A new member may be placed on an old disk before it is read. It cannot join there if the data is of this epoch. */
function setAsideUsed(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    const status = liveStatus(pass, seat);
    const isNew = seat.data === null && memberOf(membership, seat) === undefined;
    if (!isNew || status === null || !hasCurrentData(pass, status)) continue;
    seat.oldData = unknownOldData();
    setAside(pass, seat, null);
  }
}

/**
 * Whether a new member may use the seat, next to the old data. The agent may have no room for another seat. A seat that
 * left for another reason than a recovery is not used again, unless a recovery is starting from it.
 */
function mayReuse(pass: Pass, { seat, recovery }: Draft<OldDisk>, status: MemberStatus): boolean {
  const { record } = pass;
  const isTaken = record.seats.some(
    ({ slot, agentId, lost }) =>
      (slot === seat.slot || agentId === seat.agentId) && (lost === null || record.outage === null),
  );
  if (isTaken || isSurplus(pass, seat.slot) || seat.taskEnd !== null) return false;
  if (!canHoldMember(status) || isTooOldToJoin(pass, seat)) return false;
  if (seat.id === record.recovery?.builder?.seat) return seat.data?.started !== true;
  const report = record.recoveries.find(({ id }) => id === recovery);
  if (hasLeftThisEpoch(pass, seat)) return false;
  return report !== undefined && report.result?.sourceSeat !== seat.id && !needsOperator(record, seat);
}

/**
 * Returns a seat to the cluster because its volume holds data of the current epoch. A seat that was reserved before a
 * recovery looks like an old disk if the cluster record has forgotten it. Its member is restarted or replaced as usual.
 */
function takeBack(pass: Pass, seat: DraftSeat, status: MemberStatus): void {
  const { record } = pass;
  putInService(pass, seat);
  if (status.recovery?.hasOldEpochs === false) delete seat.oldData;
  noteData(pass, seat, { memberId: status.identity?.memberId ?? null, floor: status.floor });
  if (record.recovery !== null)
    cancelRecovery(pass, record.recovery, `${nameOf(seat)} has returned with its data`);
}

function runSupervisor(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  run: DraftSeat['pinned'] = seat.pinned,
): void {
  if (seat.storage === 'sandbox') return;
  // While etcd lists a member that has no seat, the silent task may be that member's.
  if (membership === null || isRecordCurrent(pass, membership)) killIfSilent(pass, seat);
  const isOffered = pass.seen.mesos.offered.get(seat.id)?.volume === true;
  if (!isOffered || seat.taskEnd === null || relaunchWaitMs(pass, seat, true) > 0) return;
  const next = relaunchOf(pass, seat, run);
  if ('objection' in next) block(pass, 'artifact-missing', seat.slot, next.objection);
  else {
    const at = pass.record.oldDisks.findIndex((disk) => disk.seat === seat);
    const task = taskIdOf(seat.slot, `${pass.seen.freshId}-old-${at}`);
    const reason = 'an old volume must be read';
    pass.wants.push({ kind: 'relaunch', seat: seat.id, task, run: next.run, reason });
  }
}
