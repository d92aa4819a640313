import { compareUint64 } from '../../protocol/identifiers.ts';
import type { Probe } from '../../protocol/member-status.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { objectionToDisruption, openDisruption } from '../cluster/disruption.ts';
import { leaderLast, type Membership, type Witness } from '../members/membership.ts';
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
import { handleCorruption, startMajorityUnchecked } from './corruption.ts';

/*
 * Manages space in etcd's database. Members are defragmented one at a time. If the database is full, the scheduler
 * defragments and compacts it. If these steps free too little space, the scheduler reports the problem to operators.
 */

/** While usage is above this fraction of the quota, the scheduler warns and does not disarm a NOSPACE alarm. */
export const QUOTA_WARNING_RATIO = 0.8;
/** Defragmentation is worthwhile only if at least this fraction of the database file is free. */
const FRAGMENTED = 0.2;
/** The maximum number of defragmentation rounds for one NOSPACE alarm. A round defragments each member at most once. */
const ROUNDS_MAX = 6;
/** Timeout for compacting and for disarming an alarm. */
const STEP_MS_MAX = 120_000;
/** How long to wait for the archive to catch up. After this time, only the archived revisions are compacted. */
const ARCHIVE_MS_MAX = 10_000;
/** After a failed attempt to clear a NOSPACE alarm, usage must drop by this fraction to trigger another attempt. */
const FREED = 0.1;
/** Maximum number of failed defragmentations per round. */
const FAILURES_MAX = 3;
/** The name recorded as the requester of operations that the scheduler starts automatically. */
export const BY_SCHEDULER = 'etcd-mesos';

export const NO_SPACE_WORK: SpaceRecord = { round: null, relief: null, hashes: null, disarm: null };

type DraftSpace = Draft<SpaceRecord>;
type Relief = NonNullable<DraftSpace['relief']>;

/** Advances any corruption check, alarm handling or defragmentation in progress. */
export function maintainSpace(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  const space: DraftSpace = record.space ?? { ...NO_SPACE_WORK };
  record.space = space;
  if (membership !== null) {
    handleCorruption(pass, membership, space);
    disarmOnRequest(pass, membership, space);
    relieveNoSpace(pass, membership, space);
  } else startMajorityUnchecked(pass, space);
  defragmentNext(pass, membership, space);
  if (Object.values(space).every((part) => part === null)) record.space = null;
}

/** Creates a round that defragments the member in each of the given slots once. */
export function newRound(
  pass: Pass,
  options: Pick<NonNullable<SpaceRecord['round']>, 'by' | 'reason' | 'forced' | 'slots'>,
): NonNullable<DraftSpace['round']> {
  const { by, reason, forced, slots } = options;
  const { freshId, wallMs: atMs } = pass.seen;
  return { id: `round-${freshId}`, by, reason, forced, slots: [...slots], atMs, begun: 0 };
}

// ---- defragmentation ----

