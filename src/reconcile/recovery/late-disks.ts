import type { OldDisk, RecoveryReport } from '../../protocol/record/recovery.ts';
import type { Examination } from '../../protocol/recovery/jobs.ts';
import { type Draft, type DraftSeat, type Pass, viewOf } from '../pass.ts';

/** What the examination of an old disk has shown. */
export interface Verdict {
  readonly kept: boolean;
  readonly message: string;
  readonly found?: Examination;
}

const LATE_DISKS_MAX = 32;

/** Stores what an old disk has shown in the report, and withdraws what the disk has disproved (invariant E1). */
export function reportLateDisk(
  pass: Pass,
  report: Draft<RecoveryReport>,
  seat: DraftSeat,
  { kept, message, found }: Verdict,
): void {
  const { id, slot, hostname, volumeId } = seat;
  const earlier = report.lateDisks.find((other) => other.seat === id);
  const quorumAtMs = lastQuorumAtMs(pass, seat) ?? earlier?.quorumAtMs ?? null;
  const disk = {
    slot,
    seat: id,
    hostname,
    volumeId,
    atMs: pass.seen.wallMs,
    kept,
    message,
    found: found ?? null,
  };
  report.lateDisks = report.lateDisks.filter((other) => other !== earlier).slice(1 - LATE_DISKS_MAX);
  report.lateDisks.push(quorumAtMs === null ? disk : { ...disk, quorumAtMs });
  const { result } = report;
  if (result === null || result.loss.kind === 'requested') return;
  // A confirmation was false. No new bound replaces the old one, because other members may still be serving.
  const isDisproved = quorumAtMs !== null && quorumAtMs > result.servedUntilMs;
  if (isDisproved) result.loss = { kind: 'possible', boundMs: null };
  if (isDisproved || kept) delete result.estimateMs;
}

/** Only the supervisor knows that two clusters ran, and a kill that is on its way may end it before its disk is read. */
export function reportOverlap(pass: Pass, report: Draft<RecoveryReport>, seat: DraftSeat): void {
  const quorumAtMs = lastQuorumAtMs(pass, seat);
  if (quorumAtMs === null || quorumAtMs <= report.decidedAtMs || hasLateDisk(report, seat)) return;

  const message = 'the member has had a quorum since the recovery, and its disk has not been read yet';
  reportLateDisk(pass, report, seat, { kept: true, message });
}

/**
 * Withdraws the bound if a task has outlived the confirmation that its host is off, and has ended unexamined. Nobody
 * can tell any more until when its member served (invariant E1). The next launch erases how the task has ended.
 */
export function withdrawOutlivedBound({ record }: Pass, { seat, recovery }: OldDisk): void {
  const report = record.recoveries.find(({ id }) => id === recovery);
  if (report?.result?.loss.kind !== 'possible' || hasLateDisk(report, seat)) return;

  const { result, members } = report;
  const { taskEnd, launchedAtMs } = seat;
  const wasMissing = members.some((one) => one.seat === seat.id && one.missing && one.log === null);
  // A task on a host that was really off is not killed, and has no executor left to report its end.
  const hasLived = taskEnd?.state === 'TASK_KILLED' || taskEnd?.source === 'SOURCE_EXECUTOR';
  if (!wasMissing || !hasLived) return;
  if (launchedAtMs > result.servedUntilMs || taskEnd.atMs <= result.servedUntilMs) return;

  result.loss = { kind: 'possible', boundMs: null };
  delete result.estimateMs;
}

function hasLateDisk({ lateDisks }: RecoveryReport, { id }: OldDisk['seat']): boolean {
  return lateDisks.some(({ seat }) => seat === id);
}

/** When the member began its last successful linearizable read, at the earliest. */
function lastQuorumAtMs(pass: Pass, seat: DraftSeat): number | null {
  const view = viewOf(pass, seat);
  const ageMs = view?.status?.recovery?.quorumAgeMs ?? null;
  if (view === undefined || ageMs === null) return null;
  return Math.floor(pass.seen.wallMs - view.ageMs - (view.requestMs ?? 0) - ageMs);
}
