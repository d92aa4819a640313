import { formatAge } from '../../base/duration.ts';
import { command, sentences } from '../../base/message.ts';
import { taskIdOf } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { isDown, objectionToPausing } from '../cluster/disruption.ts';
import { consequencesOf } from '../losses.ts';
import { hasUnstartedDraft, mustRaiseRevision, showsEarlierEpoch } from '../members/drafts.ts';
import { whatFollowsFailures } from '../members/failing-launches.ts';
import { type Membership, memberOf } from '../members/membership.ts';
import { mayResume, resumptionOf } from '../members/safe-to-start.ts';
import { silenceLeftMs } from '../members/silence.ts';
import { isLaunching, relaunchWaitMs, timeoutMsOf } from '../members/timeouts.ts';
import {
  BUSY_WAKE_MS,
  block,
  type DraftSeat,
  evidenceOf,
  freshStatus,
  order,
  type Pass,
  seatById,
  seatsOf,
  slotsOf,
  viewOf,
  wakeWithin,
} from '../pass.ts';
import { isPaused, isReplacementPaused } from '../paused-plans.ts';
import { deadAgentsOf } from '../recovery/dead-agents.ts';
import { followDisk } from '../recovery/new-addresses.ts';
import { curedRunOf } from '../updates/cures.ts';
import { resourcesForSlot } from '../updates/seat-resources.ts';
import {
  type Launchable,
  launchable,
  pinnedForSlot,
  runOfMovedMember,
  runOfRestartedMember,
} from '../versions/artifacts.ts';
import { relaunchOf } from '../versions/image-fallback.ts';
import { releaseLeavingSeats } from './release.ts';

/** Ensures that every slot has a seat, a task and a running etcd. Also releases seats that are no longer needed. */
export function keepMembersRunning(pass: Pass, membership: Membership | null): void {
  // While adopting a cluster, request no new seats. A slot that looks empty may have a seat that is not known yet.
  const isKnown = pass.record.epoch.phase !== 'adopting';
  for (const slot of isKnown ? slotsOf(pass.record) : []) requestSeat(pass, slot);
  for (const seat of pass.record.seats) {
    if (followDisk(pass, seat)) {
      wantTask(pass, seat, 'the disk is needed for a recovery, and its host has another address', {
        isElsewhere: true,
      });
      continue;
    }
    if (seat.lost !== null && !isStillNeeded(pass, membership, seat)) continue;
    if (membership !== null) explainAbsence(pass, membership, seat);
    if (seat.taskEnd !== null) requestRelaunch(pass, membership, seat);
    else if (pass.record.recovery === null || !isKnown) startEtcd(pass, membership, seat);
  }
  releaseLeavingSeats(pass, membership);
}

/** A restart takes less time than this, and needs no explanation. */
const ABSENCE_MS_MIN = 5_000;

/** Says what will happen to a member whose host may be dead, and when. */
function explainAbsence(pass: Pass, membership: Membership, seat: DraftSeat): void {
  if (seat.lost !== null || seat.data?.started !== true || isLaunching(pass, seat)) return;
  const kind = evidenceOf(pass, seat.task)?.kind;
  const isReported = kind === 'unreachable' || kind === 'over';
  const silentMs = viewOf(pass, seat)?.failingMs ?? 0;
  if (kind !== 'unreachable' && (isReported ? seat.absentMs : silentMs) < ABSENCE_MS_MIN) return;
  const when = describeReplacementTime(pass, membership, seat, isReported);
  const message = isReplacementPaused(pass, seat.slot)
    ? `the member on ${seat.hostname} is unreachable, and is not replaced while the recovery plan is paused`
    : sentences`unless the member on ${seat.hostname} comes back, it will be replaced ${when}. To skip the wait, run ${command('member replace', seat.slot)}`;
  block(pass, 'member-away', seat.slot, message);
}

