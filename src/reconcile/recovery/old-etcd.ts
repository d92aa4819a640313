import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { isMoveAlarm, type Move } from '../../protocol/record/move.ts';
import { type MoveTry, stageOf } from '../../protocol/record/move-stage.ts';
import { FRESH_MS } from '../observation.ts';
import { type Pass, viewOf } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { jobIdOf } from './lifecycle.ts';
import type { OldAnswer, OldEtcdRequest, OldState } from './requests.ts';

/* What a move asks the old cluster, and what the answers mean. */

const OLDEST_MINOR = 4;

export const HOW_TO_LIFT = 'run etcdctl alarm disarm against the old cluster';

/** The request follows from the record, so it is stored before it is made, and each step gets an answer of its own (E8). */
export function requestOf(pass: Pass, move: Move): OldEtcdRequest {
  const stage = stageOf(move, pass.record.recovery);
  switch (stage.kind) {
    case 'waiting':
    case 'aborting': {
      const lift = isRecordTrusted(pass) ? alarmsToLift(pass, move) : [];
      return { id: `lift ${lift}`, lift, isUrgent: stage.kind === 'aborting' };
    }
    case 'rehearsing':
    case 'cutting-over':
      return requestOfTry(stage);
    case 'committed':
    case 'moved':
      return { id: 'lift ', lift: [], isUrgent: stage.kind === 'committed' };
  }
}

function requestOfTry(stage: MoveTry): OldEtcdRequest {
  const { recovery } = stage;
  const id = jobIdOf(recovery, recovery.step);
  const isUrgent = stage.kind === 'cutting-over';
  if (stage.kind === 'cutting-over') {
    const { fence, cutOver } = stage;
    if (recovery.step === 'hold') return { id, isUrgent, reads: 'users' };
    if (fence === 'rising') return { id, isUrgent, raise: cutOver.alarm };
    if (fence === 'up' && cutOver.hashed === undefined)
      return { id: `${recovery.id}/hash`, isUrgent, reads: 'survey' };
  }
  if (recovery.step !== 'compare') return { id, isUrgent };
  return { id, isUrgent, reads: stage.kind === 'rehearsing' ? 'survey' : 'users' };
}

/** The last try's alarm is lifted even if nobody has seen it, because it may be on its way through the log. */
function alarmsToLift(pass: Pass, { cutOver, alarms }: Move): readonly string[] {
  const shown = pass.seen.recovery.old?.state?.alarms ?? [];
  return alarms.filter((alarm) => shown.includes(alarm) || (cutOver?.isRaised && alarm === cutOver.alarm));
}

/** An old copy of the record may have missed the commit. A member that has started since gives that away. */
function isRecordTrusted(pass: Pass): boolean {
  const views = pass.record.seats.filter(({ taskEnd }) => taskEnd === null).map((seat) => viewOf(pass, seat));
  const areAsked = views.every((view) => view !== undefined && (view.status !== null || view.failingMs > 0));
  return pass.record.epoch.phase === 'preparing' && areAsked;
}

/** The latest answer, unless it is stale. */
export function latestAnswer({ seen }: Pick<Pass, 'seen'>): OldAnswer | null {
  const { old } = seen.recovery;
  const ageMsMax = old?.isUrgent === true ? FRESH_MS : 4 * FRESH_MS;
  return old !== undefined && seen.monotonicMs - old.atMs <= ageMsMax ? old : null;
}

/** The answer to what the record asks now. */
export function currentAnswer(pass: Pass, move: Move): OldAnswer | null {
  const answer = latestAnswer(pass);
  return answer?.id === requestOf(pass, move).id ? answer : null;
}

/** @param own the alarm that is expected */
export function objectionToOld(
  { version, alarms }: Pick<OldState, 'version' | 'alarms'>,
  own: string | null,
): Objection {
  if ((readEtcdVersion(version)?.minor ?? 0) < OLDEST_MINOR)
    return `the old cluster runs etcd ${version}, but a move needs 3.${OLDEST_MINOR} or later`;
  const other = alarms.find((alarm) => alarm !== own);
  if (other === undefined) return null;
  return `the old cluster has an alarm for ${isMoveAlarm(other) ? 'the move' : 'its member'} ${other}`;
}

/** Says how the old cluster differs from the one that was fenced at `revision`. */
export function breachOf(state: OldState, alarm: string, revision: string = state.revision): Objection {
  if (state.revision !== revision)
    return `the old cluster has taken writes after revision ${revision}, and is at ${state.revision}`;
  return state.alarms.includes(alarm) ? null : 'somebody has disarmed the alarm of the old cluster';
}
