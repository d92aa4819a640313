import { compareUint64 } from '../../protocol/identifiers.ts';
import { type DraftSeat, type Pass, seatById } from '../pass.ts';
import { hasCaughtUp, type Membership, memberOf } from './membership.ts';

/** If a learner is still behind after this time, the scheduler reports it. */
export const LEARNER_LAG_MS = 600_000;

/** Returns the seat of the learner that the open membership change has added, unless that seat is abandoned. */
export function joiningLearnerOf(pass: Pass, membership: Membership): DraftSeat | undefined {
  const seat = seatById(pass, pass.record.intent?.add?.seat ?? '');
  return seat?.lost === null && memberOf(membership, seat)?.isLearner === true ? seat : undefined;
}

/**
 * Whether the joining learner is taking too long to catch up with the leader. It is not replaced automatically, because
 * the next learner would have to copy the same data.
 */
export function isLagging(pass: Pass, membership: Membership, seat: DraftSeat): boolean {
  const { wallMs } = pass.seen;
  const waitedMs = wallMs - (pass.record.intent?.openedAtMs ?? wallMs);
  const isLate = waitedMs >= LEARNER_LAG_MS && !hasCaughtUp(membership, seat);
  return isLate || lacksWrites(pass, membership, seat);
}

/** A learner that was filled from a leader without the last writes never catches up with one that has them. */
export function lacksWrites(
  { record }: Pass,
  { witnesses, leaderId }: Membership,
  { id }: DraftSeat,
): boolean {
  const learner = witnesses.find(({ seat }) => seat.id === id)?.probe;
  const leader = witnesses.find(({ probe }) => probe.memberId === leaderId)?.probe;
  if (record.space?.doubt === undefined || learner === undefined || leader === undefined) return false;
  return (
    compareUint64(learner.raftAppliedIndex, leader.raftAppliedIndex) >= 0 &&
    compareUint64(learner.revision, leader.revision) < 0
  );
}