function describeReplacementTime(
  pass: Pass,
  membership: Membership,
  seat: DraftSeat,
  isReported: boolean,
): string {
  const timeoutMs = timeoutMsOf(pass, seat);
  const leftMs = Math.max(0, timeoutMs - seat.absentMs);
  const shortMs = silenceLeftMs(pass, membership, seat);

  if (shortMs === null || shortMs > leftMs) {
    if (isReported) return `in ${formatAge(leftMs)}, after ${formatAge(timeoutMs)} in all`;
    return `${formatAge(timeoutMs)} after Mesos reports the agent as unreachable`;
  }

  if (isReported) return `in ${formatAge(shortMs)}`;
  if (shortMs === 0) return 'as soon as Mesos reports the agent as unreachable';
  return `in ${formatAge(shortMs)}, if Mesos has reported the agent as unreachable by then`;
}

function requestSeat(pass: Pass, slot: string): void {
  const seats = seatsOf(pass, slot);
  if (seats.some((seat) => seat.lost === null)) return;
  if (seats.length === 0 && isPaused(pass.record, 'deploy') && pass.record.epoch.phase === 'formed') {
    block(pass, 'deploy-paused', slot, 'the member will be added when the deploy plan is resumed');
    return;
  }
  const reason = seats[0]?.lost?.message ?? 'the slot has not been assigned to an agent yet';
  if (seats.length > 0 && isReplacementPaused(pass, slot)) {
    block(pass, 'recovery-paused', slot, `${reason}; not replaced because the recovery plan is paused`);
    return;
  }
  const next = launchable(pass, runOfMovedMember(pass, slot)?.pinned ?? pinnedForSlot(pass, slot));
  if ('objection' in next) {
    block(pass, 'artifact-missing', slot, next.objection);
    return;
  }
  const resources = resourcesForSlot(pass, slot);
  const deadAgents = deadAgentsOf(pass);
  pass.wants.push({
    kind: 'seat',
    slot,
    run: next.run,
    resources,
    deadAgents,
    reason: withSubstitute(reason, next),
  });
  block(pass, 'waits-for-offers', slot, `waiting for a suitable offer: ${reason}`);
}

function withSubstitute(reason: string, { instead }: Launchable): string {
  return instead === null ? reason : `${reason}; ${instead}; using the current tarball instead`;
}

/**
 * Whether a member should keep running although its seat is abandoned. A cluster without a quorum may need the member's
 * vote and data. In a cluster with a quorum, the member may try to recover until its replacement has a seat.
 */
function isStillNeeded(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const isFormed = pass.record.epoch.phase === 'formed';
  // The seat keeps the reason for which it was first abandoned, even if its agent is lost afterwards.
  if (seat.taskEnd !== null && pass.seen.mesos.agentsGone.has(seat.agentId)) return false;
  // A scale-down has made this learner unnecessary. The learner has no vote and may already have been removed.
  if (seat.lost?.cause === 'surplus' && pass.record.intent?.add?.seat === seat.id) return false;
  if (!isFormed || seat.data?.started !== true || consequencesOf(seat)?.mayStartAgain !== true) return false;
  return membership === null || isWithoutSuccessor(pass, membership, seat);
}

function isWithoutSuccessor({ record }: Pass, membership: Membership, seat: DraftSeat): boolean {
  if (consequencesOf(seat)?.takenBackOn === null) return false;
  const isAlone = !record.seats.some(({ lost, slot }) => lost === null && slot === seat.slot);
  return isAlone && record.intent?.remove?.seat !== seat.id && memberOf(membership, seat) !== undefined;
}

/** Requests a new task on the same seat, so that the member keeps its addresses and data (invariant L1). */
function requestRelaunch(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  const end = seat.taskEnd;
  if (end === null) return;
  if (seat.storage === 'sandbox') {
    // The data was lost with the task's sandbox, so do not relaunch. A later pass will replace the member.
    wakeWithin(pass, 1000);
    return;
  }
  const waitMs = relaunchWaitMs(pass, seat, membership !== null);
  if (waitMs > 0) {
    const info = `the task terminated ${seat.quickEnds} times shortly after launch on ${seat.hostname}: ${end.message}`;
    const next = `retrying in ${Math.ceil(waitMs / 1000)} s; ${whatFollowsFailures(pass, seat, membership !== null)}`;
    block(pass, 'launch-backs-off', seat.slot, `${info}; ${next}`);
    wakeWithin(pass, waitMs);
    return;
  }
  const reason = `the task terminated: ${end.state}${end.message === '' ? '' : `, ${end.message}`}`;
  if (!wantTask(pass, seat, reason)) return;
  const offered = pass.seen.mesos.offered.get(seat.id);
  if (offered?.complete === true) return;
  wakeWithin(pass, 1000);
  if (offered !== undefined) {
    const why =
      offered.elsewhere === undefined
        ? 'the offer lacks some reserved resources'
        : `the agent's address is no longer ${seat.host}, but ${offered.elsewhere}`;
    const message = `cannot relaunch on ${seat.hostname}: ${why}`;
    block(pass, 'place-incomplete', seat.slot, message);
  } else if (end.reason === 'REASON_AGENT_DRAINING') {
    const message = `${seat.hostname} is being drained and will not offer the volume until the agent is reactivated`;
    block(pass, 'agent-draining', seat.slot, message);
  } else {
    const message = `waiting for ${seat.hostname} to offer the reserved resources for a relaunch; ${reason}`;
    block(pass, 'waits-for-volume', seat.slot, message);
  }
}

