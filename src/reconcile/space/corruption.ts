import { command, type Message, sentences } from '../../base/message.ts';
import type { Doubt } from '../../protocol/record/open-changes.ts';
import { abandonSeat, consequencesOf, isCorrupt } from '../losses.ts';
import { type Verdict, verdictOf } from '../members/comparison.ts';
import { alarmsOf, type Membership, memberOf } from '../members/membership.ts';
import { HOW_TO_DECIDE, mayCopyDamage } from '../members/suspects.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  order,
  type Pass,
  seatById,
  wakeWithin,
} from '../pass.ts';
import { objectionToStoppingVoter } from '../quorum.ts';
import { stopEtcd, tendRefused } from './refused-members.ts';
import type { DraftSpace } from './rounds.ts';

/**
 * A CORRUPT alarm and a refused start say that members differ, but not who is right. Either puts the data in doubt until
 * all voters are found equal. A member that a sound majority shows to differ is stopped and replaced. In every other
 * case, nothing is destroyed, and an operator decides (rule E8).
 */
export function handleCorruption(pass: Pass, membership: Membership | null, space: DraftSpace): void {
  space.hashes = null;
  const doubt = noteCauses(pass, membership, space);
  if (doubt === undefined) return;
  const verdict = membership === null ? null : verdictOf(pass, membership.set.voters);
  if (verdict === null) wakeWithin(pass, BUSY_WAKE_MS);
  else if (membership !== null) condemn(pass, membership, verdict);
  if (membership !== null) stopCondemned(pass, membership);
  else {
    for (const seat of pass.record.seats.filter((one) => mayCopyDamage(pass, null, one)))
      stopEtcd(pass, seat, 'a damaged member may become the leader, and fill it');
  }
  tendRefused(pass, membership, doubt, verdict);
  if (membership === null || verdict === null || verdict.sound.size === 0) {
    block(
      pass,
      'corrupt',
      null,
      sentences`${describeCause(pass, doubt)}; ${describeWait(pass, doubt, verdict)}`,
    );
    return;
  }
  const voters = pass.record.seats.filter((seat) => memberOf(membership, seat)?.isLearner === false);
  const unproven = voters.find(
    ({ id, lost }) => lost === null && (id in doubt.refused || !verdict.sound.has(id)),
  );
  if (unproven !== undefined) {
    const remedy = sentences`If that does not change, run \`${command('member replace', unproven.slot)}\``;
    const message = `${describeCause(pass, doubt)}; a majority agrees, but ${unproven.slot} has not been shown to serve the same data`;
    block(pass, 'corrupt', null, sentences`${message}. ${remedy}`);
  } else if (doubt.alarms.length > 0) endAlarm(pass, membership, verdict);
  else if (voters.every(({ id }) => verdict.sound.has(id)) && Object.keys(doubt.refused).length === 0)
    delete space.doubt;
}

export function openDoubt({ seen }: Pass, space: DraftSpace): Draft<Doubt> {
  space.doubt ??= { id: seen.freshId, alarms: [], refused: {} };
  return space.doubt;
}

/** Each new cause gives the doubt a new ID, so that no earlier answer counts for it. */
function noteCauses(pass: Pass, membership: Membership | null, space: DraftSpace): Draft<Doubt> | undefined {
  const { alarms: known = [], refused: before = {}, trusted = '' } = space.doubt ?? {};
  const alarms =
    membership === null ? known : alarmsOf(membership, 'CORRUPT').map(({ memberId }) => memberId);
  const refused = pass.record.seats.filter(
    (seat) => (seat.id in before || freshStatus(pass, seat)?.differs === true) && mayReturn(membership, seat),
  );
  const isNew = alarms.some((id) => !known.includes(id)) || refused.some(({ id }) => !(id in before));
  const doubt = isNew ? Object.assign(openDoubt(pass, space), { id: pass.seen.freshId }) : space.doubt;
  if (doubt === undefined) return undefined;
  doubt.alarms = alarms;
  doubt.refused = Object.fromEntries(refused.map(({ id }) => [id, before[id] ?? 0]));
  if (seatById(pass, trusted)?.lost !== null) delete doubt.trusted;
  return doubt;
}

function mayReturn(membership: Membership | null, seat: DraftSeat): boolean {
  const isListed = membership === null || memberOf(membership, seat) !== undefined;
  return isListed && consequencesOf(seat)?.mayStartAgain !== false;
}

function condemn(pass: Pass, { set }: Membership, { sound, differing }: Verdict): void {
  for (const seat of sound.size === 0 ? [] : pass.record.seats) {
    if (!differing.has(seat.id) || seat.lost !== null) continue;
    const count = `${sound.size} of ${set.voters.size} voters`;
    const message = `its data differs from that of ${count} at revision ${revisionOf(pass, sound)}`;
    abandonSeat(seat, { cause: 'data', message, proof: 'differs' });
  }
}

/** A replacement may take long, and the member would serve wrong data until then. */
function stopCondemned(pass: Pass, { set }: Membership): void {
  for (const seat of pass.record.seats.filter(isCorrupt))
    if (objectionToStoppingVoter(set, seat.data?.memberId ?? '') === null)
      stopEtcd(pass, seat, 'its data is wrong');
}

function revisionOf({ seen }: Pass, [first = '']: Verdict['sound']): string | undefined {
  return seen.data?.comparison?.asked.get(first)?.answer?.revision;
}

function endAlarm(pass: Pass, membership: Membership, { sound }: Verdict): void {
  const { members, set, contact } = membership;
  if (sound.size < set.voters.size) return;
  const equal = `voters have identical data at revision ${revisionOf(pass, sound)}`;
  const gone = alarmsOf(membership, 'CORRUPT').find(({ memberId }) =>
    members.every(({ id }) => id !== memberId),
  );
  if (gone === undefined) {
    const remedy = sentences`clear the alarm with \`${command('alarm disarm CORRUPT')}\``;
    block(pass, 'corrupt', null, sentences`a CORRUPT alarm is active, but all ${equal}; ${remedy}`);
    return;
  }
  const args = { memberId: gone.memberId, alarm: 'CORRUPT' } as const;
  const reason = `the alarm refers to removed member ${gone.memberId}, and all remaining ${equal}`;
  order(pass, contact.seat, { kind: 'disarm', args }, reason);
}

function describeCause({ record }: Pass, { alarms: [alarm], refused }: Doubt): string {
  if (alarm !== undefined) return `a CORRUPT alarm was raised for member ${alarm}`;
  const seat = record.seats.find(({ id }) => id in refused);
  if (seat === undefined) return 'the voters have inconsistent data';
  return `${seat.slot} reports that its data is inconsistent with its peers`;
}

function describeWait(pass: Pass, { trusted = '' }: Doubt, verdict: Verdict | null): Message {
  const slot = seatById(pass, trusted)?.slot;
  if (slot !== undefined)
    return sentences`new members are filled from ${slot}. Replace each member that differs from it, first those that are down: \`${command('member replace SLOT')}\``;
  const why =
    verdict?.objection == null
      ? ' until a majority of the voters report the same data hash'
      : `, because ${verdict.objection}`;
  return sentences`cannot identify the corrupt member${why}. ${HOW_TO_DECIDE}`;
}
