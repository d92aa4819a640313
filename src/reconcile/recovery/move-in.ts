import { formatDuration } from '../../base/duration.ts';
import { sentences } from '../../base/message.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { type CutOver, isMoveAlarm, type Move } from '../../protocol/record/move.ts';
import { type MoveTry, stageOf } from '../../protocol/record/move-stage.ts';
import { isMemoryKill } from '../members/memory-kills.ts';
import { block, type Draft, type Facts, freshStatus, nameOf, order, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { rulesOf } from '../recovery-kinds.ts';
import { PROBLEM_LENGTH_MAX } from './jobs.ts';
import { cancelRecovery, tookMsOf } from './lifecycle.ts';
import { noteOldRevision } from './move-start.ts';
import { retireOutdatedSeats } from './new-seats.ts';
import { breachOf, currentAnswer, HOW_TO_LIFT, latestAnswer, objectionToOld, requestOf } from './old-etcd.ts';
import type { OldState } from './requests.ts';

/* Begins, aborts and ends a move from a running etcd. See docs/contributing/spec/move-in.md. */

/** `halt` means that nothing else may be done in this pass. */
type Course = 'halt' | 'continue';

export function tendMove(pass: Pass): Course {
  const { record } = pass;
  const { moveFrom } = pass.spec;
  const isBlank = record.epoch.phase === 'preparing' && record.seats.every(({ data }) => data === null);
  if (moveFrom !== undefined && isBlank && record.recovery === null) record.move ??= newMove();
  const { move } = record;
  if (move === undefined) return 'continue';
  // A cluster that has formed without a commit was adopted. The record then knows nothing about its move.
  const isOver = move.state === 'waiting' ? record.epoch.phase === 'formed' : moveFrom === undefined;
  if (isOver && move.state !== 'committed') {
    delete record.move;
    return 'continue';
  }
  // Proxies follow these addresses, so an option that names another cluster must not replace them (rule H1).
  const isSameCluster = move.clusterId === null || latestAnswer(pass)?.state?.clusterId === move.clusterId;
  if (moveFrom !== undefined && isSameCluster) move.from = [...moveFrom];
  const stage = stageOf(move, record.recovery);
  switch (stage.kind) {
    case 'waiting':
      pinOld(pass, move);
      explainWait(pass, move);
      return 'continue';
    case 'rehearsing':
    case 'cutting-over':
      return followTry(pass, move, stage);
    case 'aborting':
      noteLift(pass, move, stage.cutOver);
      return awaitLift(pass, move);
    case 'committed':
      return isUninstalling(record) ? 'continue' : awaitStart(pass, move);
    case 'moved':
      return 'continue';
  }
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
  const from = pass.spec.moveFrom ?? move?.from;
  if (from === undefined) return;
  // Once nothing is read or changed there, the question is which cluster the option names (rule M9).
  const clusterId = move === undefined || move.state === 'moved' ? null : move.clusterId;
  const old = move === undefined ? { id: 'watch', isUrgent: false } : requestOf(pass, move);
  pass.requests = { ...pass.requests, old, oldTarget: { from, clusterId, survey: move?.survey } };
}

function pinOld(pass: Pass, move: Draft<Move>): void {
  const old = currentAnswer(pass, move)?.state;
  if (old != null && objectionToOld(old, null) === null) move.clusterId ??= old.clusterId;
}

function followTry(pass: Pass, move: Draft<Move>, stage: MoveTry): Course {
  const answer = currentAnswer(pass, move);
  const old = answer?.state ?? null;
  if (stage.kind === 'cutting-over' && old?.hashed !== undefined) stage.cutOver.hashed = old.hashed;
  if (old?.survey !== undefined) move.survey = old.survey;
  const reason =
    answer?.problem ?? old?.disagreement ?? whyAbort(pass, move, stage) ?? (old && whyOldAborts(old, stage));
  if (reason === null) return 'continue';
  cancelRecovery(pass, stage.recovery, reason);
  return awaitLift(pass, move);
}

function noteLift(pass: Pass, move: Move, cutOver: Draft<CutOver>): void {
  const answer = currentAnswer(pass, move);
  if (answer?.state == null || answer.lift?.includes(cutOver.alarm) !== true) return;
  if (!answer.state.alarms.includes(cutOver.alarm)) cutOver.isRaised = false;
}

function awaitLift(pass: Pass, move: Draft<Move>): Course {
  const { record, seen, spec } = pass;
  if (move.cutOver?.isRaised === false) move.cutOver = null;
  explainWait(pass, move);
  // An uninstall must not take away the only scheduler that can lift the alarm (rule M6).
  if (record.uninstall?.confirmed !== true || move.cutOver === null) return 'continue';
  if (seen.wallMs - record.uninstall.askedAtMs < spec.unreachableTimeoutMs) return 'halt';
  move.cutOver = null;
  return 'continue';
}

/** Rule M4. */
function whyAbort(pass: Pass, { generation }: Move, stage: MoveTry): Objection {
  const { record } = pass;
  const { recovery } = stage;
  if (isUninstalling(record)) return 'the service is being uninstalled';
  if (generation !== record.generation) return 'a new scheduler has taken over';
  if (stage.kind === 'cutting-over' && tookMsOf(pass, recovery) > stage.cutOver.pauseMsMax)
    return `the pause has reached its limit of ${formatDuration(stage.cutOver.pauseMsMax)}`;
  if (recovery.attempt > rulesOf(recovery).attemptsMax)
    return recovery.rejected[0]?.problem ?? 'a member has lost the data';
  for (const seat of record.seats) {
    if (isMemoryKill(seat.taskEnd)) return `${nameOf(seat)} was killed, because it needs more memory (--mem)`;
    const end = seat.taskEnd ?? seat.lost;
    if (end !== null) return `${nameOf(seat)} has failed: ${end.message}`.slice(0, PROBLEM_LENGTH_MAX);
    const job = freshStatus(pass, seat)?.recovery?.job;
    if (job?.id.startsWith(`${recovery.id}/`) && job.problem !== null)
      return `${nameOf(seat)}: ${job.problem}`;
  }
  return null;
}

function whyOldAborts(old: OldState, stage: MoveTry): Objection {
  if (stage.kind === 'rehearsing') return objectionToOld(old, null);
  const { alarm } = stage.cutOver;
  return objectionToOld(old, alarm) ?? (stage.fence === 'up' ? breachOf(old, alarm) : null);
}

function explainWait(pass: Pass, move: Move): void {
  const { state: old = null, problem = 'the old cluster has not answered yet' } = latestAnswer(pass) ?? {};
  const alarm = old?.alarms.find(isMoveAlarm);
  const objection = old === null ? problem : objectionToOld(old, null);
  if (move.cutOver !== null || (alarm !== undefined && move.alarms.includes(alarm))) {
    const why = old === null ? `: ${problem}` : '';
    const message = `the old cluster may refuse writes until the alarm of the aborted cut-over is disarmed${why}`;
    block(pass, 'old-cluster-fenced', null, `${message}. To do that by hand, ${HOW_TO_LIFT}`);
  } else if (alarm !== undefined) {
    const message = `the old cluster was made read-only by the move ${alarm}, of which this scheduler has no record`;
    const advice = `If no new cluster has ever served its data, ${HOW_TO_LIFT}`;
    block(pass, 'old-cluster-fenced', null, `${message}. ${advice}`);
  } else if (pass.spec.moveFrom === undefined) {
    const message = `--move-from was removed before the cut-over, and the data is still at ${move.from.join(',')}`;
    block(pass, 'move-from-removed', null, message);
  } else if (objection !== null) block(pass, 'old-cluster-unusable', null, objection);
  else block(pass, 'move-waits', null, `clients are served by the old cluster at ${move.from.join(',')}`);
}

/** Keeps the seats empty and up to date between the tries. */
export function awaitCutOver(pass: Pass): void {
  retireOutdatedSeats(pass);
  // A supervisor keeps a draft of the order's own attempt, and each try has written one for the attempt in the record.
  const { epoch, seats } = pass.record;
  for (const seat of seats.filter((one) => freshStatus(pass, one)?.recovery?.hasWorkFiles))
    order(
      pass,
      seat,
      { kind: 'discard', args: { what: 'work-files' } },
      'the try is over',
      epoch.attempt + 1,
    );
}

/** A scheduler may have been away since the commit, and an operator may have gone back to the old cluster (rule M5). */
function awaitStart(pass: Pass, move: Draft<Move>): Course {
  const { seats, epoch } = pass.record;
  if (seats.some((seat) => freshStatus(pass, seat)?.identity?.token === epoch.token)) {
    move.state = 'moved';
    return 'continue';
  }
  const answer = latestAnswer(pass);
  if (answer === null) return 'halt';
  const objection = answer.state === null ? answer.problem : breachSinceCommit(pass, answer.state);
  if (objection === null) return 'continue';
  if (answer.state !== null) noteOldRevision(pass, answer.state.revision);
  block(
    pass,
    'move-needs-approval',
    null,
    sentences`the new members are not started: ${objection ?? 'the old cluster does not answer'}`,
  );
  return 'halt';
}

export function breachSinceCommit({ record }: Pick<Facts, 'record'>, old: OldState): Objection {
  const cutOver = record.move?.cutOver;
  return cutOver == null ? null : breachOf(old, cutOver.alarm, cutOver.hashed?.revision);
}
