import { hasUnstartedDraft } from '../members/drafts.ts';
import { healthOf, type Membership, memberStatesOf } from '../members/membership.ts';
import { block, type DraftSeat, freshStatus, order, type Pass } from '../pass.ts';
import { hasConfirmedQuorum } from './outage.ts';

/** Completes the latest recovery's report. Deletes work files and old data once they are unneeded (invariant S8). */
export function finishRecovery(pass: Pass, membership: Membership | null): void {
  const { record, seen } = pass;
  discard(pass, 'work-files');
  const open = record.recoveries.filter(({ state }) => state === 'starting' || state === 'serving');
  const hasOldData = record.seats.some((seat) => hasDisposableData(pass, seat));
  if ((open.length === 0 && !hasOldData) || !hasConfirmedQuorum(pass, membership)) return;
  const latest = open.at(-1);
  if (latest?.state === 'starting') {
    latest.state = 'serving';
    latest.times.push({ step: 'start', tookMs: Math.max(0, seen.wallMs - latest.decidedAtMs) });
  }
  // A cluster with etcd authentication cannot be archived, so rely on the members' copies instead of a full backup.
  const isArchived = seen.archive === null || record.authentication || seen.archive.verifiedFull !== null;
  if (!isArchived) pass.fullWanted ??= `epoch ${record.epoch.number} has begun`;
  const isWhole = healthOf(pass, membership, memberStatesOf(pass, membership)).healthyVoters >= record.size;
  if (!isWhole || !isArchived) {
    const condition = isWhole ? 'a verified full backup' : `${record.size} healthy voters`;
    block(
      pass,
      'old-data-kept',
      null,
      `the data from before the recovery is kept until the cluster has ${condition}`,
    );
    return;
  }
  for (const report of open) report.state = 'finished';
  discard(pass, 'old-epochs');
}

function hasDisposableData(pass: Pass, seat: DraftSeat): boolean {
  return (
    freshStatus(pass, seat)?.recovery?.hasOldEpochs === true && !pass.record.keptOldData.includes(seat.id)
  );
}

function discard(pass: Pass, what: 'work-files' | 'old-epochs'): void {
  for (const seat of pass.record.seats) {
    const status = freshStatus(pass, seat);
    if (status?.recovery === undefined || hasUnstartedDraft(pass, status)) continue;
    if (
      what === 'work-files'
        ? status.recovery.hasWorkFiles
        : hasDisposableData(pass, seat) && status.phase === 'running'
    ) {
      order(pass, seat, { kind: 'discard', args: { what } }, 'the recovery is over');
    }
  }
}
