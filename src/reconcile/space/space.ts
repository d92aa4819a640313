import { compareUint64 } from '../../protocol/identifiers.ts';
import type { Probe } from '../../protocol/member-status.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { objectionToDisturb, openDisruption } from '../cluster/disruption.ts';
import { type Membership, memberOf, type Witness } from '../members/membership.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  objectionToOrder,
  order,
  type Pass,
  wakeWithin,
} from '../pass.ts';
import { compactTo } from './compaction.ts';
import { judgeCorruption, startMajorityUnchecked } from './corruption.ts';

/*
 * etcd's database. Members are defragmented one at a time. If the database is full, everything that is harmless is done
 * once to free space, and the rest is reported to operators. The next step follows from the recorded stage and from
 * what members report.
 */

/** Alarms are disarmed when less than this part of the quota is in use; above it operators are warned. */
export const COMFORTABLE = 0.8;
/** A file of which less than this part is free is not worth a defragmentation. */
const FRAGMENTED = 0.2;
/** Rounds of one relief: before the compaction, after it, and for members that were away. */
const ROUNDS_MAX = 6;
/** The time limit for a compaction, and for an alarm to end. */
const STEP_MS_MAX = 120_000;
/** How long a compaction waits for an archive that is behind. Then only what it has is compacted. */
const ARCHIVE_MS_MAX = 10_000;
/** If this part of the bytes in use was freed since the relief stopped, it begins again. */
const FREED = 0.1;
/** Defragmentations of one round that may fail. */
const FAILURES_MAX = 3;
/** The name in `by` for what nobody asked for. */
export const ITSELF = 'etcd-mesos';

/** Nothing is in progress. */
export const NO_SPACE_WORK: SpaceRecord = { round: null, relief: null, hashes: null, disarm: null };

type DraftSpace = Draft<SpaceRecord>;
type Relief = NonNullable<DraftSpace['relief']>;

/** Takes the next step of everything that is in progress on the database. */
export function maintainSpace(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  const space: DraftSpace = record.space ?? { ...NO_SPACE_WORK };
  record.space = space;
  if (membership !== null) {
    judgeCorruption(pass, membership, space);
    disarmAsked(pass, membership, space);
    relieveNoSpace(pass, membership, space);
  } else startMajorityUnchecked(pass, space);
  defragmentNext(pass, membership, space);
  if (Object.values(space).every((part) => part === null)) record.space = null;
}

/** A round of defragmentations; `id` names its runs. */
export function newRound(
  pass: Pass,
  of: Pick<NonNullable<SpaceRecord['round']>, 'by' | 'reason' | 'forced' | 'slots'>,
): NonNullable<DraftSpace['round']> {
  const { by, reason, forced, slots } = of;
  const { freshId, wallMs: atMs } = pass.seen;
  return { id: `round-${freshId}`, by, reason, forced, slots: [...slots], atMs, begun: 0 };
}

// ---- one member after the other ----

function defragmentNext(pass: Pass, membership: Membership | null, space: DraftSpace): void {
  const { round } = space;
  if (round === null) return;
  const seats = seatsWithMember(pass, round.slots);
  const started = seats.length;
  round.slots = seats.filter((seat) => !wasDone(pass, round.id, seat)).map(({ slot }) => slot);
  if (round.slots.length === 0) space.round = null;
  else wakeWithin(pass, BUSY_WAKE_MS);
  if (space.round === null || pass.record.disruption !== null) return;
  if (round.begun >= started + FAILURES_MAX) {
    block(pass, 'defragment-given-up', null, `${round.slots.join(', ')} could not be defragmented`);
    space.round = null;
    return;
  }
  const next = seatsWithMember(pass, round.slots).toSorted(
    (one, other) => Number(leads(membership, one)) - Number(leads(membership, other)),
  )[0];
  if (next === undefined) return;
  const objection =
    objectionToOrder(pass, next, 'defragment') ??
    (round.forced ? null : objectionToDisturb(pass, membership, next));
  if (objection !== null) {
    block(pass, 'defragment-waits', next.slot, `to defragment ${next.slot} waits: ${objection}`);
    return;
  }
  const { by, reason, forced } = round;
  openDisruption(pass, next, { id: runOf(round.id, next), kind: 'defragment', by, reason, forced });
  round.begun += 1;
}

/** The ID of one member's run in a round: a run that was done is not repeated. */
function runOf(roundId: string, { slot }: DraftSeat): string {
  return `${roundId}-${slot}`;
}

function wasDone(pass: Pass, roundId: string, seat: DraftSeat): boolean {
  const isOpen = pass.record.disruption?.seat === seat.id;
  return !isOpen && pass.seen.members.get(seat.id)?.status?.space.defragmented === runOf(roundId, seat);
}

