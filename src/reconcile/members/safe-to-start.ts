import { slotOfTask } from '../../protocol/identifiers.ts';
import { isScanLong } from '../../protocol/long-scans.ts';
import type { OrderBody } from '../../protocol/orders.ts';
import { consequencesOf } from '../losses.ts';
import { block, type DraftSeat, freshStatus, type Pass, seatsOf, viewOf, wakeWithin } from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { hasUnstartedDraft, mustRaiseRevision } from './drafts.ts';
import { isBeingRemoved, type Membership, memberOf, membershipOf, witnessesOf } from './membership.ts';
import { compareLogs } from './seat-data.ts';
import { staleness } from './staleness.ts';
import { isSuspected, mayCopyDamage } from './suspects.ts';
import { isAwaited } from './timeouts.ts';

/**
 * Whether a member may be restarted with its existing data (invariant S4). If the cluster has a quorum, the member must
 * be in the member list. Without a quorum, a member that may have been removed is started last, so that its peers have
 * time to report the member list.
 *
 * Starting a removed member is safe because it cannot become the leader. If its log contains the removal, it does not
 * campaign. If its log lacks the removal, the voters have longer logs and refuse to vote for it.
 */
export function mayResume(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  if (isOnlyRead(pass, seat) || mayCopyDamage(pass, membership, seat)) return false;
  if (membership !== null) return memberOf(membership, seat) !== undefined;
  const task = taskOfPossibleSuccessor(pass);
  if (task !== null) {
    const risk = `task ${task} is not in the cluster record, and may belong to a cluster that has replaced this one`;
    const remedy =
      'If the record is an old copy, delete it and restart the scheduler. Otherwise, stop that task';
    block(pass, 'record-in-doubt', seat.slot, `not starting etcd, because ${risk}. ${remedy}`);
    return false;
  }
  if (!mayHaveBeenRemoved(pass, seat)) return true;
  const obstacle = obstacleTo(pass, seat);
  if (obstacle === null) return true;
  const message = `not starting etcd, because the cluster may have removed the member on ${seat.hostname}: ${obstacle}`;
  block(pass, 'member-in-doubt', seat.slot, message);
  wakeWithin(pass, 1000);
  return false;
}

/** No member runs at an address that its peers do not know. But a recovery's draft is only a source once it has run. */
function isOnlyRead(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  const mustNotServe = seat.data?.formerHost !== undefined || mustRaiseRevision(pass);
  return mustNotServe && (status === null || !hasUnstartedDraft(pass, status));
}

/**
 * Returns a running task that may belong to a later epoch, or `null`. A record from before a recovery may know none of
 * the new members, and starting the old ones would create a second cluster (invariant S5). If a recorded member is
 * running, the cluster is taken to be current, so that its other members can restart.
 */
function taskOfPossibleSuccessor(pass: Pass): string | null {
  if (pass.record.seats.some((seat) => freshStatus(pass, seat)?.phase === 'running')) return null;
  // A task in a slot without a recorded member is probably a voter that was unreachable when the cluster was adopted.
  const isRival = (task: string): boolean =>
    seatsOf(pass, slotOfTask(task) ?? '').some(({ data }) => data?.started === true);
  return staleness(pass).running.find(({ task }) => isRival(task))?.task ?? null;
}

/** Builds the order that restarts a member with its existing data. */
export function resumptionOf(pass: Pass, seat: DraftSeat): OrderBody & { kind: 'start' } {
  const [{ epoch }, { data }] = [pass.record, seat];
  return {
    kind: 'start',
    args: {
      mode: 'resume',
      token: epoch.token,
      initialCluster: [],
      clusterId: epoch.clusterId,
      memberId: data?.memberId ?? null,
      floor: data?.floor ?? null,
      ...(sparesPeers(pass, seat) && { unchecked: true }),
    },
  };
}

/**
 * etcd's startup check makes the peers scan their databases while they are the whole quorum. If that takes long, it is
 * left out after a planned stop (rule H6), unless the member is suspected.
 */
function sparesPeers(pass: Pass, seat: DraftSeat): boolean {
  const { disruption, seats } = pass.record;
  if (disruption?.seat !== seat.id || !disruption.begun || disruption.forced) return false;
  if (isSuspected(pass, membershipOf(pass), seat)) return false;
  const isPlanned = ['restart', 'update', 'reconfigure'].includes(disruption.kind);
  return isPlanned && seats.some((peer) => isScanLong(freshStatus(pass, peer)?.probe));
}

function mayHaveBeenRemoved(pass: Pass, seat: DraftSeat): boolean {
  return isBeingRemoved(pass, seat) || rivalOf(pass, seat) !== undefined;
}

/**
 * Returns the slot's other seat if it is unclear which of the two seats holds the current member. This can happen after
 * a cluster is adopted, or before a moved member's old seat is released.
 */
