import { DAY_MS } from '../../base/duration.ts';
import { sentences } from '../../base/message.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { objectionToDisruption, openDisruption, withdrawDisruption } from '../cluster/disruption.ts';
import { isInService } from '../in-service.ts';
import { leaderLast, type Membership } from '../members/membership.ts';
import { BUSY_WAKE_MS, block, type Draft, type DraftSeat, type Pass, wakeWithin } from '../pass.ts';

/* A round defragments members one at a time, and the leader last. */

/** Maximum number of failed defragmentations per round. */
const FAILURES_MAX = 3;
/** How long no defragmentation by threshold starts after a round has failed. */
export const REST_MS_MAX = DAY_MS;
/** The name recorded as the requester of operations that the scheduler starts automatically. */
export const BY_SCHEDULER = 'etcd-mesos';

export type DraftSpace = Draft<SpaceRecord>;

/** Creates a round that defragments the member in each of the given slots once. */
export function newRound(
  pass: Pass,
  options: Pick<NonNullable<SpaceRecord['round']>, 'by' | 'reason' | 'forced' | 'slots'>,
): NonNullable<DraftSpace['round']> {
  const { by, reason, forced, slots } = options;
  const { freshId, wallMs: atMs } = pass.seen;
  return { id: `round-${freshId}`, by, reason, forced, slots: [...slots], atMs, begun: 0 };
}

/** Starts the defragmentation of the round's next member, if that is safe. */
export function defragmentNext(pass: Pass, membership: Membership | null, space: DraftSpace): void {
  const { round } = space;
  if (round === null) return;
  const seats = seatsWithMember(pass, round.slots);
  round.slots = seats.filter((seat) => !wasDone(pass, round.id, seat)).map(({ slot }) => slot);
  if (round.slots.length === 0) space.round = null;
  else wakeWithin(pass, BUSY_WAKE_MS);
  if (space.round === null || pass.record.disruption !== null) return;
  const completed = pass.record.seats.filter((seat) => wasDone(pass, round.id, seat)).length;
  if (round.begun - completed >= FAILURES_MAX) {
    block(pass, 'defragment-given-up', null, `${round.slots.join(', ')} could not be defragmented`);
    space.round = null;
    // Each attempt has taken a member out of service for minutes.
    pass.record.defragmentNotBeforeMs = pass.seen.wallMs + REST_MS_MAX;
    return;
  }
  const [next] = leaderLast(membership, seatsWithMember(pass, round.slots));
  if (next === undefined) return;
  const objection = round.forced ? null : objectionToDisruption(pass, membership, next);
  if (objection !== null) {
    block(pass, 'defragment-waits', next.slot, sentences`cannot defragment ${next.slot} yet: ${objection}`);
    return;
  }
  const { by, reason, forced } = round;
  openDisruption(pass, next, { id: runOf(round.id, next), kind: 'defragment', by, reason, forced });
  round.begun += 1;
}

/** Returns the ID of a member's defragmentation in this round. The supervisor reports this ID on completion. */
function runOf(roundId: string, { slot }: DraftSeat): string {
  return `${roundId}-${slot}`;
}

function wasDone(pass: Pass, roundId: string, seat: DraftSeat): boolean {
  const isOpen = pass.record.disruption?.seat === seat.id;
  return !isOpen && pass.seen.members.get(seat.id)?.status?.space.defragmented === runOf(roundId, seat);
}

/** Returns the seats of the given slots, except seats that are being replaced or have no member. */
function seatsWithMember(pass: Pass, slots: readonly string[]): DraftSeat[] {
  return pass.record.seats.filter(
    (seat) => slots.includes(seat.slot) && isInService(pass, seat) && seat.data?.started === true,
  );
}

/** Drops the round if it was begun for this reason. A member whose defragmentation has begun still finishes. */
export function dropRound(pass: Pass, space: DraftSpace, reason: string): void {
  if (space.round?.reason !== reason) return;
  space.round = null;
  withdrawDisruption(pass, 'defragment');
}
