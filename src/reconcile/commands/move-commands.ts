import { SECOND_MS } from '../../base/duration.ts';
import { command as cliCommand, option, sentences } from '../../base/message.ts';
import type { CutOverRequest } from '../../protocol/api/move.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { ALARMS_MAX, type Move, newAlarmId } from '../../protocol/record/move.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
  WAIT_HINT,
} from '../command-answers.ts';
import type { Draft, Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { cancelRecovery, openRecovery } from '../recovery/lifecycle.ts';
import { objectionToHazards } from '../recovery/move-hazards.ts';
import { breachSinceCommit } from '../recovery/move-in.ts';
import { giveUpLaterWrites } from '../recovery/move-start.ts';
import { obstacleOf } from '../recovery/move-steps.ts';
import { candidatesOf } from '../recovery/new-seats.ts';
import { latestAnswer, objectionToOld } from '../recovery/old-etcd.ts';
import { expectedPauseMs, objectionToRehearsal } from '../recovery/rehearsal.ts';
import { isDelivered } from '../tls/certificates.ts';

export type MoveCommand = { readonly kind: 'move-in'; readonly by: string } & (
  | { readonly verb: 'rehearse' | 'abort' | 'continue' }
  | ({ readonly verb: 'cut-over' } & CutOverRequest)
);

export function applyMoveCommand(
  record: ClusterRecord,
  command: MoveCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass) => {
    const { move, recovery } = pass.record;
    if (move === undefined)
      return refused(
        'there is no move',
        sentences`A move needs a new cluster whose scheduler has ${option('--move-from')}.`,
      );
    const stage = stageOf(move, recovery);
    const { verb, by } = command;
    if (stage.kind === 'committed' || stage.kind === 'moved') {
      if (verb !== 'continue')
        return refused(
          'the cut-over has been committed',
          sentences`If the new cluster does not serve, see ${cliCommand('status')}. Once it has served, the only way back is a snapshot of it.`,
        );
      return stage.kind === 'moved'
        ? already('the new members have been started')
        : startAnyway(pass, move, by);
    }
    if (verb === 'continue')
      return refused('no cut-over has been committed', sentences`Run ${cliCommand('move-in cut-over')}.`);
    if (verb !== 'abort') return begin(pass, move, command);
    if (stage.kind === 'waiting' || stage.kind === 'aborting')
      return already('neither a cut-over nor a rehearsal is in progress');
    cancelRecovery(pass, stage.recovery, `${by} has aborted it`);
    return done('aborted; the old cluster keeps its clients');
  });
}

function startAnyway(pass: Pass, move: Draft<Move>, by: string): CommandAnswer {
  const old = latestAnswer(pass)?.state;
  if (old != null && breachSinceCommit(pass, old) === null)
    return already('the old cluster is read-only and unchanged, so the new members start by themselves');
  move.state = 'moved';
  giveUpLaterWrites(pass, by);
  return done('the new members start with the data of the cut-over, at a raised revision');
}

function begin(pass: Pass, move: Draft<Move>, command: MoveCommand): CommandAnswer {
  const { record, seen } = pass;
  if (record.recovery !== null || stageOf(move, record.recovery).kind !== 'waiting')
    return refused('another try is in progress', WAIT_HINT);
  const isRehearsal = command.verb !== 'cut-over';
  const objection = objectionToTry(pass, move) ?? (isRehearsal ? null : objectionToProxies(pass, command));
  if (objection !== null)
    return refused(objection, sentences`Nothing was changed. See ${cliCommand('status')}.`);
  const refusal = isRehearsal ? null : refusalByRehearsal(pass, move, command);
  if (refusal !== null) return refusal;
  const { id } = openRecovery(pass, [], { kind: isRehearsal ? 'move-rehearsal' : 'move-in', by: command.by });
  move.generation = record.generation;
  if (isRehearsal) {
    // If this one fails, an earlier one proves nothing any more.
    move.rehearsal = null;
    return { ...done('the rehearsal has begun; it only reads the old cluster'), recovery: id };
  }
  const { proxies, maxPauseMs: pauseMsMax, allowDirectWrites: allowsDirectWrites } = command;
  const alarm = newAlarmId(seen.freshId);
  move.alarms = [...move.alarms, alarm].slice(-ALARMS_MAX);
  move.cutOver = {
    alarm,
    pauseMsMax,
    proxies,
    allowsDirectWrites,
    isRaised: false,
    accepted: command.accept ?? [],
  };
  return { ...done('the cut-over has begun'), recovery: id };
}

/** Rule M8. */
function refusalByRehearsal(
  pass: Pass,
  move: Move,
  { accept = [], maxPauseMs }: CutOverRequest,
): CommandAnswer | null {
  const { rehearsal } = move;
  const again = sentences`Run ${cliCommand('move-in rehearse')}.`;
  if (rehearsal === null) return refused('no rehearsal has passed', again);
  const outdated = objectionToRehearsal(pass, rehearsal);
  if (outdated !== null) return refused(outdated, again);
  const hazards = objectionToHazards(rehearsal.found?.hazards ?? [], accept);
  if (hazards !== null) return refused(hazards, 'Nothing was changed. After a change, rehearse again.');
  const pauseMs = expectedPauseMs(rehearsal, pass.seen.recovery.proxies);
  if (pauseMs <= maxPauseMs) return null;
  return refused(
    `the expected pause of ${(pauseMs / SECOND_MS).toFixed(1)}s is longer than --max-pause`,
    'Nothing was changed. Raise --max-pause, or rehearse again while the hosts are quiet.',
  );
}

function objectionToTry(pass: Pass, { clusterId }: Move): Objection {
  const { state = null, problem = null } = latestAnswer(pass) ?? {};
  const objection = state === null ? problem : objectionToOld(state, null);
  if (objection !== null || state === null || clusterId === null)
    return objection ?? 'the old cluster has not answered yet';
  const { size, seats, epoch } = pass.record;
  const ready = candidatesOf(pass).filter((seat) => isDelivered(pass, seat)).length;
  const isReady = epoch.phase === 'preparing' && ready === size && seats.length === size;
  return isReady ? null : `${ready} of ${size} new members are ready`;
}

/** The operator has judged by the list whether all clients are behind a proxy (rule H3). */
function objectionToProxies({ seen }: Pass, { proxies: listed }: CutOverRequest): Objection {
  const { proxies } = seen.recovery;
  if (proxies.length !== listed.length || proxies.some(({ id }) => !listed.includes(id)))
    return 'the proxies have changed since they were listed';
  return proxies.flatMap((proxy) => obstacleOf(proxy) ?? [])[0] ?? null;
}