function defragmentNext(pass: Pass, membership: Membership | null, space: DraftSpace): void {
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
    return;
  }
  const [next] = leaderLast(membership, seatsWithMember(pass, round.slots));
  if (next === undefined) return;
  const objection =
    objectionToOrder(pass, next, 'defragment') ??
    (round.forced ? null : objectionToDisruption(pass, membership, next));
  if (objection !== null) {
    block(pass, 'defragment-waits', next.slot, `cannot defragment ${next.slot} yet: ${objection}`);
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

/** Returns the seats of the given slots, except seats that are abandoned or have no member. */
function seatsWithMember(pass: Pass, slots: readonly string[]): DraftSeat[] {
  return pass.record.seats.filter(
    (seat) => slots.includes(seat.slot) && seat.lost === null && seat.data?.started === true,
  );
}

// ---- alarms ----

function alarmsOf(membership: Membership, name: 'NOSPACE' | 'CORRUPT'): Probe['alarms'] {
  return membership.contact.probe.alarms.filter(({ alarm }) => alarm === name);
}

function disarm(pass: Pass, membership: Membership, name: 'NOSPACE' | 'CORRUPT', reason: string): void {
  const [first] = alarmsOf(membership, name);
  if (first === undefined) return;
  const args = { memberId: first.memberId, alarm: name };
  order(pass, membership.contact.seat, { kind: 'disarm', args }, reason);
}

function disarmOnRequest(pass: Pass, membership: Membership, space: DraftSpace): void {
  const request = space.disarm;
  if (request === null) return;
  request.waitedMs += pass.seen.elapsedMs;
  if (alarmsOf(membership, request.alarm).length === 0 || request.waitedMs >= STEP_MS_MAX)
    space.disarm = null;
  else disarm(pass, membership, request.alarm, `requested by ${request.by}`);
}

// ---- NOSPACE ----

interface DbUsage {
  readonly witness: Witness;
  readonly sizeBytes: number;
  readonly inUseBytes: number;
  readonly quotaBytes: number;
}

function usagesOf({ witnesses, set }: Membership): DbUsage[] {
  return witnesses
    .filter(({ probe }) => set.voters.has(probe.memberId))
    .map((witness) => ({
      witness,
      sizeBytes: witness.probe.dbSizeBytes,
      inUseBytes: witness.probe.dbSizeInUseBytes,
      quotaBytes: witness.seat.pinned.etcd.quotaBytes,
    }));
}

const isLarge = ({ sizeBytes, quotaBytes }: DbUsage): boolean =>
  sizeBytes >= QUOTA_WARNING_RATIO * quotaBytes;
const isFragmented = ({ sizeBytes, inUseBytes }: DbUsage): boolean =>
  sizeBytes - inUseBytes >= FRAGMENTED * sizeBytes;

/** Handles a NOSPACE alarm by defragmenting and compacting. If that frees too little, an operator must intervene. */
function relieveNoSpace(pass: Pass, membership: Membership, space: DraftSpace): void {
  if (alarmsOf(membership, 'NOSPACE').length === 0) {
    space.relief = null;
    return;
  }
  space.relief ??= newRelief(pass);
  const { relief } = space;
  const usages = usagesOf(membership);
  // While a CORRUPT alarm is active, postpone compaction until the corrupt member has been replaced.
  const isHeld = alarmsOf(membership, 'CORRUPT').length > 0;
  if (space.round !== null || usages.length === 0 || isHeld) return;
  wakeWithin(pass, BUSY_WAKE_MS);
  switch (relief.stage) {
    case 'found':
      enterStage(relief, 'defragmented');
      beginRound(
        pass,
        space,
        usages.filter((usage) => isLarge(usage) && isFragmented(usage)),
      );
      return;
    case 'defragmented':
      if (usages.some(isLarge)) compact(pass, membership, relief);
      else disarmAlarms(pass, membership, relief, usages);
      return;
    case 'compacted':
      // Defragment every database that is near its quota, even if it does not appear fragmented. The reported usage may
      // be wrong, because etcd 3.4 does not update it while writes are blocked.
      enterStage(relief, 'settled');
      beginRound(pass, space, usages.filter(isLarge));
      return;
    case 'settled': {
      // Find databases that are still fragmented, for example because a member was down during defragmentation.
      const left = usages.filter((usage) => isLarge(usage) && isFragmented(usage));
      const available = left.filter(({ witness }) => witness.seat.lost === null);
      if (available.length > 0 && relief.rounds < ROUNDS_MAX) beginRound(pass, space, available);
      // A fragmented database is on an abandoned seat. Keep the alarm active until the member returns or is replaced.
      else if (available.length < left.length) blockNoSpace(pass, usages);
      else disarmAlarms(pass, membership, relief, usages);
      return;
    }
    case 'fruitless':
      relief.waitedMs += pass.seen.elapsedMs;
      if (
        wasFreed(relief, usages) ||
        isDueAgain(relief, usages) ||
        hasArchiveAdvanced(pass, membership, relief)
      ) {
        space.relief = newRelief(pass);
      } else blockNoSpace(pass, usages);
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

function beginRound(pass: Pass, space: DraftSpace, usages: readonly DbUsage[]): void {
  if (usages.length === 0) return;
  if (space.relief !== null) space.relief.rounds += 1;
  const slots = usages.map(({ witness }) => witness.seat.slot);
  space.round = newRound(pass, {
    by: BY_SCHEDULER,
    reason: 'etcd is rejecting writes because of a NOSPACE alarm',
    forced: false,
    slots,
  });
}

/** Compacts etcd's history. Keeps the latest `compactKeepRevisions` revisions and any that are not archived yet. */
function compact(pass: Pass, membership: Membership, relief: Relief): void {
  if (relief.compactTo === null && relief.waitedMs < ARCHIVE_MS_MAX && isArchiveBehind(pass, membership)) {
    relief.waitedMs += pass.seen.elapsedMs;
    return;
  }
  relief.compactTo ??= compactionTarget(pass, membership);
  const { compactTo: revision } = relief;
  if (revision === null) {
    stopRelief(relief, usagesOf(membership));
    return;
  }
  relief.waitedMs += pass.seen.elapsedMs;
  const reason = `compacting to clear a NOSPACE alarm, keeping at least the latest ${pass.spec.compactKeepRevisions} revisions`;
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

/** Returns the highest revision that can be compacted while keeping the latest `compactKeepRevisions` revisions. */
function windowOf(pass: Pass, { contact }: Membership): bigint {
  return BigInt(contact.probe.revision) - BigInt(pass.spec.compactKeepRevisions);
}

function isArchiveBehind(pass: Pass, membership: Membership): boolean {
  const { archive } = pass.seen;
  return archive !== null && BigInt(archive.archivedRevision) < windowOf(pass, membership);
}

function disarmAlarms(pass: Pass, membership: Membership, relief: Relief, usages: readonly DbUsage[]): void {
  const isEnough = usages.every(
    ({ inUseBytes, sizeBytes, quotaBytes }) =>
      inUseBytes < QUOTA_WARNING_RATIO * quotaBytes &&
      sizeBytes < quotaBytes * ((1 + QUOTA_WARNING_RATIO) / 2),
  );
  relief.waitedMs += pass.seen.elapsedMs;
  if (!isEnough || relief.waitedMs >= STEP_MS_MAX) stopRelief(relief, usages);
  else disarm(pass, membership, 'NOSPACE', `less than ${QUOTA_WARNING_RATIO * 100} % of the quota is in use`);
}

function stopRelief(relief: Relief, usages: readonly DbUsage[]): void {
  enterStage(relief, 'fruitless');
  relief.inUseBytes = Math.max(0, ...usages.map(({ inUseBytes }) => inUseBytes));
}

/** Whether usage has dropped enough to try clearing the alarm again, for example because keys were deleted. */
function wasFreed(relief: Relief, usages: readonly DbUsage[]): boolean {
  return usages.every(
    ({ inUseBytes, quotaBytes }) =>
      inUseBytes < QUOTA_WARNING_RATIO * quotaBytes && inUseBytes <= (1 - FREED) * relief.inUseBytes,
  );
}

/** Whether it is time to try clearing the alarm again. This applies only if there is enough free space. */
function isDueAgain(relief: Relief, usages: readonly DbUsage[]): boolean {
  const isFree = usages.every(({ inUseBytes, quotaBytes }) => inUseBytes < QUOTA_WARNING_RATIO * quotaBytes);
  return isFree && relief.waitedMs >= STEP_MS_MAX;
}

/** Whether a lagging archive has advanced, so that more revisions can now be compacted. */
function hasArchiveAdvanced(pass: Pass, membership: Membership, { waitedMs, compactTo }: Relief): boolean {
  if (pass.seen.archive === null || waitedMs < STEP_MS_MAX) return false;
  const target = compactionTarget(pass, membership);
  return target !== null && (compactTo === null || compareUint64(target, compactTo) > 0);
}

function blockNoSpace(pass: Pass, usages: readonly DbUsage[]): void {
  const full = usages.toSorted(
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
    `etcd refuses writes: ${share} % of the quota is in use, and no more space can be freed automatically. ` +
      '`etcd-mesos space` shows the largest key prefixes. Delete keys or raise --quota-backend-bytes, ' +
      'then run `etcd-mesos defragment`',
  );
}
