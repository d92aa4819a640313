import { excerpt } from '../../base/printable-text.ts';
import { etcdId } from '../../protocol/identifiers.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { SEATLESS_MAX, type SeatlessVoter } from '../../protocol/record/recovery.ts';
import { type Membership, memberOf, seatOfMember, witnessesOf } from '../members/membership.ts';
import { everySeatOf, isSurplus, type Pass, seatsOf, slotsInUseOf } from '../pass.ts';
import { quorumOf } from '../quorum.ts';

/*
 * Without a quorum, nobody can ask etcd who its voters are. The cluster record therefore keeps the last confirmed list,
 * and only a membership change in progress makes it uncertain. Each question below is answered for the worst case.
 */

/** A voter is named by its seat ID. A voter without a seat is named by its member ID, or by its slot. */
interface Voters {
  readonly certain: readonly string[];
  readonly uncertain: readonly string[];
}

/** Call this before seats are abandoned, because that casts doubt on a record that has no list yet. */
export function recordVoters(pass: Pass, membership: Membership | null): void {
  const { epoch } = pass.record;
  if (epoch.phase !== 'formed') return;
  if (membership !== null) {
    const seats = startedSeats(pass);
    epoch.voters = [...membership.set.voters]
      .map((voter) => seats.find((seat) => memberOf(membership, seat)?.id === voter)?.id ?? voter)
      .toSorted();
  } else if (epoch.voters === undefined && areVotersKnown(pass)) {
    const { certain, uncertain } = votersBySeats(pass);
    if (uncertain.length === 0) epoch.voters = certain.toSorted();
  }
  const seatless =
    membership === null
      ? [...(epoch.seatless ?? []), ...unconfirmedVotersOf(pass)]
      : seatlessAmong(pass, membership.members);
  const byId = new Map(seatless.map((voter) => [voter.id, voter]));
  if (byId.size === 0) delete epoch.seatless;
  else epoch.seatless = [...byId.values()].slice(0, SEATLESS_MAX);
}

/** Voters may have been added since a scheduler last saw a quorum. A member that lags also lists our former members. */
function unconfirmedVotersOf(pass: Pass): readonly SeatlessVoter[] {
  const { epoch } = pass.record;
  return witnessesOf(pass)
    .filter(({ probe }) => probe.clusterId === epoch.clusterId)
    .flatMap(({ probe }) => seatlessAmong(pass, probe.localMembers))
    .filter(({ name }) => isSurplus(pass, name));
}