/** Seats of these slots that hold a member and are to keep it. */
function seatsWithMember(pass: Pass, slots: readonly string[]): DraftSeat[] {
  return pass.record.seats.filter(
    (seat) => slots.includes(seat.slot) && seat.lost === null && seat.data?.started === true,
  );
}

function leads(membership: Membership | null, seat: DraftSeat): boolean {
  if (membership === null) return false;
  const member = memberOf(membership, seat);
  return member !== undefined && member.id === membership.leaderId;
}

// ---- alarms ----

function alarmsOf(membership: Membership, name: 'NOSPACE' | 'CORRUPT'): Probe['alarms'] {
  return membership.speaker.probe.alarms.filter(({ alarm }) => alarm === name);
}

function disarm(pass: Pass, membership: Membership, name: 'NOSPACE' | 'CORRUPT', reason: string): void {
  const [first] = alarmsOf(membership, name);
  if (first === undefined) return;
  const args = { memberId: first.memberId, alarm: name };
  order(pass, membership.speaker.seat, { kind: 'disarm', args }, reason);
}

function disarmAsked(pass: Pass, membership: Membership, space: DraftSpace): void {
  const asked = space.disarm;
  if (asked === null) return;
  asked.waitedMs += pass.seen.elapsedMs;
  if (alarmsOf(membership, asked.alarm).length === 0 || asked.waitedMs >= STEP_MS_MAX) space.disarm = null;
  else disarm(pass, membership, asked.alarm, `${asked.by} has it disarmed`);
}

// ---- NOSPACE ----

interface Fill {
  readonly witness: Witness;
  readonly sizeBytes: number;
  readonly inUseBytes: number;
  readonly quotaBytes: number;
}

function fillsOf({ witnesses, set }: Membership): Fill[] {
  return witnesses
    .filter(({ probe }) => set.voters.has(probe.memberId))
    .map((witness) => ({
      witness,
      sizeBytes: witness.probe.dbSizeBytes,
      inUseBytes: witness.probe.dbSizeInUseBytes,
      quotaBytes: witness.seat.pinned.etcd.quotaBytes,
    }));
}

const isLarge = ({ sizeBytes, quotaBytes }: Fill): boolean => sizeBytes >= COMFORTABLE * quotaBytes;
const isFragmented = ({ sizeBytes, inUseBytes }: Fill): boolean =>
  sizeBytes - inUseBytes >= FRAGMENTED * sizeBytes;

/** Does everything that is harmless once to free space. If that is not enough, an operator has to decide. */
function relieveNoSpace(pass: Pass, membership: Membership, space: DraftSpace): void {
  if (alarmsOf(membership, 'NOSPACE').length === 0) {
    space.relief = null;
    return;
  }
  space.relief ??= newRelief(pass);
  const { relief } = space;
  const fills = fillsOf(membership);
  // While there is a CORRUPT alarm nothing is compacted, and the member that differs is about to be replaced.
  const isHeld = alarmsOf(membership, 'CORRUPT').length > 0;
  if (space.round !== null || fills.length === 0 || isHeld) return;
  wakeWithin(pass, BUSY_WAKE_MS);
  switch (relief.stage) {
    case 'found':
      enterStage(relief, 'defragmented');
      beginRound(
        pass,
        space,
        fills.filter((fill) => isLarge(fill) && isFragmented(fill)),
      );
      return;
    case 'defragmented':
      if (fills.some(isLarge)) compact(pass, membership, relief);
      else disarmAlarms(pass, membership, relief, fills);
      return;
    case 'compacted':
      // etcd 3.4 reports how much is free only after a write, and refuses writes now. So all large members are
      // defragmented.
      enterStage(relief, 'settled');
      beginRound(pass, space, fills.filter(isLarge));
      return;
    case 'settled': {
      // A member that was away has the same file as before.
      const left = fills.filter((fill) => isLarge(fill) && isFragmented(fill));
      const there = left.filter(({ witness }) => witness.seat.lost === null);
      if (there.length > 0 && relief.rounds < ROUNDS_MAX) beginRound(pass, space, there);
      // A lost member returns or is replaced, so there is no need for an operator yet.
      else if (there.length < left.length) blockNoSpace(pass, fills);
      else disarmAlarms(pass, membership, relief, fills);
      return;
    }
    case 'fruitless':
      relief.waitedMs += pass.seen.elapsedMs;
      if (wasFreed(relief, fills) || isDueAgain(relief, fills) || holdsMore(pass, membership, relief)) {
        space.relief = newRelief(pass);
      } else blockNoSpace(pass, fills);
      return;
  }
}

function newRelief(pass: Pass): Relief {
  const { wallMs: sinceMs } = pass.seen;
  return { sinceMs, stage: 'found', compactTo: null, waitedMs: 0, inUseBytes: 0, rounds: 0 };
}

function enterStage(relief: Relief, stage: Relief['stage']): void {
  relief.stage = stage;
  relief.waitedMs = 0;
}