/** Asks for the seat's next task. Returns `false` if there is no program for it. */
function wantTask(
  pass: Pass,
  seat: DraftSeat,
  why: string,
  where: { readonly isElsewhere?: true } = {},
): boolean {
  const { pinned, resources } = runOfRestartedMember(pass, seat) ?? curedRunOf(pass, seat) ?? seat;
  const next = relaunchOf(pass, seat, pinned);
  if ('objection' in next) {
    block(pass, 'artifact-missing', seat.slot, next.objection);
    wakeWithin(pass, 1000);
    return false;
  }
  const reason = withSubstitute(why, next);
  // Add a suffix to keep task IDs unique when a slot has two seats.
  const at = seatsOf(pass, seat.slot).indexOf(seat);
  const { freshId } = pass.seen;
  const task = taskIdOf(seat.slot, at === 0 ? freshId : `${freshId}-${at}`);
  pass.wants.push({ kind: 'relaunch', seat: seat.id, task, run: next.run, resources, ...where, reason });
  return true;
}

/** Orders a waiting supervisor to start etcd if the member still belongs to the cluster (invariant S4). */
function startEtcd(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  const status = freshStatus(pass, seat);
  const { data } = seat;
  if (status === null) {
    wakeWithin(pass, BUSY_WAKE_MS);
    if (evidenceOf(pass, seat.task)?.kind === 'alive' && !isLaunching(pass, seat)) {
      block(
        pass,
        'supervisor-silent',
        seat.slot,
        `the task is running on ${seat.hostname}, but its supervisor is not responding`,
      );
    }
    return;
  }
  if (data?.started === true && (hasUnstartedDraft(pass, status) || hasLostDraft(seat, status))) {
    const stopped = mustRaiseRevision(pass) && status.recovery?.canStayStopped === true;
    const body = {
      kind: 'start-draft',
      args: { token: pass.record.epoch.token, ...(stopped && { stopped }) },
    } as const;
    if (mayResume(pass, membership, seat)) order(pass, seat, body, `epoch ${data.epoch} has begun`);
    return;
  }
  if (status.phase === 'failed') {
    block(pass, 'member-failed', seat.slot, status.problem ?? 'the supervisor has failed');
    return;
  }
  if (seat.paused !== null) {
    keepStopped(pass, membership, seat);
    return;
  }
  // `tendRefused` has stopped it, and etcd's own check may pass by now, after a compaction.
  if (data === null || !data.started || (pass.record.space?.doubt?.refused[seat.id] ?? 0) > 0) return;
  if (status.identity === null) {
    const message = `the volume on ${seat.hostname} is empty, but ${seat.slot} had data there. Is the disk mounted?`;
    block(pass, 'volume-blank', seat.slot, message);
    return;
  }
  if (status.phase === 'stopped' && status.identity.started) {
    if (!isBeingKilled(pass, seat) && mayResume(pass, membership, seat) && !waitsForPeer(pass, seat))
      order(pass, seat, resumptionOf(pass, seat), 'start etcd with its existing data');
  } else if (status.phase === 'prepared') startFounder(pass, seat);
}