function seatlessAmong(pass: Pass, members: readonly EtcdMember[]): readonly SeatlessVoter[] {
  const seated = everySeatOf(pass).map((seat) => memberOf({ members }, seat));
  return members
    .filter((member) => !member.isLearner && !seated.includes(member))
    .map(({ id, name, peerUrls: [url = id] }) => ({
      id,
      name: excerpt(name) || id,
      address: excerpt(url.replace(/^\w+:\/\//, '')),
    }));
}

/** Earlier releases stored only the ID of such a voter. */
export function seatlessVotersOf(pass: Pass): readonly SeatlessVoter[] {
  const { voters = [], seatless = [] } = pass.record.epoch;
  const bare = voters.filter((id) => etcdId.safeParse(id).success && seatless.every((one) => one.id !== id));
  return [...seatless, ...bare.map((id) => ({ id, name: id, address: id }))].filter(({ id }) =>
    everySeatOf(pass).every(({ data }) => data?.memberId !== id),
  );
}

/** Only an operator's approval confirms that a voter without a seat is off (rule E8). */
export function seatlessAtLarge(pass: Pass): readonly SeatlessVoter[] {
  return seatlessVotersOf(pass).filter(({ id }) => pass.record.outage?.stopped?.[id] === undefined);
}

export function describeSeatless(voters: readonly SeatlessVoter[]): string {
  return voters.map(({ name, address }) => `${name} on ${address}`).join(' and ');
}

/** An adopted cluster may have any number of voters that were never found, until a quorum has listed them. */
export function areVotersKnown({ record: { epoch } }: Pass): boolean {
  return epoch.voters !== undefined || epoch.source.kind !== 'adopted';
}

/** Whether a voter may lack a seat because an adoption never found it, or because a cancelled recovery released it. */
function mayHaveForgottenVoters({ epoch, recoveries }: ClusterRecord): boolean {
  return (
    epoch.source.kind === 'adopted' || recoveries.some(({ oldEpoch }) => oldEpoch?.number === epoch.number)
  );
}

/** Returns the voters that may be ours although they have no seat. */
export function seatlessMembersOf(pass: Pass, membership: Membership): readonly EtcdMember[] {
  if (!mayHaveForgottenVoters(pass.record)) return [];
  return membership.members.filter(
    ({ id, isLearner }) => !isLearner && seatOfMember(pass, membership, id) === undefined,
  );
}

function startedSeats({ record }: Pass): Pass['record']['seats'] {
  return record.seats.filter(({ data }) => data?.started === true);
}

/** An abandoned member may have been removed, and a slot without a member may have a voter that was forgotten. */
function votersBySeats(pass: Pass): Voters {
  const { intent } = pass.record;
  const seats = startedSeats(pass);
  const holdersOf = (slot: string): number =>
    seatsOf(pass, slot).filter((seat) => seats.includes(seat) && seat.id !== intent?.add?.seat).length;
  const certain = seats.filter(({ slot, lost }) => lost === null && holdersOf(slot) <= 1);
  return {
    certain: certain.map(({ id }) => id),
    uncertain: [
      ...seats.filter((seat) => !certain.includes(seat)).map(({ id }) => id),
      ...slotsInUseOf(pass.record).filter((one) => seats.every(({ slot }) => slot !== one)),
    ],
  };
}

/** A running member that is not in the list may have been promoted since, if the record was restored from a copy. */
function votersByList(pass: Pass, list: readonly string[]): Voters {
  const seats = startedSeats(pass);
  const certain = list.map((voter) => seats.find(({ data }) => data?.memberId === voter)?.id ?? voter);
  const unlisted = seats.filter(({ id, lost }) => lost === null && !certain.includes(id));
  return { certain, uncertain: unlisted.map(({ id }) => id) };
}

function votersOf(pass: Pass): Voters {
  const { epoch, intent } = pass.record;
  const { certain, uncertain } =
    epoch.voters === undefined ? votersBySeats(pass) : votersByList(pass, epoch.voters);
  const added = seatlessVotersOf(pass).flatMap(({ id }) => (certain.includes(id) ? [] : id));
  const changing = startedSeats(pass)
    .map(({ id }) => id)
    .filter((id) => id === intent?.add?.seat);
  if (intent?.committed === true && intent.remove !== null)
    changing.push(intent.remove.seat ?? intent.remove.memberId);
  return {
    certain: certain.filter((id) => !changing.includes(id)),
    uncertain: [...new Set([...uncertain, ...added, ...changing])],
  };
}

export function possibleVotersOf(pass: Pass): readonly string[] {
  const { certain, uncertain } = votersOf(pass);
  return [...certain, ...uncertain];
}

/** Whether these members are certainly a majority of the voters. */
export function isQuorum(pass: Pass, members: readonly string[]): boolean {
  const { certain, uncertain } = votersOf(pass);
  const others = uncertain.filter((id) => !members.includes(id));
  return certain.filter((id) => members.includes(id)).length >= quorumOf(certain.length + others.length);
}

/**
 * Whether a majority of the voters may exist that includes none of these members. One voter without a seat is enough for
 * that, because whoever manages it may have changed the member list again.
 */
export function mayHaveQuorumWithout(pass: Pass, members: readonly string[]): boolean {
  if (seatlessVotersOf(pass).some(({ id }) => !members.includes(id))) return true;
  const { certain, uncertain } = votersOf(pass);
  const othersIn = (voters: readonly string[]): number => voters.filter((id) => !members.includes(id)).length;
  return othersIn(certain) + othersIn(uncertain) >= quorumOf(certain.length + othersIn(uncertain));
}
