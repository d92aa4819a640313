import { readPin } from '../../protocol/artifact-pin.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import { includesAddress, peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember, MemberStatus, Probe } from '../../protocol/member-status.ts';
import { isUninstallAlarm } from '../../protocol/record/last-writes.ts';
import { isMoveAlarm } from '../../protocol/record/move.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { FAILING_MS } from '../../protocol/serving.ts';
import type { ClusterHealth, MemberList, MemberState } from '../decision.ts';
import { isCorrupt } from '../losses.ts';
import { FRESH_MS } from '../observation.ts';
import { type DraftSeat, freshStatus, type Pass, viewOf } from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { hasExpired, hasSetup } from '../tls/setups.ts';
import { type Verdict, verdictOf } from './comparison.ts';
import { seatsHidingStatus } from './etcd-authentication.ts';
import { isFailing } from './failing-launches.ts';
import { runsWithoutFiles } from './lost-files.ts';

/** The seat and latest status of a member that has recently responded to its supervisor. */
export interface Witness {
  readonly seat: DraftSeat;
  readonly status: MemberStatus;
  readonly probe: Probe;
  readonly ageMs: number;
}

/** The member list confirmed by a quorum, together with each member's status. */
export interface Membership extends MemberList {
  readonly clusterId: string;
  /** The member that receives membership changes: the leader if available, otherwise the most recent responder. */
  readonly contact: Witness;
  readonly witnesses: readonly Witness[];
}

/** Gets the member list from a member that recently completed a linearizable read. Returns `null` if none did. */
export function readMembership(pass: Pass, clusterId: string): Membership | null {
  const witnesses = witnessesOf(pass).filter((witness) => witness.probe.clusterId === clusterId);
  // Use the member list from the latest linearizable read, because older reads may miss a membership change.
  const best = mostRecent(witnesses.filter((witness) => witness.probe.confirmedMembers !== null));
  if (best === null) return null;
  const members = best.probe.confirmedMembers ?? [];
  const leaderId = best.probe.leaderId;
  const leader = witnesses.find(
    (witness) => witness.probe.memberId === leaderId && witness.probe.confirmedMembers !== null,
  );
  const voters = new Set(members.filter((member) => !member.isLearner).map((member) => member.id));
  const verdict = verdictOf(pass, voters);
  return {
    clusterId,
    members,
    leaderId,
    contact: leader ?? best,
    witnesses,
    set: { voters, healthy: healthyMembers(pass, clusterId, verdict) },
  };
}

/** @param clusterId `null` for the members of any cluster */
function healthyMembers(pass: Pass, clusterId: string | null, verdict: Verdict | null): ReadonlySet<string> {
  // A slow disk delays etcd's status too. A status that is too old to act on does not yet make the member unhealthy.
  const healthy = witnessesOf(pass, FAILING_MS).filter(
    (one) =>
      one.probe.clusterId === (clusterId ?? one.probe.clusterId) &&
      one.probe.leaderId !== null &&
      isIntact(pass, one, verdict) &&
      passesReads(pass, one.seat) &&
      !isBeingStopped(pass, one.seat),
  );
  return new Set(healthy.map(({ probe }) => probe.memberId));
}

function passesReads(pass: Pass, seat: DraftSeat): boolean {
  const serving = viewOf(pass, seat)?.serving;
  return serving === undefined || !(serving.isFailing || serving.isBlamed);
}

/** Returns the cluster's current membership, or `null` if the cluster has no quorum or has not formed. */
export function membershipOf(pass: Pass): Membership | null {
  const { clusterId } = pass.record.epoch;
  return clusterId === null ? null : readMembership(pass, clusterId);
}

/** Returns the members that have recently responded to their supervisors. */
export function witnessesOf(pass: Pass, ageMsMax: number = FRESH_MS): Witness[] {
  const found: Witness[] = [];
  for (const seat of pass.record.seats) {
    const status = freshStatus(pass, seat);
    const view = viewOf(pass, seat);
    if (status === null || status.probe === null || status.phase !== 'running' || view === undefined)
      continue;
    const ageMs = view.ageMs + status.probe.ageMs;
    if (ageMs <= ageMsMax) found.push({ seat, status, probe: status.probe, ageMs });
  }
  return found;
}

/** A member that etcd has accused counts as intact once it is shown to be right, because the accuser may be wrong. */
function isIntact({ record }: Pass, { seat, probe, status }: Witness, verdict: Verdict | null): boolean {
  const { refused = {}, trusted } = record.space?.doubt ?? {};
  const isAccused =
    (seat.id in refused && trusted === undefined) ||
    probe.alarms.some(({ alarm, memberId }) => alarm === 'CORRUPT' && memberId === probe.memberId);
  return (
    !isCorrupt(seat) && (!isAccused || verdict?.sound.has(seat.id) === true) && status.dataProblem === null
  );
}

