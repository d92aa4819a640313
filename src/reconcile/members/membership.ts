import { readPin } from '../../protocol/artifact-pin.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember, MemberStatus, Probe } from '../../protocol/member-status.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { ClusterHealth, MemberList, MemberState } from '../decision.ts';
import { FRESH_MS } from '../observation.ts';
import { type DraftSeat, freshStatus, type Pass, viewOf } from '../pass.ts';
import { seatsHidingStatus } from './etcd-authentication.ts';
import { type HashVerdict, verdictOf } from './hashes.ts';

/** A seat with the newest status of its etcd. */
export interface Witness {
  readonly seat: DraftSeat;
  readonly status: MemberStatus;
  readonly probe: Probe;
  /** Age of the probe, milliseconds. */
  readonly ageMs: number;
}

/** The member list as a quorum knows it, with the status of its members. */
export interface Membership extends MemberList {
  readonly clusterId: string;
  /** Orders that change the member list go to this one: the leader's seat, or else the best informed. */
  readonly speaker: Witness;
  readonly witnesses: readonly Witness[];
}

/** The member list of a member that recently completed a linearizable read; `null`: none did. */
export function readMembership(pass: Pass, clusterId: string): Membership | null {
  const witnesses = witnessesOf(pass).filter((witness) => witness.probe.clusterId === clusterId);
  // A list has everything that was committed before it was read, so the newest is the most complete.
  const best = youngest(witnesses.filter((witness) => witness.probe.confirmedMembers !== null));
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
    speaker: leader ?? best,
    witnesses,
    set: { voters, healthy: healthyAmong(pass, witnesses, verdict) },
  };
}

/** IDs of those that count as healthy. */
function healthyAmong(
  pass: Pass,
  witnesses: readonly Witness[],
  verdict: HashVerdict | null,
): ReadonlySet<string> {
  const healthy = witnesses.filter((one) => isHealthy(one, verdict) && !isBeingStopped(pass, one.seat));
  return new Set(healthy.map(({ probe }) => probe.memberId));
}

/** For the cluster that the record names; `null` also before it has formed. */
export function membershipOf(pass: Pass): Membership | null {
  const { clusterId } = pass.record.epoch;
  return clusterId === null ? null : readMembership(pass, clusterId);
}

/** Seats whose etcd answered its supervisor recently. */
export function witnessesOf(pass: Pass): Witness[] {
  const found: Witness[] = [];
  for (const seat of pass.record.seats) {
    const status = freshStatus(pass, seat);
    const view = viewOf(pass, seat);
    if (status === null || status.probe === null || status.phase !== 'running' || view === undefined)
      continue;
    const ageMs = view.ageMs + status.probe.ageMs;
    if (ageMs <= FRESH_MS) found.push({ seat, status, probe: status.probe, ageMs });
  }
  return found;
}

/**
 * Local evidence only: a member is not ill because its cluster has no quorum. An alarm may name a sound member, if the
 * leader is the one that differs: the data of a majority is sound, whatever an alarm says.
 */
function isHealthy({ probe, status }: Witness, verdict: HashVerdict | null): boolean {
  const isNamed = probe.alarms.some(
    (alarm) => alarm.alarm === 'CORRUPT' && alarm.memberId === probe.memberId,
  );
  const corrupt =
    verdict === null
      ? isNamed
      : verdict.differing.has(probe.memberId) || (isNamed && !verdict.sound.has(probe.memberId));
  return probe.leaderId !== null && !corrupt && dataProblemOf(status) === null;
}

/**
 * What its supervisor finds wrong with the data. A running etcd knows better whether it is damaged: supervisors of the
 * previous release report files that etcd creates at each start.
 */
export function dataProblemOf({ dataProblem, phase }: MemberStatus): MemberStatus['dataProblem'] {
  return dataProblem === 'corrupt' && phase === 'running' ? null : dataProblem;
}

/** It was told to stop, by choice. It may still answer, but does not count as healthy. */
function isBeingStopped(pass: Pass, seat: DraftSeat): boolean {
  const { disruption } = pass.record;
  if (seat.paused !== null) return true;
  if (disruption === null || !disruption.begun) return false;
  if (disruption.seat !== seat.id || disruption.task !== seat.task) return false;
  if (disruption.kind === 'defragment') return !isDefragmented(pass, seat);
  return disruption.kind === 'restart' || disruption.kind === 'update';
}

/** Whether the open run of defragmentation was done on this seat. */
export function isDefragmented(pass: Pass, seat: DraftSeat): boolean {
  const { disruption } = pass.record;
  const status = freshStatus(pass, seat);
  return status !== null && disruption !== null && status.space.defragmented === disruption.id;
}

export function memberOf(membership: Pick<MemberList, 'members'>, seat: Seat): EtcdMember | undefined {
  const { memberId } = seat.data ?? { memberId: null };
  if (memberId !== null) return membership.members.find((member) => member.id === memberId);
  return membership.members.find((member) => member.peerUrls.includes(peerUrlOf(seat)));
}

