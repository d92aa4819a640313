import { compareUint64 } from '../../protocol/identifiers.ts';
import type { LogPosition, MemberStatus } from '../../protocol/member-status.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import { type OldData, unknownOldData } from '../../protocol/record/seat.ts';
import { hasArchivedDisks } from '../destruction.ts';
import { compareLogs, forgetData } from '../members/seat-data.ts';
import { block, type DraftSeat, nameOf, type Pass } from '../pass.ts';
import { runJob } from './jobs.ts';
import { reportLateDisk, reportOverlap, type Verdict } from './late-disks.ts';
import { rankedDisks } from './sources.ts';

/* Finds out whether the newest data on an old disk is part of the recovery that ended its epoch. */

type Report = RecoveryReport & { readonly result: NonNullable<RecoveryReport['result']> };

/** Stores the result in `seat.oldData` and in the recovery's report. Returns `false` until it has a result. */
export function examine(pass: Pass, seat: DraftSeat, status: MemberStatus): boolean {
  const { identity } = status;
  const epoch = identity?.epoch ?? seat.oldData?.at(-1)?.origin?.epoch;
  const report = pass.record.recoveries.findLast(
    ({ oldEpoch, result }) =>
      result !== null &&
      oldEpoch !== null &&
      oldEpoch.number === epoch &&
      oldEpoch.clusterId === (identity?.clusterId ?? oldEpoch.clusterId),
  );
  const newest: OldData = seat.oldData?.findLast(({ origin }) => origin?.epoch === epoch) ?? {
    origin: identity?.clusterId == null ? null : { epoch: identity.epoch, clusterId: identity.clusterId },
    last: null,
    containedIn: null,
    discardedBy: null,
  };
  const hasRun = status.phase !== 'idle' && status.phase !== 'prepared';
  seat.oldData = [...olderDataOf(seat, status), newest];
  const verdict = hasRun
    ? verdictOf(
        pass,
        { seat, status, newest },
        report?.result == null ? null : { ...report, result: report.result },
      )
    : { kept: false, message: 'the volume holds no data' };
  if (verdict === null) {
    if (report !== undefined) reportOverlap(pass, report, seat);
    return false;
  }
  newest.containedIn = verdict.kept ? null : (report?.result?.epoch ?? null);
  if (!hasRun && seat.oldData.length === 1) delete seat.oldData;
  forgetData(seat);
  if (report !== undefined) reportLateDisk(pass, report, seat, verdict);
  return true;
}

/** Returns what the volume holds besides its newest data. */
function olderDataOf({ oldData = [] }: DraftSeat, { identity, recovery }: MemberStatus): readonly OldData[] {
  if (recovery?.hasOldEpochs !== true) return [];
  const known = oldData.filter(({ origin }) => origin !== null && origin.epoch < (identity?.epoch ?? 0));
  const isComplete = known.length > 0 && oldData.every(({ origin }) => origin !== null);
  return isComplete ? known : [...unknownOldData(), ...known];
}

const EXAMINE_PREFIX = 'examine-after-';

/** Reads the disk's log, and salvages the disk if its log is ahead of the recovered log. Returns `null` until done. */
function verdictOf(
  pass: Pass,
  { seat, status, newest }: { seat: DraftSeat; status: MemberStatus; newest: OldData },
  report: Report | null,
): Verdict | null {
  const jobId = status.recovery?.job?.id ?? '';
  if (jobId.startsWith(EXAMINE_PREFIX) && newest.last !== null)
    return compareData(pass, seat, jobId.slice(EXAMINE_PREFIX.length));
  const outcome = runJob(pass, seat, 'read-old-log', { kind: 'read-log' });
  if (outcome.state !== 'done') return unfinished(pass, seat, outcome);
  const { last, damage } = outcome.result.log;
  newest.last = last;
  if (damage !== null) {
    newest.isDamaged = true;
    return { kept: true, message: `the log is damaged: ${damage}` };
  }
  if (last === null) return { kept: false, message: 'the log is empty' };
  return report === null
    ? { kept: true, message: 'no report says what was recovered' }
    : compareLog(pass, seat, last, report);
}

function compareLog(pass: Pass, seat: DraftSeat, last: LogPosition, report: Report): Verdict | null {
  const { file, sourceSeat } = report.result;
  const source = rankedDisks(report.members).find(
    ({ seat: id }) => id === sourceSeat || hasArchivedDisks(report),
  )?.last;
  if (source !== undefined && compareLogs(last, source) <= 0) {
    return { kept: false, message: 'the disk has no log entries that are newer than the recovered data' };
  }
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
    message: `the disk has revisions up to ${found.revision}, but only those up to ${afterRevision} are known to have been recovered`,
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
