import { compareUint64, taskIdOf } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { OldDisk, RecoveryReport } from '../../protocol/record/recovery.ts';
import type { Examination } from '../../protocol/recovery/jobs.ts';
import { oldDataToKeep } from '../cluster/adopting.ts';
import { reinstateSeat } from '../losses.ts';
import { hasUnstartedDraft, showsEarlierEpoch } from '../members/drafts.ts';
import { memberOf, membershipOf } from '../members/membership.ts';
import { relaunchWaitMs } from '../members/timeouts.ts';
import {
  block,
  type Draft,
  type DraftSeat,
  isSurplus,
  nameOf,
  type Pass,
  releaseOldDisk,
  setAside,
} from '../pass.ts';
import { relaunchOf } from '../versions/image-fallback.ts';
import { hasCurrentData, liveStatus } from './fates.ts';
import { killIfSilent, killTask } from './fencing.ts';
import { runJob } from './jobs.ts';
import { cancelRecovery } from './lifecycle.ts';
import { isTooOldToJoin } from './new-seats.ts';
import { compareLogs, rankedDisks } from './sources.ts';

/*
 * Manages the old disks, which are the seats that a recovery has left behind. If such a disk returns, it is read, but
 * etcd is never started on it. The disk is kept if it holds data that was not recovered (invariant S8).
 */

export function tendOldDisks(pass: Pass): void {
  const { source, number } = pass.record.epoch;
  if (source.kind === 'adopted' && number > 1) setAsideEarlierEpochs(pass);
  for (const disk of [...pass.record.oldDisks]) {
    const { seat } = disk;
    const report = pass.record.recoveries.find(({ id }) => id === disk.recovery);
    if (pass.seen.mesos.offered.get(seat.id)?.volume === false)
      releaseOldDisk(pass, disk, 'the volume is gone');
    else if (disk.state === 'unread') examine(pass, disk, report);
    else if (disk.state === 'kept') {
      killTask(pass, seat, 'the member belongs to an earlier epoch');
    } else if (report === undefined || report.state === 'finished') {
      releaseOldDisk(pass, disk, 'everything on the volume was recovered');
    } else if (seat.id !== report.result?.sourceSeat) reuseSeat(pass, disk);
  }
}

/**
 * Treats seats of earlier epochs as unread old disks. After adoption, no report says whether their data was recovered.
 */
function setAsideEarlierEpochs(pass: Pass): void {
  const membership = membershipOf(pass);
  for (const seat of pass.record.seats.filter(
    ({ data }) => data?.started === true && data.memberId === null,
  )) {
    const status = liveStatus(pass, seat);
    if (membership !== null && memberOf(membership, seat) !== undefined) continue;
    const mayBeOld =
      status === null
        ? membership !== null
        : showsEarlierEpoch(seat, status) && !hasUnstartedDraft(pass, status);
    if (mayBeOld && pass.record.intent?.remove?.seat !== seat.id)
      setAside(pass, seat, { recovery: null, state: 'unread' });
  }
}

/** Reuses an old disk's seat if its slot has no other seat. The agent may have no room for an additional seat. */
function reuseSeat(pass: Pass, disk: Draft<OldDisk>): void {
  const { record } = pass;
  const { seat } = disk;
  const isTaken = record.seats.some(({ slot, agentId }) => slot === seat.slot || agentId === seat.agentId);
  if (isTaken || isSurplus(pass, seat.slot) || seat.taskEnd !== null || liveStatus(pass, seat) === null)
    return;
  if (isTooOldToJoin(pass, seat)) {
    releaseOldDisk(pass, disk, 'everything on the volume was recovered, and the slot needs a newer etcd');
    return;
  }
  record.oldDisks = record.oldDisks.filter((other) => other !== disk);
  reinstateSeat(seat);
  seat.data = null;
  record.seats.push(seat);
}

function examine(pass: Pass, disk: Draft<OldDisk>, report: RecoveryReport | undefined): void {
  const { seat } = disk;
  const status = liveStatus(pass, seat);
  if (status === null) {
    killIfSilent(pass, seat);
    launchSupervisor(pass, seat);
  } else if (hasCurrentData(pass, status)) takeBack(pass, disk, status);
  else if (report?.result == null) disk.state = 'kept';
  else {
    const verdict = verdictOf(pass, seat, status, { ...report, result: report.result });
    if (verdict === null) return;
    disk.state = verdict.kept ? 'kept' : 'recovered';
    const { id, slot, hostname, volumeId } = seat;
    report.lateDisks.push({
      slot,
      seat: id,
      hostname,
      volumeId,
      atMs: pass.seen.wallMs,
      found: null,
      ...verdict,
    });
  }
}

