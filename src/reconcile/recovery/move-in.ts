import { formatDuration } from '../../base/duration.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { isMoveAlarm, type Move } from '../../protocol/record/move.ts';
import { isMove, type Recovery } from '../../protocol/record/recovery.ts';
import { block, type Draft, type Facts, freshStatus, nameOf, order, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { rulesOf } from '../recovery-kinds.ts';
import { cancelRecovery, tookMsOf } from './lifecycle.ts';
import { retireOutdatedSeats } from './new-seats.ts';
import { breachOf, currentAnswer, HOW_TO_LIFT, latestAnswer, objectionToOld, requestOf } from './old-etcd.ts';
import type { OldState } from './requests.ts';

/* Begins, aborts and ends a move from a running etcd. See docs/contributing/spec/move-in.md. */

/** Returns whether nothing else may be done until the old cluster has answered. */
export function tendMove(pass: Pass): boolean {
  const { record } = pass;
  const { moveFrom } = pass.spec;
  const isBlank = record.epoch.phase === 'preparing' && record.seats.every(({ data }) => data === null);
  if (moveFrom !== undefined && isBlank && record.recovery === null) record.move ??= newMove();
  const { move } = record;
  if (move === undefined) return false;
  // A cluster that has formed without a commit was adopted. The record then knows nothing about its move.
  const isOver = move.state === 'waiting' ? record.epoch.phase === 'formed' : moveFrom === undefined;
  if (isOver && move.state !== 'committed') {
    delete record.move;
    return false;
  }
  if (moveFrom !== undefined) move.from = [...moveFrom];
  if (move.state === 'waiting') return followOld(pass, move);
  return move.state === 'committed' && !isUninstalling(record) && !mayStart(pass, move);
}

function newMove(): Draft<Move> {
  return {
    state: 'waiting',
    from: [],
    clusterId: null,
    generation: 0,
    alarms: [],
    cutOver: null,
    rehearsal: null,
  };
}

/** Call last, so that nothing is asked for a step that this pass has ended. */
export function askOld(pass: Pass): void {
  const { move } = pass.record;
  if (move !== undefined) pass.requests = { ...pass.requests, old: requestOf(pass, move) };
}

function followOld(pass: Pass, move: Draft<Move>): boolean {
  const { record, seen, spec } = pass;
  const answer = currentAnswer(pass, move);
  const old = answer?.state ?? null;
  if (old !== null && objectionToOld(old, null) === null) move.clusterId ??= old.clusterId;
  const { recovery } = record;
  const { cutOver } = move;
  if (isMove(recovery)) {
    if (cutOver !== null && old?.hashed !== undefined) cutOver.hashed = old.hashed;
    const reason =
      answer?.problem ?? failureOf(pass, move, recovery) ?? (old && changeOf(old, move, recovery));
    if (reason === null) return false;
    cancelRecovery(pass, recovery, reason);
  } else if (
    cutOver !== null &&
    answer?.lift?.includes(cutOver.alarm) &&
    !old?.alarms.includes(cutOver.alarm)
  )
    cutOver.isRaised = old === null;
  if (cutOver?.isRaised === false) move.cutOver = null;
  explainWait(pass, move);
  // An uninstall must not take away the only scheduler that can lift the alarm (rule M6).
  if (record.uninstall?.confirmed !== true || move.cutOver === null) return false;
  if (seen.wallMs - record.uninstall.askedAtMs < spec.unreachableTimeoutMs) return true;
  move.cutOver = null;
  return false;
}

/** Rule M4. */
function failureOf(pass: Pass, { generation, cutOver }: Move, recovery: Recovery): Objection {
  const { record } = pass;
  if (isUninstalling(record)) return 'the service is being uninstalled';
  if (generation !== record.generation) return 'a new scheduler has taken over';
  if (cutOver !== null && tookMsOf(pass, recovery) > cutOver.pauseMsMax)
    return `the pause has reached its limit of ${formatDuration(cutOver.pauseMsMax)}`;
  if (recovery.attempt > rulesOf(recovery).attemptsMax)
    return recovery.rejected[0]?.problem ?? 'a member has lost the data';
  for (const seat of record.seats) {
    if (seat.taskEnd !== null || seat.lost !== null) return `${nameOf(seat)} has failed`;
    const job = freshStatus(pass, seat)?.recovery?.job;
    if (job?.id.startsWith(`${recovery.id}/`) && job.problem !== null)
      return `${nameOf(seat)}: ${job.problem}`;
  }
  return null;
}

function changeOf(old: OldState, { cutOver }: Move, { step }: Recovery): Objection {
  const isFenced = cutOver?.isRaised === true && step !== 'fence';
  return objectionToOld(old, cutOver?.alarm ?? null) ?? (isFenced ? breachOf(old, cutOver.alarm) : null);
}

function explainWait(pass: Pass, move: Move): void {
  const { state: old = null, problem = 'the old cluster has not answered yet' } = latestAnswer(pass) ?? {};
  const alarm = old?.alarms.find(isMoveAlarm);
  const objection = old === null ? problem : objectionToOld(old, null);
  if (move.cutOver !== null || (alarm !== undefined && move.alarms.includes(alarm))) {
    const why = old === null ? `: ${problem}` : '';
    const message = `the old cluster may refuse writes until the alarm of the aborted cut-over is lifted${why}`;
    block(pass, 'old-cluster-fenced', null, `${message}. To do that by hand, ${HOW_TO_LIFT}`);
  } else if (alarm !== undefined) {
    const message = `the old cluster was fenced by the move ${alarm}, of which this scheduler has no record`;
    const advice = `If no new cluster has ever served its data, ${HOW_TO_LIFT}`;
    block(pass, 'old-cluster-fenced', null, `${message}. ${advice}`);
  } else if (objection !== null) block(pass, 'old-cluster-unusable', null, objection);
  else block(pass, 'move-waits', null, `clients are served by the old cluster at ${move.from.join(',')}`);
}

/** Keeps the seats empty and up to date between the tries. */
export function awaitCutOver(pass: Pass): void {
  retireOutdatedSeats(pass);
  // A supervisor keeps a draft of the order's own attempt, and each try has written one for the attempt in the record.
  const { epoch, seats } = pass.record;
  const later = { ...pass, record: { ...pass.record, epoch: { ...epoch, attempt: epoch.attempt + 1 } } };
  for (const seat of seats.filter((one) => freshStatus(pass, one)?.recovery?.hasWorkFiles))
    order(later, seat, { kind: 'discard', args: { what: 'work-files' } }, 'the try is over');
}

/** A scheduler may have been away since the commit, and an operator may have gone back to the old cluster (rule M5). */
function mayStart(pass: Pass, move: Draft<Move>): boolean {
  const { seats, epoch } = pass.record;
  if (seats.some((seat) => freshStatus(pass, seat)?.identity?.token === epoch.token)) {
    move.state = 'moved';
    return true;
  }
  const answer = latestAnswer(pass);
  if (answer === null) return false;
  const objection = answer.state === null ? answer.problem : breachSinceCommit(pass, answer.state);
  if (objection != null)
    block(pass, 'move-needs-approval', null, `the new members are not started: ${objection}`);
  return objection === null;
}

export function breachSinceCommit({ record }: Pick<Facts, 'record'>, old: OldState): Objection {
  const cutOver = record.move?.cutOver;
  return cutOver == null ? null : breachOf(old, cutOver.alarm, cutOver.hashed?.revision);
}
