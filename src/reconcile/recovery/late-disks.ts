import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import type { Examination } from '../../protocol/recovery/jobs.ts';
import { type Draft, type DraftSeat, type Pass, viewOf } from '../pass.ts';

/** What the examination of an old disk has shown. */
export interface Verdict {
  readonly kept: boolean;
  readonly message: string;
  readonly found?: Examination;
}

/** Adds what an old disk has shown to the report, and withdraws what the disk has disproved (invariant E1). */
export function reportLateDisk(
  pass: Pass,
  report: Draft<RecoveryReport>,
  seat: DraftSeat,
  { kept, message, found }: Verdict,
): void {
  const { id, slot, hostname, volumeId } = seat;
  const quorumAtMs = lastQuorumAtMs(pass, seat);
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
  report.lateDisks.push(quorumAtMs === null ? disk : { ...disk, quorumAtMs });
  const { result } = report;
  if (result === null || result.loss.kind === 'requested') return;
  // A confirmation was false. No new bound replaces the old one, because other members may still be serving.
  const isDisproved = quorumAtMs !== null && quorumAtMs > result.servedUntilMs;
  if (isDisproved) result.loss = { kind: 'possible', boundMs: null };
  if (isDisproved || kept) delete result.estimateMs;
}

/** When the member began its last successful linearizable read, at the earliest. */
function lastQuorumAtMs(pass: Pass, seat: DraftSeat): number | null {
  const view = viewOf(pass, seat);
  const ageMs = view?.status?.recovery?.quorumAgeMs ?? null;
  if (view === undefined || ageMs === null) return null;
  return Math.floor(pass.seen.wallMs - view.ageMs - (view.requestMs ?? 0) - ageMs);
}
