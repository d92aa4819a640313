import { type DraftSeat, type Pass, seatById } from '../pass.ts';
import { hasCaughtUp, type Membership, memberOf } from './membership.ts';

/** If a learner is still behind after this time, the scheduler reports it, and an operator may replace it. */
export const LEARNER_LAG_MS = 600_000;

/**
 * Returns the seat of the joining learner if it is taking too long to catch up with the leader. The learner is not
 * replaced automatically, because the next learner would have to copy the same data.
 */
export function laggingLearnerOf(pass: Pass, membership: Membership | null): DraftSeat | undefined {
  const { intent } = pass.record;
  if (membership === null || intent?.add == null) return undefined;
  if (pass.seen.wallMs - intent.openedAtMs < LEARNER_LAG_MS) return undefined;
  const seat = seatById(pass, intent.add.seat);
  if (seat?.lost !== null || memberOf(membership, seat)?.isLearner !== true) return undefined;
  return hasCaughtUp(membership, seat) ? undefined : seat;
}
