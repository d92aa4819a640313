import { compareUint64 } from '../../protocol/identifiers.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { giveUp, PROVEN } from '../losses.ts';
import { doVotersDiffer, hashesAt, verdictOf } from '../members/hashes.ts';
import { type Membership, memberOf, witnessesOf } from '../members/membership.ts';
import { mayResume, resumptionOf } from '../members/resumption.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  objectionToOrder,
  order,
  type Pass,
  wakeWithin,
} from '../pass.ts';
import { quorumOf } from '../quorum.ts';

/** After this time another revision is asked for: the old one may have been compacted, or members may have ended. */
const GATHER_MS = 30_000;

type Space = Draft<SpaceRecord>;

/**
 * Finds the member whose data differs, after a CORRUPT alarm or when etcd refuses to start because its data differs
 * from its peers'. A majority of hashes decides, and that member is lost (L2). Without a majority an operator has to
 * decide.
 *
 * One member whose data differs prevents every sound member from starting. So if the others do not agree, a member that
 * refuses to start is started once without the check, to report its own hash.
 */
export function judgeCorruption(pass: Pass, membership: Membership, space: Space): void {
  const alarms = membership.speaker.probe.alarms.filter(({ alarm }) => alarm === 'CORRUPT');
  const refusing = refusingSeats(pass);
  // What has begun is finished: a member that was started to report its hash does not refuse any more.
  const isSettled = haveAllHashes(pass, membership, space) && !doVotersDiffer(pass, membership.set.voters);
  if (alarms.length === 0 && refusing.length === 0 && (space.hashes === null || isSettled)) {
    space.hashes = null;
    return;
  }
  wakeWithin(pass, BUSY_WAKE_MS);
  requestHashes(pass, membership, space);
  const { set, members } = membership;
  const revision = space.hashes?.revision ?? null;
  const verdict = verdictOf(pass, set.voters);
  if (revision === null || verdict === null) {
    block(
      pass,
      'corrupt',
      null,
      `${whatIsWrong(alarms, refusing)}; no majority of hashes tells yet who it is`,
    );
    if (haveAllHashes(pass, membership, space)) startUnchecked(pass, membership, refusing);
    return;
  }
  for (const seat of pass.record.seats) {
    const id = memberOf(membership, seat)?.id ?? '';
    // Its own etcd has compared it with its peers, and these agree.
    const isAlone = refusing.includes(seat) && !verdict.sound.has(id) && verdict.differing.size === 0;
    const isOther = verdict.differing.has(id) || isAlone;
    if (!isOther || seat.lost !== null || !set.voters.has(id)) continue;
    const count = `${verdict.sound.size} of ${set.voters.size} voters`;
    giveUp(seat, { cause: 'data', message: `${PROVEN.differs} ${count} at revision ${revision}` });
  }
  startUnchecked(pass, membership, refusing);
  const gone = alarms.find(({ memberId }) => !members.some(({ id }) => id === memberId));
  const isWhole = [...set.voters].every((id) => verdict.sound.has(id));
  if (gone !== undefined && isWhole) {
    const args = { memberId: gone.memberId, alarm: 'CORRUPT' } as const;
    const reason = `member ${gone.memberId} was removed, and all others hold the same at revision ${revision}`;
    order(pass, membership.speaker.seat, { kind: 'disarm', args }, reason);
  } else if (isWhole && alarms.length > 0) {
    const text = `a CORRUPT alarm stands, but all voters hold the same at revision ${revision}`;
    block(pass, 'corrupt', null, `${text}: \`etcd-mesos alarm disarm CORRUPT\` lets it go`);
  }
}

/**
 * Without a quorum: if a majority refuses to start beside one that runs, the majority is more likely to be right. When
 * its members run, their hashes show it. If fewer refuse, the missing members may still return and decide.
 */
export function startMajorityUnchecked(pass: Pass, space: Space): void {
  if (witnessesOf(pass).some(({ probe }) => probe.leaderId !== null)) return;
  const refusing = refusingSeats(pass);
  const known = pass.record.seats.filter(({ data }) => data?.started === true).length;
  if (refusing.length < quorumOf(Math.max(known, pass.record.size))) return;
  startUnchecked(pass, null, refusing);
  // When there is a quorum, the members are asked at a revision of that moment.
  space.hashes = { revision: '0', waitedMs: GATHER_MS };
}

/** Seats whose etcd reports that its data differs from its peers'. */
function refusingSeats(pass: Pass): DraftSeat[] {
  return pass.record.seats.filter((seat) => seat.lost === null && freshStatus(pass, seat)?.differs === true);
}

function startUnchecked(pass: Pass, membership: Membership | null, refusing: readonly DraftSeat[]): void {
  for (const seat of refusing) {
    if (seat.lost !== null || !mayResume(pass, membership, seat)) continue;
    const { kind, args } = resumptionOf(pass, seat);
    const reason = 'its peers are not of one mind, and one of them keeps it from starting';
    order(pass, seat, { kind, args: { ...args, unchecked: true } }, reason);
  }
}

/** Every running voter whose supervisor can report the hash that was asked for last has done so. */
function haveAllHashes(pass: Pass, { witnesses, set }: Membership, { hashes }: Space): boolean {
  const known = hashes === null ? null : hashesAt(pass, hashes.revision);
  return witnesses
    .filter(
      ({ seat, probe }) => set.voters.has(probe.memberId) && objectionToOrder(pass, seat, 'hash-kv') === null,
    )
    .every(({ probe }) => known?.has(probe.memberId) === true);
}

/** Orders every voter to report its hash at one revision that all have applied. */
function requestHashes(pass: Pass, membership: Membership, space: Space): void {
  const voters = membership.witnesses.filter(({ probe }) => membership.set.voters.has(probe.memberId));
  const known = space.hashes === null ? null : hashesAt(pass, space.hashes.revision);
  if (space.hashes !== null && !haveAllHashes(pass, membership, space)) {
    space.hashes.waitedMs += pass.seen.elapsedMs;
  }
  if (space.hashes === null || space.hashes.waitedMs >= GATHER_MS) {
    const lowest = voters.map(({ probe }) => probe.revision).toSorted(compareUint64)[0];
    space.hashes = lowest === undefined ? null : { revision: lowest, waitedMs: 0 };
    return;
  }
  const { revision } = space.hashes;
  for (const { seat, probe } of voters) {
    if (known?.has(probe.memberId) === true || compareUint64(probe.revision, revision) < 0) continue;
    order(pass, seat, { kind: 'hash-kv', args: { revision } }, 'members are compared by their hashes');
  }
}

function whatIsWrong(
  alarms: readonly { readonly memberId: string }[],
  refusing: readonly { readonly slot: string }[],
): string {
  const [alarm] = alarms;
  if (alarm !== undefined) return `a CORRUPT alarm names member ${alarm.memberId}`;
  const [seat] = refusing;
  if (seat === undefined) return 'the data of voters is not the same';
  return `the etcd of ${seat.slot} finds that its data is not its peers’`;
}
