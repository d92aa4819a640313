import { highestUint64 } from '../../protocol/identifiers.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import { isQuorum } from '../cluster/voters.ts';
import { hasUnstartedDraft, mustRaiseRevision } from '../members/drafts.ts';
import { contradictionOf } from '../members/staleness.ts';
import { block, nameOf, type Pass, viewOf } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { fatesOf, type MemberFate, seatIdsOf } from './fates.ts';
import { openRecovery } from './lifecycle.ts';
import { electionLimitMs, newOutage } from './outage.ts';

/* What can go wrong between the commit of a move and the first quorum. */

/** Returns the report of the cut-over, until a quorum has served its data. */
function unservedMove({ record }: Pass): RecoveryReport | undefined {
  return record.recoveries.find(({ kind, state }) => kind === 'move-in' && state === 'starting');
}

/** An operator stops the old cluster before giving its writes up, so it cannot be asked then. */
export function noteOldRevision(pass: Pass, revision: string): void {
  const { record } = pass;
  record.outage ??= newOutage(pass);
  record.outage.knownRevision = highestUint64([record.outage.knownRevision, revision]);
}

/** Takes back the report's claim that nothing is lost. {@link raiseRevision} follows from that. */
export function giveUpLaterWrites(pass: Pass, by: string): void {
  const report = unservedMove(pass);
  if (report?.result == null) return;
  report.reason += `. ${by} then gave up what the old cluster has taken since`;
  report.result.loss = { kind: 'possible', boundMs: null };
  report.result.knownRevision = pass.record.outage?.knownRevision ?? report.result.knownRevision;
  report.result.servedUntilMs = pass.seen.wallMs;
}

/** Opens the recovery once a majority has the drafts in place. Without one, the quorum is lost like any other. */
export function raiseRevision(pass: Pass): void {
  const { record } = pass;
  if (record.recovery !== null || !mustRaiseRevision(pass)) return;
  if (isPaused(record, 'recovery') || contradictionOf(pass) !== null) return;
  const fates = fatesOf(pass);
  const ready = fates.filter(({ hasDisk }) => hasDisk);
  const isOnItsWay = ({ status }: MemberFate): boolean =>
    status?.phase === 'idle' && hasUnstartedDraft(pass, status);
  if (fates.some(isOnItsWay) || !isQuorum(pass, seatIdsOf(ready))) return;
  noteOldRevision(pass, unservedMove(pass)?.result?.knownRevision ?? '0');
  openRecovery(pass, ready, { kind: 'quorum-loss', by: 'move-in continue', choice: 'disks' });
}

/** Names what keeps the members that respond from their first quorum. The outage's own advice covers the others. */
export function explainNoQuorum(pass: Pass): void {
  const { outage, recovery } = pass.record;
  if (outage === null || recovery !== null || unservedMove(pass) === undefined) return;
  const stuck = fatesOf(pass).filter(
    ({ seat, status }) => status !== null && (viewOf(pass, seat)?.notServingMs ?? 0) >= electionLimitMs(pass),
  );
  const running = stuck.filter(({ status }) => status?.phase === 'running' && status.problem === null);
  const failing = stuck.find(({ status }) => status?.problem != null && status.dataProblem === null);
  const situation = 'the cut-over is committed, and no cluster serves';
  if (isQuorum(pass, seatIdsOf(running))) {
    const ports = running.map(
      ({ seat }) => `${seat.host} (peer port ${seat.ports.peer}, client port ${seat.ports.client})`,
    );
    const cause =
      'etcd runs, but shows no quorum. Unless it is still loading its data, these ports cannot be reached';
    block(pass, 'move-ports-closed', null, `${situation}: ${cause}: ${ports.join(', ')}`);
  } else if (failing !== undefined)
    block(
      pass,
      'move-etcd-fails',
      null,
      `${situation}: etcd fails on ${nameOf(failing.seat)}: ${failing.status?.problem}`,
    );
}
