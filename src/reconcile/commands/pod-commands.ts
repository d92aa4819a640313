import { command as cliCommand, type Message, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import {
  conflictingOperation,
  describeDisruption,
  openDisruption,
  riskToQuorum,
} from '../cluster/disruption.ts';
import { objectionToMove } from '../cluster/maintenance.ts';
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
import { abandonSeat } from '../losses.ts';
import { isEmptyLearner } from '../members/empty-learner.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import { candidatesOf } from '../members/handover.ts';
import { isLagging, joiningLearnerOf } from '../members/lagging-learner.ts';
import { type Membership, memberOf, seatOfMember } from '../members/membership.ts';
import { HOW_TO_DECIDE, isSuspected, objectionToChanging } from '../members/suspects.ts';
import { type DraftSeat, isSurplus, type Pass, seatsOf, viewOf } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { objectionToStoppingVoter } from '../quorum.ts';
import { openDoubt } from '../space/corruption.ts';
import { NO_SPACE_WORK } from '../space/space.ts';

export const POD_VERBS = ['restart', 'replace', 'pause', 'resume'] as const;
export type PodVerb = (typeof POD_VERBS)[number];

export interface PodCommand {
  readonly kind: 'pod';
  readonly verb: PodVerb;
  readonly slot: string;
  readonly by: string;
  /**
   * Whether to restart or pause the member even if the cluster would lose quorum. This skips only the quorum check
   * (invariant S9).
   */
  readonly force: boolean;
}

export interface MoveLeaderCommand {
  readonly kind: 'move-leader';
  /** The slot of the new leader, or `null` to pick the most up-to-date voter. */
  readonly to: string | null;
  readonly by: string;
}

/** Validates a member command against the observed state and returns the updated record. Has no side effects. */
export function applyPodCommand(
  record: ClusterRecord,
  command: PodCommand | MoveLeaderCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) =>
    command.kind === 'move-leader'
      ? commandLeader(pass, membership, command)
      : commandPod(pass, membership, command),
  );
}

export function commandPod(pass: Pass, membership: Membership | null, command: PodCommand): CommandAnswer {
  const seat = seatOf(pass, command.slot);
  if (seat === undefined) return refused(`${command.slot} has not been assigned to an agent yet`, WAIT_HINT);
  switch (command.verb) {
    case 'restart':
      return restart(pass, membership, seat, command);
    case 'replace':
      return replace(pass, membership, seat, command);
    case 'pause':
      return pause(pass, membership, seat, command);
    case 'resume':
      return resume(pass, seat);
  }
}

/** Returns the slot's seat. If there are several, prefers a seat that is not abandoned and contains data. */
function seatOf(pass: Pass, slot: string): DraftSeat | undefined {
  const seats = seatsOf(pass, slot);
  return (
    seats.find((seat) => seat.lost === null && seat.data?.started === true) ??
    seats.find((seat) => seat.lost === null) ??
    seats[0]
  );
}

function restart(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  command: PodCommand,
): CommandAnswer {
  const { slot, paused, taskEnd } = seat;
  const { disruption } = pass.record;
  if (disruption?.kind === 'restart' && disruption.seat === seat.id) {
    return already(`${slot} is being restarted, as requested by ${disruption.by}`, disruption.id);
  }
  if (paused !== null)
    return refused(`${slot} is paused by ${paused.by}`, sentences`Use ${cliCommand('member resume', slot)}.`);
  if (seat.storage === 'sandbox') {
    const why = 'its data is stored in the task sandbox and would be lost';
    return refused(`cannot restart ${slot}: ${why}`, `Use member replace ${slot}.`);
  }
  if (taskEnd !== null && seat.lost === null) {
    return already(`the task of ${slot} has terminated (${taskEnd.state}) and will be relaunched`);
  }
  return (
    objectionTo(pass, membership, seat, command) ??
    startDisruption(pass, membership, { seat, command, message: `restarting ${slot} in place` })
  );
}

function pause(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  command: PodCommand,
): CommandAnswer {
  const { slot, paused } = seat;
  if (paused !== null) return already(`${slot} is paused by ${paused.by}`);
  const { disruption } = pass.record;
  if (disruption?.kind === 'pause' && disruption.seat === seat.id) {
    return already(`${slot} is being paused, as requested by ${disruption.by}`, disruption.id);
  }
  const message = sentences`pausing ${slot}: etcd stays stopped until you run ${cliCommand('member resume', slot)}`;
  return (
    objectionTo(pass, membership, seat, command) ??
    startDisruption(pass, membership, { seat, command, message })
  );
}