/** Leaves out the fences of a move (rule M9) and of an uninstall, which say nothing about the data. */
export function alarmsOf({ contact }: Membership, name: 'NOSPACE' | 'CORRUPT'): Probe['alarms'] {
  return contact.probe.alarms.filter(
    ({ alarm, memberId }) => alarm === name && !isMoveAlarm(memberId) && !isUninstallAlarm(memberId),
  );
}

/** Whether the scheduler is stopping the member. Such a member counts as unhealthy even if it still responds. */
function isBeingStopped(pass: Pass, seat: DraftSeat): boolean {
  const { disruption } = pass.record;
  if (seat.paused !== null) return true;
  if (disruption === null || !disruption.begun) return false;
  if (disruption.seat !== seat.id || disruption.task !== seat.task) return false;
  if (disruption.kind === 'reconfigure') return !hasSetup(pass, seat);
  if (disruption.kind === 'defragment') return !isDefragmented(pass, seat);
  return disruption.kind === 'restart' || disruption.kind === 'update';
}

/** Whether the current defragmentation has finished on this seat. */
export function isDefragmented(pass: Pass, seat: DraftSeat): boolean {
  const { disruption } = pass.record;
  const status = freshStatus(pass, seat);
  return status !== null && disruption !== null && status.space.defragmented === disruption.id;
}

export function memberOf(membership: Pick<MemberList, 'members'>, seat: Seat): EtcdMember | undefined {
  const { memberId } = seat.data ?? { memberId: null };
  if (memberId !== null) return membership.members.find((member) => member.id === memberId);
  return membership.members.find((member) => includesAddress(member.peerUrls, peerUrlOf(seat)));
}

export function seatOfMember({ record }: Pass, membership: MemberList, id: string): DraftSeat | undefined {
  return record.seats.find((seat) => memberOf(membership, seat)?.id === id);
}

/** Whether the member's removal may have been ordered. From then on, its seat cannot be taken back. */
export function isBeingRemoved({ record: { intent } }: Pass, seat: DraftSeat): boolean {
  return intent?.committed === true && intent.remove?.seat === seat.id;
}

/** The order in which members are interrupted, so that there is only one election. */
export function leaderLast<S extends Seat>(membership: Membership | null, seats: readonly S[]): readonly S[] {
  const leads = (seat: S): number =>
    Number(membership !== null && memberOf(membership, seat)?.id === membership.leaderId);
  return seats.toSorted((one, other) => leads(one) - leads(other));
}

/** Whether the seat's member is a healthy voter. */
export function isServing(membership: MemberList, seat: Seat): boolean {
  const member = memberOf(membership, seat);
  return member !== undefined && !member.isLearner && membership.set.healthy.has(member.id);
}

/** Whether an unhealthy voter is likely to recover soon, for example after a missed poll, restart, election or probation. */
export function mayServeSoon(pass: Pass, membership: Membership, voterId: string): boolean {
  const seat = seatOfMember(pass, membership, voterId);
  const view = seat === undefined ? undefined : viewOf(pass, seat);
  if (seat === undefined || view === undefined) return false;
  if (seat.lost !== null || seat.taskEnd !== null || seat.paused !== null) return false;
  const witness = membership.witnesses.find((one) => one.seat.id === seat.id);
  const isOnProbation = view.serving?.isBlamed === true && !view.serving.isFailing;
  const isFaulty = witness !== undefined && witness.probe.leaderId !== null && !isOnProbation;
  return !isFaulty && Math.max(view.failingMs, view.notServingMs) < BRIEF_OUTAGE_MS;
}

/** How long a member can be unavailable before the scheduler stops expecting a quick recovery. */
const BRIEF_OUTAGE_MS = 10_000;

/** Whether the member has reached the applied index and revision that the leader last reported (invariant S3). */
export function hasCaughtUp(membership: Membership, seat: DraftSeat): boolean {
  const learner = membership.witnesses.find((witness) => witness.seat.id === seat.id);
  const leader = membership.witnesses.find((witness) => witness.probe.memberId === membership.leaderId);
  if (learner === undefined || leader === undefined) return false;
  if (leader.ageMs > LEADER_AGE_MS_MAX || learner.probe.leaderId !== membership.leaderId) return false;
  return (
    compareUint64(learner.probe.raftAppliedIndex, leader.probe.raftAppliedIndex) >= 0 &&
    compareUint64(learner.probe.revision, leader.probe.revision) >= 0
  );
}

/** The maximum age of the leader's status when it is used to check whether a member has caught up. */
const LEADER_AGE_MS_MAX = 2_000;

