import { type Message, sentences } from '../../base/message.ts';
import type { Recovery, RecoveryStep } from '../../protocol/record/recovery.ts';
import type { Situation } from '../../protocol/recovery/outlook.ts';
import { mustRaiseRevision } from '../members/drafts.ts';
import type { Membership } from '../members/membership.ts';
import { contradictionOf } from '../members/staleness.ts';
import { BUSY_WAKE_MS, nameOf, type Pass, wakeWithin } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { archiveProblemOf, isArchiveUnread, requestSurvey, surveyOf } from '../places/survey.ts';
import { rulesOf, type StepOutcome, stalled } from '../recovery-kinds.ts';
import { tlsObstacle } from '../tls/archived-state.ts';
import { explainBadBuilder } from './builder.ts';
import { fatesOf, type MemberFate } from './fates.ts';
import { cancelRecovery, countStall, enterStep } from './lifecycle.ts';
import { explainNoQuorum, raiseRevision } from './move-start.ts';
import { awaitFence, awaitQuiet, compareWithOld, holdRequests } from './move-steps.ts';
import { buildFile, fetchFile, writeDrafts } from './new-data.ts';
import { replaceOutdatedSeats, replaceUnusableSeats } from './new-seats.ts';
import { archiveDisks, readLogs } from './old-data.ts';
import { describeEarlierDisks } from './old-sources.ts';
import { hasConfirmedQuorum, requestPowerChecks, trackOutage } from './outage.ts';
import { considerRecovery, PAUSED, unknownMemberOf } from './policy.ts';
import { followPlaces } from './read-place.ts';
import { runTrial } from './rehearsal.ts';
import { cancelled, publishSituation, recovering } from './situation.ts';
import { allowLossAfterWait } from './waiting.ts';

/** Detects a lost quorum and advances the recovery. See docs/contributing/spec/recovery.md. */
export function recover(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  if (record.epoch.phase === 'formed') {
    // Drop the `--initial-snapshot` recovery, because the scheduler has adopted an existing cluster instead.
    if (record.recovery !== null && !rulesOf(record.recovery).hasOldCluster) record.recovery = null;
    trackOutage(pass, membership);
    requestPowerChecks(pass);
    raiseRevision(pass);
    explainNoQuorum(pass);
  }
  const { recovery, outage } = record;
  if (recovery === null && outage === null) return;
  const fates = fatesOf(pass);
  const publish = ({ state, message }: Situation): void => {
    const isSettled = state === 'recovering' || (state === 'waiting' && fates.some(({ hasDisk }) => hasDisk));
    const earlier = isSettled ? null : describeEarlierDisks(pass);
    publishSituation(pass, fates, {
      state,
      message: earlier === null ? message : sentences`${message}. ${earlier}`,
    });
  };
  if (recovery !== null)
    publish(explainBadBuilder(pass, continueRecovery(pass, recovery, fates, membership)));
  else if (outage !== null) publish(considerRecovery(pass, outage, fates));
}

function continueRecovery(
  pass: Pass,
  recovery: Recovery,
  fates: readonly MemberFate[],
  membership: Membership | null,
): Situation {
  const cancel = (reason: Message): Situation => {
    cancelRecovery(pass, recovery, reason);
    return { state: 'waiting', message: sentences`the recovery was cancelled: ${reason}` };
  };
  const { steps, hasOldCluster, onStall } = rulesOf(recovery);
  if (hasOldCluster) {
    const reason = reasonToCancel(pass, recovery, fates, membership);
    if (reason !== null) return cancel(reason);
    requestSurvey(pass);
    allowLossAfterWait(pass, recovery, fates);
    replaceUnusableSeats(pass, recovery, fates);
  }
  replaceOutdatedSeats(pass, recovery);
  const outcome =
    tlsObstacle(pass) ?? archiveObstacle(pass, recovery) ?? STEPS[recovery.step](pass, recovery, fates);
  const next = steps[steps.indexOf(recovery.step) + 1];
  if (outcome === 'done' && next !== undefined) enterStep(pass, recovery, next);
  if (typeof outcome === 'string') return recovering(`starting the step ${recovery.step}`);
  const { message } = outcome;
  let { state } = outcome;
  if (outcome.state === 'stalled' && onStall === 'wait') state = outcome.shownAs;
  if (state === 'stalled') state = countStall(pass, recovery) ? 'cancelled' : 'recovering';
  if (state === 'cancelled' || (onStall === 'cancel' && state !== 'recovering')) return cancel(message);
  if (state === 'recovering') wakeWithin(pass, BUSY_WAKE_MS);
  return { state, message };
}

function reasonToCancel(
  pass: Pass,
  recovery: Recovery,
  fates: readonly MemberFate[],
  membership: Membership | null,
): Message | null {
  if (isPaused(pass.record, 'recovery')) return PAUSED;
  const returned = fates.find(
    ({ seat, hasDisk }) => hasDisk && recovery.members.some((one) => one.seat === seat.id && one.missing),
  );
  if (returned !== undefined) return `${nameOf(returned.seat)} has returned with its data`;
  const { attemptsMax } = rulesOf(recovery);
  if (recovery.attempt > attemptsMax) return `${attemptsMax} attempts have failed`;
  if (recovery.kind === 'quorum-loss' && hasConfirmedQuorum(pass, membership) && !mustRaiseRevision(pass))
    return 'the quorum has returned';
  if (recovery.by !== null) return contradictionOf(pass);
  if (!pass.spec.recovery.isAutomatic) return 'automatic recovery has been disabled';
  return contradictionOf(pass) ?? unknownMemberOf(pass, fates);
}

type Step = (pass: Pass, recovery: Recovery, fates: readonly MemberFate[]) => StepOutcome;

const STEPS: Readonly<Record<RecoveryStep, Step>> = {
  'read-logs': readLogs,
  'archive-disks': archiveDisks,
  build: buildFile,
  fetch: fetchFile,
  'write-drafts': writeDrafts,
  hold: holdRequests,
  quiet: awaitQuiet,
  fence: awaitFence,
  compare: compareWithOld,
  start: runTrial,
};

/** The archive is a source, and also shows whether another scheduler has started a later epoch (invariant S6). */
function archiveObstacle(pass: Pass, recovery: Recovery): StepOutcome | null {
  const { choice, step } = recovery;
  if (!rulesOf(recovery).needArchive.includes(step)) return null;
  if (isArchiveUnread(pass)) {
    const problem = archiveProblemOf(pass);
    // Checking a backup takes as long as reading it. Before the first step, the members keep serving meanwhile.
    if (problem === null) return (step === 'read-logs' ? recovering : stalled)('reading the archive');
    if (choice !== 'disks') return stalled(problem, 'asking');
  }
  const { pointProblem, writeProblem } = surveyOf(pass) ?? {};
  if (pointProblem !== undefined && step === 'read-logs') return cancelled(pointProblem);
  if (writeProblem === undefined) return followPlaces(pass, recovery);
  return stalled(`buffered revisions cannot be stored, and would be lost: ${writeProblem}`, 'asking');
}