function resume(pass: Pass, seat: DraftSeat): CommandAnswer {
  const { disruption } = pass.record;
  const isBeingPaused = disruption?.kind === 'pause' && disruption.seat === seat.id;
  if (seat.paused === null && !isBeingPaused) return already(`${seat.slot} is not paused`);
  seat.paused = null;
  if (isBeingPaused) pass.record.disruption = null;
  return done(`resuming ${seat.slot}: etcd will be started again`);
}

/** Rejects an unsafe restart or pause (invariant S9). The hint explains the risk of `--force`. */
function objectionTo(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  { verb, slot, force }: PodCommand,
): CommandAnswer | null {
  const obstacle = conflictingOperation(pass, seat);
  if (obstacle !== null) return refused(sentences`cannot ${verb} ${slot}: ${obstacle}`, WAIT_HINT);
  const risk = riskToQuorum(pass, membership, seat);
  if (risk === null || force) return null;
  const cost = costOf(membership, seat, verb);
  return refused(sentences`cannot ${verb} ${slot}: ${risk}`, `Use --force to proceed anyway. ${cost}.`);
}

function costOf(membership: Membership | null, seat: DraftSeat, verb: PodVerb): string {
  const until = verb === 'pause' ? 'until the member is resumed' : 'until the member has restarted';
  const relaunchNote = 'A terminated task cannot restart until Mesos offers the member’s volume';
  if (membership === null) {
    return `The cluster may be unavailable ${until}. ${relaunchNote} and a majority of the supervisors respond`;
  }
  const member = memberOf(membership, seat);
  const stops = member !== undefined && objectionToStoppingVoter(membership.set, member.id) !== null;
  if (!stops) return `One more failure could break the quorum ${until}`;
  return `The cluster will not accept writes ${until}, but no acknowledged writes will be lost. ${relaunchNote}`;
}

function startDisruption(
  pass: Pass,
  membership: Membership | null,
  request: { readonly seat: DraftSeat; readonly command: PodCommand; readonly message: Message },
): CommandAnswer {
  const { seat, command, message } = request;
  const isForced = riskToQuorum(pass, membership, seat) !== null;
  openDisruption(pass, seat, {
    kind: command.verb === 'pause' ? 'pause' : 'restart',
    by: command.by,
    reason: `member ${command.verb}`,
    forced: isForced,
  });
  const forced = isForced ? ', forced' : '';
  return done(sentences`${message}${forced}`, pass.record.disruption?.id);
}

/**
 * A healthy member remains a voter until its replacement is ready. An unhealthy member is replaced immediately, without
 * the usual timeouts. The old data is destroyed after the replacement becomes a voter (invariant S8).
 */
function replace(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  { slot, by }: PodCommand,
): CommandAnswer {
  const { record } = pass;
  const { epoch, intent } = record;
  const learner = membership === null ? undefined : replaceableLearnerOf(pass, membership, slot);
  if (learner !== undefined && !isPaused(record, 'recovery')) {
    const hasServed = learner.data?.floor != null || viewOf(pass, learner)?.status?.probe != null;
    const message = `${by} requested a replacement of the learner on ${learner.hostname}`;
    abandonSeat(learner, { cause: hasServed ? 'moved' : 'never-launched', message });
    return done(`replacing the learner of ${slot} on ${learner.hostname}, which is not a voter yet`);
  }
  const loss = seatsOf(pass, slot).find((one) => one.lost !== null)?.lost ?? null;
  if (loss !== null) return already(`${slot} is being replaced: ${loss.message}`);
  if (epoch.phase !== 'formed') {
    return refused(`cannot replace ${slot}: the cluster has not formed yet`, WAIT_HINT);
  }
  if (isSurplus(pass, slot)) {
    return refused(
      `cannot replace ${slot}: it is being removed because the cluster is scaling down to ${record.size} members`,
      WAIT_HINT,
    );
  }
  if (isPaused(record, 'recovery')) {
    return refused(`cannot replace ${slot}: the recovery plan is paused`, 'Resume the recovery plan first.');
  }
  const authObjection = authenticationObstacle(pass);
  if (authObjection !== null) return refused(sentences`cannot replace ${slot}: ${authObjection}`, WAIT_HINT);
  if (membership === null) {
    return refused(
      `cannot replace ${slot}: the quorum cannot be confirmed, and this member may hold data that the others lack`,
      'Bring the other members back first. Membership cannot be changed without a quorum.',
    );
  }
  const member = memberOf(membership, seat);
  const serves = member !== undefined && membership.set.healthy.has(member.id);
  const doubt = serves ? objectionToChanging(pass, membership, member.id) : null;
  if (doubt !== null)
    return refused(sentences`cannot replace ${slot}: ${doubt}`, sentences`${HOW_TO_DECIDE}.`);
  const isParty = intent?.add?.seat === seat.id || intent?.remove?.seat === seat.id;
  const objection = serves
    ? objectionToMove(pass, membership)
    : isParty
      ? `a membership change is in progress: ${intent.reason}`
      : null;
  if (objection !== null) return refused(sentences`cannot replace ${slot}: ${objection}`, WAIT_HINT);
  abandonSeat(seat, { cause: 'moved', message: `${by} requested a replacement` });
  if (serves) return done(`replacing ${slot}: it remains a voter until its replacement is ready`);
  const safe = 'the other members form a quorum and have every acknowledged write';
  return done(`replacing ${slot} immediately and discarding its data; ${safe}`);
}