/** Its member votes and serves. */
export function isServing(membership: MemberList, seat: Seat): boolean {
  const member = memberOf(membership, seat);
  return member !== undefined && !member.isLearner && membership.set.healthy.has(member.id);
}

/**
 * A voter that does not serve, and may do so again soon: its supervisor missed a request, its etcd is being restarted,
 * or it waits for an election.
 */
export function mayServeSoon(pass: Pass, membership: Membership, voterId: string): boolean {
  const seat = pass.record.seats.find((one) => memberOf(membership, one)?.id === voterId);
  const view = seat === undefined ? undefined : viewOf(pass, seat);
  if (seat === undefined || view === undefined) return false;
  if (seat.lost !== null || seat.taskEnd !== null || seat.paused !== null) return false;
  const witness = membership.witnesses.find((one) => one.seat.id === seat.id);
  const isIll = witness !== undefined && witness.probe.leaderId !== null;
  return !isIll && Math.max(view.failingMs, view.notServingMs) < MOMENT_MS;
}

/** A member that has not served for this long is not expected back soon. */
const MOMENT_MS = 10_000;

/** S3: whether a learner has applied everything that the leader had applied at its last status. */
export function isLevelWithLeader(membership: Membership, seat: DraftSeat): boolean {
  const learner = membership.witnesses.find((witness) => witness.seat.id === seat.id);
  const leader = membership.witnesses.find((witness) => witness.probe.memberId === membership.leaderId);
  if (learner === undefined || leader === undefined) return false;
  if (leader.ageMs > LEADER_AGE_MS_MAX || learner.probe.leaderId !== membership.leaderId) return false;
  return (
    compareUint64(learner.probe.raftAppliedIndex, leader.probe.raftAppliedIndex) >= 0 &&
    compareUint64(learner.probe.revision, leader.probe.revision) >= 0
  );
}

/** An older position of the leader is no measure for a learner. */
const LEADER_AGE_MS_MAX = 2_000;

/** Every seat's member, as this pass judges it. */
export function memberStatesOf(pass: Pass, membership: Membership | null): MemberState[] {
  const witnesses = membership?.witnesses ?? witnessesOf(pass);
  // Without a quorum, the newest list that a single member has.
  const members = membership?.members ?? youngest(witnesses)?.probe.localMembers ?? [];
  const healthy = membership?.set.healthy ?? healthyAmong(pass, witnesses, null);
  const hiding = seatsHidingStatus(pass);
  return pass.record.seats.map((seat) => {
    const member = memberOf({ members }, seat);
    const status = freshStatus(pass, seat);
    return {
      seat: seat.id,
      memberId: member?.id ?? seat.data?.memberId ?? null,
      role: member === undefined ? 'none' : member.isLearner ? 'learner' : 'voter',
      healthy: hiding.includes(seat)
        ? status?.needsUser?.quorum === true
        : member !== undefined && healthy.has(member.id),
      status,
    };
  });
}

/** @param members by {@link memberStatesOf}. */
export function healthOf(
  pass: Pass,
  membership: Membership | null,
  members: readonly MemberState[],
): ClusterHealth {
  const witnesses = membership?.witnesses ?? witnessesOf(pass);
  const leader =
    membership?.leaderId ?? witnesses.find((one) => one.probe.leaderId !== null)?.probe.leaderId ?? null;
  const silent = seatsHidingStatus(pass);
  const healthyVoters = members.filter(({ healthy, role }) => healthy && role !== 'learner').length;
  if (membership !== null) {
    const { voters } = membership.set;
    const whole = healthyVoters === voters.size && voters.size >= pass.record.size;
    const state = silent.length > 0 ? 'needs-user' : whole ? 'healthy' : 'degraded';
    return { state, voters: voters.size, healthyVoters, leader };
  }
  const known = pass.record.seats.filter((seat) => seat.data?.started === true).length;
  const base = { voters: known, healthyVoters, leader };
  if (pass.record.epoch.phase !== 'formed') return { state: 'forming', ...base };
  if (silent.length > 0) return { state: 'needs-user', ...base };
  if (witnesses.length === 0) return { state: 'unknown', ...base };
  return { state: leader === null ? 'quorum-lost' : 'degraded', ...base };
}

function youngest(witnesses: readonly Witness[]): Witness | null {
  let best: Witness | null = null;
  for (const witness of witnesses) {
    if (best === null || witness.ageMs < best.ageMs) best = witness;
  }
  return best;
}

/** The etcd that a seat's member runs, or ran last; `null`: unknown. */
export function etcdOf(pass: Pass, seat: DraftSeat): string | null {
  const status = freshStatus(pass, seat);
  return status?.etcd?.version ?? status?.program ?? readPin(seat.pinned.artifact).etcd;
}

/** etcd's cluster version, the highest that any member reports; `null`: none does. */
export function clusterVersionOf(pass: Pass): string | null {
  const told = pass.record.seats.flatMap((seat) => {
    const text = freshStatus(pass, seat)?.probe?.clusterVersion ?? null;
    const release = readEtcdVersion(text);
    return text === null || release === null ? [] : [{ text, release }];
  });
  return told.toSorted((a, b) => b.release.minor - a.release.minor)[0]?.text ?? null;
}