function beginRound(pass: Pass, space: DraftSpace, fills: readonly Fill[]): void {
  if (fills.length === 0) return;
  if (space.relief !== null) space.relief.rounds += 1;
  const slots = fills.map(({ witness }) => witness.seat.slot);
  space.round = newRound(pass, { by: ITSELF, reason: 'writes are refused: NOSPACE', forced: false, slots });
}

/** Compacts up to the revisions that are always kept, and never beyond what an archive has. */
function compact(pass: Pass, membership: Membership, relief: Relief): void {
  if (relief.compactTo === null && relief.waitedMs < ARCHIVE_MS_MAX && isArchiveBehind(pass, membership)) {
    relief.waitedMs += pass.seen.elapsedMs;
    return;
  }
  relief.compactTo ??= compactionTarget(pass, membership);
  const { compactTo: revision } = relief;
  if (revision === null) {
    stopRelief(relief, fillsOf(membership));
    return;
  }
  relief.waitedMs += pass.seen.elapsedMs;
  const reason = `writes are refused: NOSPACE; the newest ${pass.spec.compactKeepRevisions} revisions are kept`;
  const isOver = relief.waitedMs >= STEP_MS_MAX || compactTo(pass, membership, revision, reason);
  if (isOver) enterStage(relief, 'compacted');
}

function compactionTarget(pass: Pass, membership: Membership): string | null {
  const { archive } = pass.seen;
  const window = windowOf(pass, membership);
  const bound = archive === null ? window : BigInt(archive.archivedRevision);
  const target = window < bound ? window : bound;
  return target > 0n ? target.toString() : null;
}

/** The newest revision that need not be kept. */
function windowOf(pass: Pass, { speaker }: Membership): bigint {
  return BigInt(speaker.probe.revision) - BigInt(pass.spec.compactKeepRevisions);
}

function isArchiveBehind(pass: Pass, membership: Membership): boolean {
  const { archive } = pass.seen;
  return archive !== null && BigInt(archive.archivedRevision) < windowOf(pass, membership);
}

function disarmAlarms(pass: Pass, membership: Membership, relief: Relief, fills: readonly Fill[]): void {
  const isEnough = fills.every(
    ({ inUseBytes, sizeBytes, quotaBytes }) =>
      inUseBytes < COMFORTABLE * quotaBytes && sizeBytes < quotaBytes * ((1 + COMFORTABLE) / 2),
  );
  relief.waitedMs += pass.seen.elapsedMs;
  if (!isEnough || relief.waitedMs >= STEP_MS_MAX) stopRelief(relief, fills);
  else disarm(pass, membership, 'NOSPACE', `less than ${COMFORTABLE * 100} % of the quota is in use`);
}

function stopRelief(relief: Relief, fills: readonly Fill[]): void {
  enterStage(relief, 'fruitless');
  relief.inUseBytes = Math.max(0, ...fills.map(({ inUseBytes }) => inUseBytes));
}

/** Keys were deleted, somebody compacted, or the quota was raised: more space can be freed. */
function wasFreed(relief: Relief, fills: readonly Fill[]): boolean {
  return fills.every(
    ({ inUseBytes, quotaBytes }) =>
      inUseBytes < COMFORTABLE * quotaBytes && inUseBytes <= (1 - FREED) * relief.inUseBytes,
  );
}

/** There is enough space, but the alarm stayed: a member was away, or an order had no answer. */
function isDueAgain(relief: Relief, fills: readonly Fill[]): boolean {
  const isFree = fills.every(({ inUseBytes, quotaBytes }) => inUseBytes < COMFORTABLE * quotaBytes);
  return isFree && relief.waitedMs >= STEP_MS_MAX;
}

/** The archive was behind and prevented a compaction, and now it has more. */
function holdsMore(pass: Pass, membership: Membership, { waitedMs, compactTo }: Relief): boolean {
  if (pass.seen.archive === null || waitedMs < STEP_MS_MAX) return false;
  const target = compactionTarget(pass, membership);
  return target !== null && (compactTo === null || compareUint64(target, compactTo) > 0);
}

function blockNoSpace(pass: Pass, fills: readonly Fill[]): void {
  const full = fills.toSorted(
    (one, other) => other.inUseBytes / other.quotaBytes - one.inUseBytes / one.quotaBytes,
  );
  const [worst] = full;
  if (worst === undefined) return;
  const { witness, inUseBytes, quotaBytes } = worst;
  const share = Math.round((100 * inUseBytes) / quotaBytes);
  block(
    pass,
    'no-space',
    witness.seat.slot,
    `etcd refuses writes: ${share} % of the quota is in use, and no more can be freed without an operator. ` +
      '`etcd-mesos space` shows the largest prefixes: delete keys or raise --quota-backend-bytes, then `etcd-mesos defragment`',
  );
}