/**
 * Returns a seat to the cluster because its volume holds data of the current epoch. A seat that was reserved before a
 * recovery looks like an old disk if the cluster record has forgotten it. Its member is restarted or replaced as usual.
 */
function takeBack(pass: Pass, disk: Draft<OldDisk>, status: MemberStatus): void {
  const { record } = pass;
  const { seat } = disk;
  const { number: epoch, attempt } = record.epoch;
  const memberId = status.identity?.memberId ?? null;
  seat.data = { epoch, attempt, started: true, memberId, floor: status.floor };
  record.oldDisks = record.oldDisks.filter((other) => other !== disk);
  record.seats.push(seat);
  record.keptOldData.push(...oldDataToKeep([seat], () => status));
  if (record.recovery !== null)
    cancelRecovery(pass, record.recovery, `${nameOf(seat)} has returned with its data`);
}

function launchSupervisor(pass: Pass, seat: DraftSeat): void {
  const isOffered = pass.seen.mesos.offered.get(seat.id)?.complete === true;
  if (!isOffered || seat.taskEnd === null || relaunchWaitMs(pass, seat, true) > 0) return;
  const next = relaunchOf(pass, seat, seat.pinned);
  if ('objection' in next) block(pass, 'artifact-missing', seat.slot, next.objection);
  else {
    const at = pass.record.oldDisks.findIndex((disk) => disk.seat === seat);
    const task = taskIdOf(seat.slot, `${pass.seen.freshId}-old-${at}`);
    const reason = 'a volume from before a recovery has returned and must be examined';
    pass.wants.push({ kind: 'relaunch', seat: seat.id, task, run: next.run, reason });
  }
}

interface Verdict {
  readonly kept: boolean;
  readonly message: string;
  readonly found?: Examination;
}

type Report = RecoveryReport & { readonly result: NonNullable<RecoveryReport['result']> };

const EXAMINE_PREFIX = 'examine-after-';

/** Reads the disk's log, and salvages the disk if its log is ahead of the recovered log. Returns `null` until done. */
function verdictOf(pass: Pass, seat: DraftSeat, status: MemberStatus, report: Report): Verdict | null {
  if (status.phase === 'idle') return { kept: false, message: 'the volume holds no data' };
  const jobId = status.recovery?.job?.id ?? '';
  if (jobId.startsWith(EXAMINE_PREFIX)) return compareData(pass, seat, jobId.slice(EXAMINE_PREFIX.length));
  const outcome = runJob(pass, seat, 'read-old-log', { kind: 'read-log' });
  if (outcome.state !== 'done') return unfinished(pass, seat, outcome);
  const { last, damage } = outcome.result.log;
  if (damage !== null) return { kept: true, message: `the log is damaged: ${damage}` };
  if (last === null) return { kept: false, message: 'the log is empty' };
  const { file, sourceSeat, knownRevision } = report.result;
  const source = rankedDisks(report.members).find((disk) => disk.seat === sourceSeat)?.last;
  if (source !== undefined && compareLogs(last, source) <= 0) {
    return { kept: false, message: 'the disk has no log entries that are newer than the recovered data' };
  }
  if (report.kind === 'restore') return compareData(pass, seat, knownRevision);
  // If the Raft terms differ, the two logs may diverge after the last revision that is known to be committed.
  return compareData(pass, seat, last.term === source?.term ? file.revision : file.committedRevision);
}

function compareData(pass: Pass, seat: DraftSeat, afterRevision: string): Verdict | null {
  const outcome = runJob(pass, seat, `${EXAMINE_PREFIX}${afterRevision}`, { kind: 'examine', afterRevision });
  if (outcome.state !== 'done') return unfinished(pass, seat, outcome);
  const { found } = outcome.result;
  if (compareUint64(found.revision, afterRevision) <= 0)
    return { kept: false, message: 'all revisions on the disk were recovered', found };
  return {
    kept: true,
    message: `the disk has revisions up to ${found.revision}, but only those up to ${afterRevision} were recovered`,
    found,
  };
}

function unfinished(
  pass: Pass,
  seat: DraftSeat,
  { state, problem }: { state: string; problem?: string },
): Verdict | null {
  if (state === 'unusable') return { kept: true, message: `cannot read the disk of ${problem}` };
  block(pass, 'old-disk-unread', seat.slot, `examining the old volume of ${problem ?? nameOf(seat)}`);
  return null;
}
