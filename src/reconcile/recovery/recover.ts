import type { Recovery, RecoveryStep } from '../../protocol/record/recovery.ts';
import type { Membership } from '../members/membership.ts';
import { BUSY_WAKE_MS, nameOf, type Pass, wakeWithin } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { fatesOf, type MemberFate } from './fates.ts';
import { cancelRecovery } from './lifecycle.ts';
import { contradictionOf } from './lost-quorum.ts';
import { buildFile, fetchFile, stalled, writeDrafts } from './new-data.ts';
import { replaceOutdatedSeats, replaceUnusableSeats } from './new-seats.ts';
import { archiveDisks, readLogs } from './old-data.ts';
import { describeEarlierDisks } from './old-sources.ts';
import { hasConfirmedQuorum, trackOutage } from './outage.ts';
import { considerRecovery, PAUSED, unknownMemberOf } from './policy.ts';
import { publishSituation, recovering, type Situation, type StepResult } from './situation.ts';
import { archiveProblemOf, isArchiveUnread, requestSurvey, unstoredRevisionsOf } from './sources.ts';

/** Detects a lost quorum and advances the recovery. See docs/contributing/spec/recovery.md. */
export function recover(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  if (record.epoch.phase === 'formed') {
    // Drop the `--initial-snapshot` recovery, because the scheduler has adopted an existing cluster instead.
    if (record.recovery?.kind === 'initial-snapshot') record.recovery = null;
    trackOutage(pass, membership);
  }
  const { recovery, outage } = record;
  if (recovery === null && outage === null) return;
  const fates = fatesOf(pass);
  const publish = ({ state, message }: Situation): void => {
    const isSettled = state === 'recovering' || (state === 'waiting' && fates.some(({ hasDisk }) => hasDisk));
    const earlier = isSettled ? null : describeEarlierDisks(pass);
    publishSituation(pass, fates, { state, message: earlier === null ? message : `${message}. ${earlier}` });
  };
  if (recovery !== null) publish(continueRecovery(pass, recovery, fates, membership));
  else if (outage !== null) publish(considerRecovery(pass, outage, fates));
}

function continueRecovery(
  pass: Pass,
  recovery: Recovery,
  fates: readonly MemberFate[],
  membership: Membership | null,
): Situation {
  const cancel = (reason: string): Situation => {
    cancelRecovery(pass, recovery, reason);
    return { state: 'waiting', message: `the recovery was cancelled: ${reason}` };
  };
  if (recovery.kind !== 'initial-snapshot') {
    const reason = reasonToCancel(pass, recovery, fates, membership);
    if (reason !== null) return cancel(reason);
    requestSurvey(pass);
    replaceUnusableSeats(pass, recovery, fates);
  }
  replaceOutdatedSeats(pass, recovery);
  const result = runStep(pass, recovery, fates);
  if (result === 'next') return recovering(`starting the step ${recovery.step}`);
  const { state, message } = result;
  // Cancel a restore rather than wait for an operator, because the members can restart with their unchanged data.
  if (state === 'cancelled' || (recovery.kind === 'restore' && state !== 'recovering'))
    return cancel(message);
  if (state === 'recovering') wakeWithin(pass, BUSY_WAKE_MS);
  return { state, message };
}

const RESTORE_ATTEMPTS_MAX = 5;

function reasonToCancel(
  pass: Pass,
  recovery: Recovery,
  fates: readonly MemberFate[],
  membership: Membership | null,
): string | null {
  if (isPaused(pass.record, 'recovery')) return PAUSED;
  const returned = fates.find(
    ({ seat, hasDisk }) => hasDisk && recovery.members.some((one) => one.seat === seat.id && one.missing),
  );
  if (returned !== undefined) return `${nameOf(returned.seat)} has returned with its data`;
  if (recovery.kind === 'restore') {
    return recovery.attempt > RESTORE_ATTEMPTS_MAX
      ? `${RESTORE_ATTEMPTS_MAX} attempts have failed`
      : contradictionOf(pass);
  }
  if (hasConfirmedQuorum(pass, membership)) return 'the quorum has returned';
  if (recovery.by !== null) return contradictionOf(pass);
  if (!pass.spec.recovery.isAutomatic) return 'automatic recovery has been disabled';
  return contradictionOf(pass) ?? unknownMemberOf(pass, fates);
}

type Step = (pass: Pass, recovery: Recovery, fates: readonly MemberFate[]) => StepResult;

const STEPS: Readonly<Record<RecoveryStep, Step>> = {
  'read-logs': readLogs,
  'archive-disks': archiveDisks,
  build: buildFile,
  fetch: fetchFile,
  'write-drafts': writeDrafts,
};

function runStep(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepResult {
  const { kind, choice, step } = recovery;
  // Wait until the archive is read. The archive also shows whether another scheduler has started a later epoch
  // (invariant S6).
  const needsSurvey = kind === 'restore' || (kind === 'quorum-loss' && step !== 'read-logs');
  if (needsSurvey && isArchiveUnread(pass)) {
    const problem = archiveProblemOf(pass);
    if (problem === null || kind === 'restore')
      return stalled(pass, recovery, problem ?? 'reading the archive');
    if (choice !== 'disks') return { state: 'asking', message: problem };
  }
  const unstored = needsSurvey ? unstoredRevisionsOf(pass) : null;
  if (unstored !== null && kind === 'restore') return stalled(pass, recovery, unstored);
  if (unstored !== null && recovery.by === null) return { state: 'asking', message: unstored };
  return STEPS[step](pass, recovery, fates);
}