/** A supervisor that is being killed reports a stopped etcd just before it exits. Only its successor can start etcd. */
function isBeingKilled(pass: Pass, { task }: DraftSeat): boolean {
  const evidence = evidenceOf(pass, task);
  if (evidence?.kind === 'alive' && evidence.state === 'TASK_KILLING') return true;
  return pass.actions.some((action) => action.kind === 'kill' && action.task === task);
}

/**
 * Staggers restarts after an outage. At startup, etcd compares its data with each peer that is listening. A peer that
 * is running the same check does not answer, so both members wait for a seven-second timeout.
 */
function waitsForPeer(pass: Pass, seat: DraftSeat): boolean {
  if (pass.record.outage === null || (viewOf(pass, seat)?.notServingMs ?? 0) >= STAGGER_MS_MAX) return false;
  const isStarting = (other: DraftSeat): boolean => {
    const status = freshStatus(pass, other);
    return status?.phase === 'running' && status.etcd?.servesPeers !== true;
  };
  return (
    pass.record.seats.some(isStarting) ||
    pass.actions.some((action) => action.kind === 'order' && action.body.kind === 'start')
  );
}

const STAGGER_MS_MAX = 5_000;

/**
 * Whether a founder's draft is missing. If so, the supervisor will reject `start-draft`, then report the data as
 * missing.
 */
function hasLostDraft(seat: DraftSeat, status: MemberStatus): boolean {
  return showsEarlierEpoch(seat, status) && status.dataProblem === null && status.recovery !== undefined;
}

/** Keeps etcd stopped on a paused member. The supervisor continues to run. */
function keepStopped(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  const { by, atMs } = seat.paused ?? { by: 'nobody', atMs: 0 };
  const since = new Date(atMs).toISOString();
  block(
    pass,
    'member-paused',
    seat.slot,
    sentences`paused by ${by} at ${since}; to resume, run ${command('member resume', seat.slot)}`,
  );
  if (isDown(pass, seat)) return;
  // Check the quorum again, because other members may have failed since the pause was requested.
  const objection = objectionToPausing(pass, membership, seat);
  if (objection !== null) {
    block(pass, 'disruption-waits', seat.slot, sentences`cannot stop etcd yet: ${objection}`);
    return;
  }
  const body = { kind: 'stop', args: { graceMs: pass.spec.killGraceMs } } as const;
  order(pass, seat, body, `paused by ${by}`);
}

/** Starts a member of a new cluster once all initial members have prepared their data directories. */
function startFounder(pass: Pass, seat: DraftSeat): void {
  const { epoch } = pass.record;
  if (epoch.phase === 'preparing' || !epoch.members.some((member) => member.seat === seat.id)) return;
  if (seat.data?.attempt !== epoch.attempt || !mayFounderStart(pass, seat)) return;
  order(
    pass,
    seat,
    {
      kind: 'start',
      args: {
        mode: 'bootstrap',
        token: epoch.token,
        initialCluster: epoch.members.map((member) => ({ name: member.slot, peerUrl: member.peerUrl })),
        clusterId: null,
        memberId: null,
        floor: null,
      },
    },
    `bootstrap a new cluster with ${epoch.members.length} members`,
  );
}

/**
 * Staggers the start of a new cluster's members to speed up bootstrap. On startup, etcd asks its peers in URL order
 * whether the cluster already exists. Each peer that is listening but not yet serving causes a one-second delay. To
 * avoid this delay, the member with the first URL starts alone. The other members start once it serves peer traffic.
 */
function mayFounderStart(pass: Pass, seat: DraftSeat): boolean {
  const { epoch } = pass.record;
  const [first] = epoch.members.toSorted((left, right) => (left.peerUrl < right.peerUrl ? -1 : 1));
  const firstSeat = first === undefined || first.seat === seat.id ? undefined : seatById(pass, first.seat);
  if (firstSeat === undefined || firstSeat.lost !== null || firstSeat.taskEnd !== null) return true;
  const status = freshStatus(pass, firstSeat);
  if (status === null || epoch.phase === 'formed' || epoch.waitedMs >= FIRST_FOUNDER_MS_MAX) return true;
  return status.phase === 'running' ? status.etcd?.servesPeers === true : status.phase !== 'prepared';
}

/** The maximum time that the other members of a new cluster wait for the first member to start. */
const FIRST_FOUNDER_MS_MAX = 3_000;
