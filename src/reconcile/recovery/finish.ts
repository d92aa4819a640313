import { objectionToDestroying } from '../destruction.ts';
import { hasUnstartedDraft } from '../members/drafts.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import { healthOf, type Membership, memberStatesOf } from '../members/membership.ts';
import { block, freshStatus, order, type Pass } from '../pass.ts';
import { hasConfirmedQuorum } from './outage.ts';

/** Completes the latest recovery's report. Deletes work files, and old data once that is permitted (invariant E4). */
export function finishRecovery(pass: Pass, membership: Membership | null): void {
  if (hasConfirmedQuorum(pass, membership)) completeReports(pass, membership);
  for (const seat of pass.record.seats) {
    const status = freshStatus(pass, seat);
    if (status?.recovery === undefined || hasUnstartedDraft(pass, status)) continue;
    const discard = (what: 'work-files' | 'old-epochs'): void =>
      order(pass, seat, { kind: 'discard', args: { what } }, 'the recovery is over');
    if (status.recovery.hasWorkFiles) discard('work-files');
    const hasOldData = status.recovery.hasOldEpochs && status.phase === 'running';
    if (hasOldData && objectionToDestroying(pass, membership, { kind: 'old-data', seat }) === null)
      discard('old-epochs');
  }
}

function completeReports(pass: Pass, membership: Membership | null): void {
  const { record, seen } = pass;
  const open = record.recoveries.filter(({ state }) => state === 'starting' || state === 'serving');
  const latest = open.at(-1);
  if (latest === undefined) return;
  if (latest.state === 'starting') {
    latest.state = 'serving';
    latest.times.push({ step: 'start', tookMs: Math.max(0, seen.wallMs - latest.decidedAtMs) });
  }
  // A cluster that the scheduler cannot log in to cannot be archived, so rely on the members' copies instead of a full backup.
  const isArchived =
    seen.archive === null || authenticationObstacle(pass) !== null || seen.archive.verifiedFull !== null;
  if (!isArchived) pass.fullWanted ??= `epoch ${record.epoch.number} has begun`;
  const isWhole = healthOf(pass, membership, memberStatesOf(pass, membership)).healthyVoters >= record.size;
  if (isWhole && isArchived) {
    for (const report of open) report.state = 'finished';
    return;
  }
  const condition = isWhole ? 'a verified full backup' : `${record.size} healthy voters`;
  const message = `the data from before the recovery is kept until the cluster has ${condition}`;
  block(pass, 'old-data-kept', null, message);
}
