import { compareUint64 } from '../../protocol/identifiers.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { abandonSeat } from '../losses.ts';
import { doVotersDiffer, hashesAt, scanningSeatOf, verdictOf } from '../members/hashes.ts';
import { type Membership, memberOf, type Witness, witnessesOf } from '../members/membership.ts';
import { mayResume, resumptionOf } from '../members/safe-to-start.ts';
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

/**
 * How long to wait for all members' hashes before requesting hashes at a newer revision. A hash may never arrive if the
 * requested revision was compacted or the member failed.
 */
const HASH_TIMEOUT_MS = 30_000;

type Space = Draft<SpaceRecord>;

/**
 * Identifies the corrupt member after a CORRUPT alarm, or when etcd's startup check finds a data mismatch. A member
 * whose hash differs from the majority is replaced. If no majority agrees on a hash, an operator must step in.
 *
 * etcd's startup check compares a member with its peers, so one corrupt peer can keep an intact member from starting.
 * If the running members' hashes differ, the blocked member is started once without the check to obtain its hash.
 */
export function handleCorruption(pass: Pass, membership: Membership, space: Space): void {
  const alarms = corruptAlarmsOf(membership.contact);
  const refusing = refusingSeats(pass);
  // Keep comparing until all hashes match, even if no member reports a mismatch any more.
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
      `${describeProblem(alarms, refusing)}; cannot identify the corrupt member ` +
        `until a majority of the voters report the same data hash`,
    );
    if (haveAllHashes(pass, membership, space)) startUnchecked(pass, membership, refusing);
    return;
  }
  for (const seat of pass.record.seats) {
    const id = memberOf(membership, seat)?.id ?? '';
    // A member also counts as corrupt if it fails etcd's startup corruption check and the other members' hashes match.
    const isAlone = refusing.includes(seat) && !verdict.sound.has(id) && verdict.differing.size === 0;
    const isCorrupt = verdict.differing.has(id) || isAlone;
    if (!isCorrupt || seat.lost !== null || !set.voters.has(id)) continue;
    const count = `${verdict.sound.size} of ${set.voters.size} voters`;
    const message = `its data differs from that of ${count} at revision ${revision}`;
    abandonSeat(seat, { cause: 'data', message, proof: 'differs' });
  }
  startUnchecked(pass, membership, refusing);
  const gone = alarms.find(({ memberId }) => !members.some(({ id }) => id === memberId));
  const allVotersAgree = [...set.voters].every((id) => verdict.sound.has(id));
  if (gone !== undefined && allVotersAgree) {
    const args = { memberId: gone.memberId, alarm: 'CORRUPT' } as const;
    const reason =
      `the alarm refers to removed member ${gone.memberId}, ` +
      `and all remaining voters have identical data at revision ${revision}`;
    order(pass, membership.contact.seat, { kind: 'disarm', args }, reason);
  } else if (allVotersAgree && alarms.length > 0) {
    const text = `a CORRUPT alarm is active, but all voters have identical data at revision ${revision}`;
    block(pass, 'corrupt', null, `${text}; clear the alarm with \`etcd-mesos alarm disarm CORRUPT\``);
  }
}

/**
 * Regains the quorum if most members fail etcd's startup corruption check. In that case the check is probably
 * wrong, so those members are restarted with the check disabled. Their hashes are compared afterwards. Does nothing
 * if only a minority fails the check.
 */
export function startMajorityUnchecked(pass: Pass, space: Space): void {
  if (witnessesOf(pass).some(({ probe }) => probe.leaderId !== null)) return;
  const refusing = refusingSeats(pass);
  const known = pass.record.seats.filter(({ data }) => data?.started === true).length;
  if (refusing.length < quorumOf(Math.max(known, pass.record.size))) return;
  startUnchecked(pass, null, refusing);
  // Store a dummy hash request that has already timed out, so that hashes are requested as soon as the quorum is back.
  space.hashes = { revision: '0', waitedMs: HASH_TIMEOUT_MS };
}

/** Returns the seats on which etcd reports a data mismatch with its peers. */
function refusingSeats(pass: Pass): DraftSeat[] {
  return pass.record.seats.filter((seat) => seat.lost === null && freshStatus(pass, seat)?.differs === true);
}

function startUnchecked(pass: Pass, membership: Membership | null, refusing: readonly DraftSeat[]): void {
  for (const seat of refusing) {
    if (seat.lost !== null || !mayResume(pass, membership, seat)) continue;
    const { kind, args } = resumptionOf(pass, seat);
    const reason =
      'restarting etcd without its startup corruption check, which also fails if a peer is corrupt';
    order(pass, seat, { kind, args: { ...args, unchecked: true } }, reason);
  }
}

/**
 * Whether all running voters have reported a hash. Ignores voters whose supervisor does not support the `hash-kv`
 * order.
 */
function haveAllHashes(pass: Pass, { witnesses, set }: Membership, { hashes }: Space): boolean {
  const known = hashes === null ? null : hashesAt(pass, hashes.revision);
  return witnesses
    .filter(
      ({ seat, probe }) => set.voters.has(probe.memberId) && objectionToOrder(pass, seat, 'hash-kv') === null,
    )
    .every(({ probe }) => known?.has(probe.memberId) === true);
}

/** Requests each voter's hash at a revision that all voters have applied. */
function requestHashes(pass: Pass, membership: Membership, space: Space): void {
  const voters = membership.witnesses.filter(({ probe }) => membership.set.voters.has(probe.memberId));
  const known = space.hashes === null ? null : hashesAt(pass, space.hashes.revision);
  // A long scan has its own timeout.
  if (
    space.hashes !== null &&
    !haveAllHashes(pass, membership, space) &&
    scanningSeatOf(pass) === undefined
  ) {
    space.hashes.waitedMs += pass.seen.elapsedMs;
  }
  // The alarm stops all writes, so a status that shows it has the member's last revision. An older status would leave
  // the last writes out of the comparison, and two members that differ in them would pass for a majority.
  const last = lowestRevisionOf(voters.filter((voter) => corruptAlarmsOf(voter).length > 0));
  if (
    space.hashes === null ||
    space.hashes.waitedMs >= HASH_TIMEOUT_MS ||
    (last !== undefined && compareUint64(last, space.hashes.revision) < 0)
  ) {
    const lowest = last ?? lowestRevisionOf(voters);
    space.hashes = lowest === undefined ? null : { revision: lowest, waitedMs: 0 };
    return;
  }
  const { revision } = space.hashes;
  for (const { seat, probe } of voters) {
    if (known?.has(probe.memberId) === true || compareUint64(probe.revision, revision) < 0) continue;
    order(pass, seat, { kind: 'hash-kv', args: { revision } }, 'comparing hashes to find the corrupt member');
  }
}

function lowestRevisionOf(witnesses: readonly Witness[]): string | undefined {
  return witnesses.map(({ probe }) => probe.revision).toSorted(compareUint64)[0];
}

function corruptAlarmsOf({ probe }: Witness): Witness['probe']['alarms'] {
  return probe.alarms.filter(({ alarm }) => alarm === 'CORRUPT');
}

function describeProblem(
  alarms: readonly { readonly memberId: string }[],
  refusing: readonly { readonly slot: string }[],
): string {
  const [alarm] = alarms;
  if (alarm !== undefined) return `a CORRUPT alarm was raised for member ${alarm.memberId}`;
  const [seat] = refusing;
  if (seat === undefined) return 'the voters have inconsistent data';
  return `${seat.slot} reports that its data is inconsistent with its peers`;
}
