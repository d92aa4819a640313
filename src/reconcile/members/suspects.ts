import { command, sentences } from '../../base/message.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { verdictOf } from './comparison.ts';
import { candidatesOf, handOver } from './handover.ts';
import { type Membership, memberOf } from './membership.ts';

/* A member that joins, or is far behind, gets the leader's database with any damage in it (rule E8). */

export const HOW_TO_DECIDE = sentences`To decide yourself, name the member that you trust: \`${command('leader move --to SLOT')}\``;

/** Whether the member's data is in doubt, and has not been shown to be right. */
export function isSuspected(pass: Pass, membership: Membership | null, { id, slot }: DraftSeat): boolean {
  if (pass.record.space?.doubt === undefined) return pass.seen.data?.suspects.includes(slot) === true;
  return membership === null || verdictOf(pass, membership.set.voters)?.sound.has(id) !== true;
}

/** Returns the voters from which others may be filled, or `null` if no member is suspected. */
function sourcesOf(pass: Pass, membership: Membership): readonly string[] | null {
  const { seats, space } = pass.record;
  const trusted = space?.doubt?.trusted;
  const voters = seats.filter((seat) => memberOf(membership, seat)?.isLearner === false);
  const sources = voters.filter((seat) =>
    trusted === undefined ? !isSuspected(pass, membership, seat) : seat.id === trusted,
  );
  return sources.length === voters.length ? null : sources.flatMap((seat) => seat.data?.memberId ?? []);
}

/** Whether a member may be filled from the leader now. If not, hands the leadership to a source. */
export function makeSourceLead(pass: Pass, membership: Membership): boolean {
  const sources = sourcesOf(pass, membership);
  if (sources === null || sources.includes(membership.leaderId ?? '')) return true;
  const heir = candidatesOf(pass, membership).find((id) => sources.includes(id));
  if (heir !== undefined)
    handOver(pass, membership, heir, 'the leader’s data is in doubt, and another member would copy it');
  return false;
}

/** Whether this is a learner that has no data yet, and would take it from a leader that is not known to be a source. */
export function mayCopyDamage(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const { space, intent } = pass.record;
  if (space?.doubt === undefined || intent?.add?.seat !== seat.id) return false;
  if ((freshStatus(pass, seat)?.floor ?? seat.data?.floor ?? null) !== null) return false;
  return membership === null || sourcesOf(pass, membership)?.includes(membership.leaderId ?? '') === false;
}

/** No member is added or removed unless a source stays, because the one that leaves may be the one that is right. */
export function objectionToChanging(
  pass: Pass,
  membership: Membership,
  leaving: string | undefined,
): Objection {
  const hasNoSource = sourcesOf(pass, membership)?.every((id) => id === leaving) === true;
  return hasNoSource ? 'no member is added or removed while the data is in doubt' : null;
}