/** A `member replace` that is only repeated must not throw away what its own learner has received. */
function replaceableLearnerOf(pass: Pass, membership: Membership, slot: string): DraftSeat | undefined {
  const learner = joiningLearnerOf(pass, membership);
  if (learner?.slot !== slot) return undefined;

  const isRequested = seatsOf(pass, slot).some(({ lost }) => lost?.cause === 'moved');
  const isInTrouble = isEmptyLearner(pass, membership, learner) || isLagging(pass, membership, learner);
  return !isRequested || isInTrouble ? learner : undefined;
}

/** To name a suspected member is to decide that its data is right. That counts even if it cannot lead yet. */
function commandLeader(pass: Pass, membership: Membership | null, command: MoveLeaderCommand): CommandAnswer {
  const seat = command.to === null ? undefined : seatOf(pass, command.to);
  const { record } = pass;
  const answer = moveLeader(pass, membership, command);
  if (seat?.lost !== null || seat.data?.started !== true) return answer;
  if (!isSuspected(pass, membership, seat) && record.space?.doubt?.trusted === undefined) return answer;
  record.space ??= { ...NO_SPACE_WORK };
  openDoubt(pass, record.space).trusted = seat.id;
  return done(`${answer.message}; new members will be filled from ${seat.slot}`, answer.disruption);
}

function moveLeader(pass: Pass, membership: Membership | null, { to, by }: MoveLeaderCommand): CommandAnswer {
  const { epoch, intent, disruption } = pass.record;
  const reject = (why: Message): CommandAnswer =>
    refused(sentences`cannot transfer leadership: ${why}`, WAIT_HINT);
  if (epoch.phase !== 'formed') return reject('the cluster has not formed yet');
  if (membership === null || membership.leaderId === null) {
    return reject(authenticationObstacle(pass) ?? 'the cluster has no leader');
  }
  const { leaderId } = membership;
  if (disruption !== null) return reject(`${describeDisruption(disruption)} is in progress`);
  if (intent !== null)
    return reject(`a membership change for ${intent.slot} is in progress: ${intent.reason}`);
  const leader = seatOfMember(pass, membership, leaderId);
  if (leader === undefined) return reject('the leader is not managed by this framework');
  if (membership.set.voters.size === 1) {
    return refused(
      'cannot transfer leadership: there is no other member',
      sentences`Add members with ${cliCommand('scale 3')}.`,
    );
  }
  if (to === leader.slot) return already(`${to} is already the leader`);
  const candidates = candidatesOf(pass, membership).filter((id) => id !== leaderId);
  const wanted = to === null ? candidates[0] : candidates.find((id) => isAt(pass, membership, id, to));
  const target = wanted === undefined ? undefined : seatOfMember(pass, membership, wanted);
  if (wanted === undefined || target === undefined) {
    return reject(to === null ? 'no other voter is healthy' : `${to} is not a healthy voter`);
  }
  openDisruption(pass, leader, {
    kind: 'move-leader',
    by,
    reason: 'leader move',
    forced: false,
    heir: wanted,
  });
  const message = `transferring leadership from ${leader.slot} to ${target.slot}`;
  return done(message, pass.record.disruption?.id);
}

function isAt(pass: Pass, membership: Membership, memberId: string, slot: string): boolean {
  return seatsOf(pass, slot).some((seat) => memberOf(membership, seat)?.id === memberId);
}
