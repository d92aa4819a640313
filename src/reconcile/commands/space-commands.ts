import { command, type Message, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { riskToQuorum } from '../cluster/disruption.ts';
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
import { isInService } from '../in-service.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import { alarmsOf, leaderLast, type Membership, memberOf } from '../members/membership.ts';
import type { DraftSeat, Pass } from '../pass.ts';
import { WAYS_OUT } from '../seats/last-writes.ts';
import { BY_SCHEDULER, newRound } from '../space/rounds.ts';
import { NO_SPACE_WORK, retryRelief } from '../space/space.ts';

/** Defragments the members' databases one at a time, leader last. */
export interface DefragmentCommand {
  readonly kind: 'defragment';
  /** The slot to defragment, or `null` for all members. */
  readonly slot: string | null;
  /** The user who issued the command. */
  readonly by: string;
  /** Defragment even if doing so briefly costs the cluster its quorum (invariant S9). All other checks still apply. */
  readonly force: boolean;
}

export interface DisarmCommand {
  readonly kind: 'disarm';
  readonly alarm: 'NOSPACE' | 'CORRUPT';
  readonly by: string;
}

/** Validates a defragment or disarm command and returns the updated record. Has no side effects. */
export function applySpaceCommand(
  record: ClusterRecord,
  command: DefragmentCommand | DisarmCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) => {
    if (command.kind === 'disarm') return disarm(pass, membership, command);
    const answer = defragment(pass, membership, command);
    const isForAll = command.slot === null || record.size === 1;
    if (answer.outcome === 'done' && membership !== null)
      retryRelief(pass, membership, command.force && isForAll ? command.by : null);
    return answer;
  });
}

function defragment(
  pass: Pass,
  membership: Membership | null,
  { slot, by, force }: DefragmentCommand,
): CommandAnswer {
  const reject = (why: Message, hint = WAIT_HINT): CommandAnswer =>
    refused(sentences`cannot defragment: ${why}`, hint);
  const { epoch, space } = pass.record;
  if (epoch.phase !== 'formed') return reject('the cluster has not formed yet');
  const refusal = authenticationObstacle(pass);
  if (refusal !== null) return reject(refusal);
  // Under NOSPACE, the writes must not wait for a member that is down.
  const isSkipped = (seat: DraftSeat): boolean =>
    slot === null &&
    space?.relief != null &&
    membership?.witnesses.every((one) => one.seat !== seat) === true;
  const seats = pass.record.seats.filter(
    (seat) => isSelected(pass, membership, seat, slot) && !isSkipped(seat),
  );
  if (seats.length === 0)
    return reject(slot === null ? 'the cluster has no members' : `${slot} has no member`);
  const round = space?.round ?? null;
  if (round !== null) {
    const rest = round.slots.join(', ');
    const isCovered = seats.every((seat) => round.slots.includes(seat.slot));
    // `--force` allows nothing for a member that the command does not name (rule H3).
    const forcesAll = force && round.slots.every((one) => slot === null || one === slot);
    if (isCovered && forcesAll && !round.forced) {
      pass.record.space = { ...(space ?? NO_SPACE_WORK), round: { ...round, by, forced: true } };
      return done(`defragmenting ${rest} even if the cluster temporarily loses quorum`);
    }
    if (isCovered && (round.forced || !force))
      return already(`${round.by} has already requested defragmentation of ${rest}`);
    // An operator's request replaces what the scheduler has planned by itself.
    if (round.by !== BY_SCHEDULER && !forcesAll) {
      const hint = force
        ? sentences`To force it for all members, run ${command('defragment --force')}.`
        : WAIT_HINT;
      return reject(
        `an earlier defragmentation of ${rest} is still pending (requested by ${round.by})`,
        hint,
      );
    }
  }
  for (const seat of seats) {
    const risk = force ? null : riskToQuorum(pass, membership, seat);
    if (risk !== null) return reject(sentences`${seat.slot}: ${risk}`, FORCE_HINT);
  }
  const slots = leaderLast(membership, seats).map((seat) => seat.slot);
  pass.record.space = {
    ...(space ?? NO_SPACE_WORK),
    round: newRound(pass, { by, reason: 'defragment', forced: force, slots }),
  };
  return done(`defragmenting ${slots.join(', ')} (one at a time, leader last)`);
}

function isSelected(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  slot: string | null,
): boolean {
  if (!isInService(pass, seat) || seat.data?.started !== true || (slot !== null && seat.slot !== slot))
    return false;
  return membership === null || memberOf(membership, seat)?.isLearner === false;
}

function disarm(pass: Pass, membership: Membership | null, { alarm, by }: DisarmCommand): CommandAnswer {
  const reject = (why: Message): CommandAnswer =>
    refused(sentences`cannot disarm the ${alarm} alarm: ${why}`, WAIT_HINT);
  const { space } = pass.record;
  const refusal = authenticationObstacle(pass);
  if (refusal !== null) return reject(refusal);
  if (membership === null) return reject('no member can complete a linearizable read');
  if (alarmsOf(membership, alarm).length === 0) {
    if (alarm === 'CORRUPT' && pass.record.fencedBy !== undefined)
      return refused(
        'this alarm is the fence of a move. Without it, two clusters may take writes',
        'If the new cluster has never served, and never will, run etcdctl alarm disarm.',
      );
    if (alarm === 'CORRUPT' && pass.record.uninstall?.lastWrites?.state === 'fenced')
      return refused('this alarm ends the writes for an uninstall', WAYS_OUT);
    return already(`no ${alarm} alarm is active`);
  }
  if (space?.disarm?.alarm === alarm) {
    return already(`the ${alarm} alarm is being disarmed, as requested by ${space.disarm.by}`);
  }
  pass.record.space = { ...(space ?? NO_SPACE_WORK), disarm: { alarm, by, waitedMs: 0 } };
  return done(`${alarm} is disarmed`);
}

const FORCE_HINT =
  'Use --force to proceed anyway. The cluster will not accept writes while a member needed for quorum is ' +
  'defragmenting, but no acknowledged writes will be lost.';