function rivalOf(pass: Pass, seat: DraftSeat): DraftSeat | undefined {
  const { intent } = pass.record;
  const other = seatsOf(pass, seat.slot).find(({ id, data }) => id !== seat.id && data?.started === true);
  const parties = intent?.committed === true ? [intent.remove?.seat, intent.add?.seat] : [];
  return parties.includes(seat.id) || parties.includes(other?.id) ? undefined : other;
}

function obstacleTo(pass: Pass, seat: DraftSeat): string | null {
  if (isUnlisted(pass, seat)) return 'a peer no longer lists this member';
  const rival = rivalOf(pass, seat);
  const others = pass.record.seats.filter(
    (other) =>
      other.id !== seat.id &&
      other.data?.started === true &&
      (other.id === rival?.id || !mayHaveBeenRemoved(pass, other)),
  );
  const prospects = others.map((other) => ({ other, hope: prospectOf(pass, other) }));
  const goesFirst = (other: DraftSeat): boolean => other.id !== rival?.id || isAhead(other, seat);
  for (const { other, hope } of prospects) {
    const isAwaited = hope === 'starting' || (hope === 'waiting' && goesFirst(other));
    if (isAwaited)
      return `waiting for ${other.slot} on ${other.hostname} to start and report the member list`;
  }
  const silent = prospects.find(
    ({ other, hope }) =>
      hope === 'silent' && (other.id === rival?.id || prospects.every((one) => one.hope !== 'leaderless')),
  );
  if (silent !== undefined) {
    return `waiting for ${silent.other.slot} on ${silent.other.hostname} to respond with the member list`;
  }
  const second = prospects.some(({ other, hope }) => other.id === rival?.id && hope === 'leaderless');
  return second && isTooMany(pass)
    ? 'other members may also have been removed, and the removed members could form a quorum of their own'
    : null;
}

/** Whether any peer reports a member list that no longer includes this member. */
function isUnlisted(pass: Pass, seat: DraftSeat): boolean {
  const memberId = seat.data?.memberId ?? null;
  if (memberId === null || !isBeingRemoved(pass, seat)) return false;
  return witnessesOf(pass).some(({ probe }) => {
    const ids = probe.localMembers.map((member) => member.id);
    // Ignore a peer that does not list itself, because that peer has not received the member list yet.
    return ids.includes(probe.memberId) && !ids.includes(memberId);
  });
}

/**
 * A member's progress towards joining a quorum.
 * - `waiting`: etcd has not been started yet.
 * - `starting`: etcd is looking for a leader.
 * - `silent`: the supervisor is not responding.
 * - `leaderless`: etcd found no leader within `LEADERLESS_MS`. While etcd loads data, the limit is `START_MS_MAX`.
 * - `none`: the member cannot run.
 */
type Prospect = 'waiting' | 'starting' | 'silent' | 'leaderless' | 'none';

function prospectOf(pass: Pass, seat: DraftSeat): Prospect {
  const status = freshStatus(pass, seat);
  if (status === null) return isAwaited(pass, seat) ? 'silent' : 'none';
  if (seat.paused !== null || isOnlyRead(pass, seat) || consequencesOf(seat)?.mayStartAgain === false)
    return 'none';
  switch (status.phase) {
    case 'running':
    case 'backing-off': {
      if (status.probe !== null && status.probe.leaderId !== null) return 'starting';
      const timeoutMs = status.etcd?.servesPeers === true ? LEADERLESS_MS : START_MS_MAX;
      return (viewOf(pass, seat)?.notServingMs ?? 0) < timeoutMs ? 'starting' : 'leaderless';
    }
    case 'stopped':
      return status.identity?.started === true ? 'waiting' : 'none';
    default:
      return 'none';
  }
}

/** Maximum time to wait for a quorum of running members to elect a leader. */
const LEADERLESS_MS = 10_000;
/** Maximum time to wait for a member that is still loading its data. */
const START_MS_MAX = 60_000;

/** Whether `one` has a higher log position than `other`. Ties are broken by seat ID. */
function isAhead(one: DraftSeat, other: DraftSeat): boolean {
  const [left, right] = [one.data?.floor ?? null, other.data?.floor ?? null];
  if (left === null && right === null) return one.id < other.id;
  if (left === null || right === null) return right === null;
  const order = compareLogs(left, right);
  return order === 0 ? one.id < other.id : order > 0;
}

/**
 * Some members may not know that they were removed. Returns whether they could form their own quorum. One is never
 * enough, because even a single-member cluster grows to two voters before its old member is removed.
 */
function isTooMany(pass: Pass): boolean {
  const slots = new Set(
    pass.record.seats.filter((seat) => mayHaveBeenRemoved(pass, seat)).map(({ slot }) => slot),
  );
  return slots.size >= Math.max(2, quorumOf(pass.record.size));
}