export function memberStatesOf(pass: Pass, membership: Membership | null): MemberState[] {
  const witnesses = membership?.witnesses ?? witnessesOf(pass);
  // Without a quorum, use the possibly stale member list from whichever member responded last.
  const members = membership?.members ?? mostRecent(witnesses)?.probe.localMembers ?? [];
  const healthy = membership?.set.healthy ?? healthyMembers(pass, null, null);
  const hiding = seatsHidingStatus(pass);
  return pass.record.seats.map((seat) => {
    const member = memberOf({ members }, seat);
    const status = freshStatus(pass, seat);
    return {
      seat: seat.id,
      memberId: member?.id ?? seat.data?.memberId ?? null,
      role: member === undefined ? 'none' : member.isLearner ? 'learner' : 'voter',
      healthy: hiding.includes(seat)
        ? status?.needsUser?.quorum === true && passesReads(pass, seat) && !runsWithoutFiles(pass, seat)
        : member?.isLearner === false && healthy.has(member.id) && !runsWithoutFiles(pass, seat),
      status,
    };
  });
}

/** @param members the result of {@link memberStatesOf}. */
export function healthOf(
  pass: Pass,
  membership: Membership | null,
  members: readonly MemberState[],
): ClusterHealth {
  const witnesses = membership?.witnesses ?? witnessesOf(pass);
  const leader =
    membership?.leaderId ?? witnesses.find((one) => one.probe.leaderId !== null)?.probe.leaderId ?? null;
  const silent = seatsHidingStatus(pass);
  const healthyVoters = members.filter(({ healthy }) => healthy).length;
  if (membership !== null) {
    const { voters } = membership.set;
    const isFullyHealthy = healthyVoters === voters.size && voters.size >= pass.record.size;
    const state = silent.length > 0 ? 'needs-user' : isFullyHealthy ? 'healthy' : 'degraded';
    const votersWithoutFiles = pass.record.seats.filter(
      (seat) => runsWithoutFiles(pass, seat) && isServing(membership, seat),
    ).length;
    return {
      state,
      voters: voters.size,
      healthyVoters,
      ...(votersWithoutFiles > 0 && { votersWithoutFiles }),
      leader,
    };
  }
  const known = pass.record.seats.filter(
    ({ data }, at) => data?.started === true && members[at]?.role !== 'learner',
  ).length;
  const base = { voters: known, healthyVoters, leader };
  if (pass.record.epoch.phase !== 'formed') return { state: 'forming', ...base };
  if (pass.outlook !== null && pass.outlook.state !== 'waiting') return { state: 'quorum-lost', ...base };
  if (silent.length > 0) return { state: 'needs-user', ...base };
  if (pass.record.seats.some((seat) => hasExpired(pass, seat))) return { state: 'unknown', ...base };
  const failing = members.filter(({ role, status }) => role !== 'learner' && status && isFailing(status));
  if (pass.record.outage !== null && known - failing.length < quorumOf(known))
    return { state: 'quorum-lost', ...base };
  // If etcd restarts without a quorum, it responds to its peers but not to status requests. Report this as a lost
  // quorum.
  const isStranded =
    pass.record.outage?.quorum === 'impossible' &&
    members.some(({ status }) => status?.etcd?.servesPeers === true && status.phase === 'running');
  if (witnesses.length === 0 && !isStranded) return { state: 'unknown', ...base };
  // No member names a leader during an election, not even a planned one. An outage begins only if it takes too long.
  const isLost = leader === null && pass.record.outage !== null;
  return { state: isLost ? 'quorum-lost' : 'degraded', ...base };
}

function mostRecent(witnesses: readonly Witness[]): Witness | null {
  let best: Witness | null = null;
  for (const witness of witnesses) {
    if (best === null || witness.ageMs < best.ageMs) best = witness;
  }
  return best;
}

/** Returns the etcd version that the seat's member runs or last ran, or `null` if unknown. */
export function etcdVersionOf(pass: Pass, seat: DraftSeat): string | null {
  const status = freshStatus(pass, seat);
  return status?.etcd?.version ?? status?.program ?? readPin(seat.pinned.artifact).etcd;
}

/** Returns the highest etcd cluster version that any member reports, or `null` if none is reported. */
export function clusterVersionOf(pass: Pass): string | null {
  const reported = pass.record.seats.flatMap((seat) => {
    const text = freshStatus(pass, seat)?.probe?.clusterVersion ?? null;
    const release = readEtcdVersion(text);
    return text === null || release === null ? [] : [{ text, release }];
  });
  return reported.toSorted((a, b) => b.release.minor - a.release.minor)[0]?.text ?? null;
}
