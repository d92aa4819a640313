import { command, type Message, option, sentences } from '../../base/message.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import { extraScanMs } from '../../protocol/long-scans.ts';
import { neededDiskMb } from '../../protocol/options/disk-and-memory.ts';
import type { SpaceRecord } from '../../protocol/record/open-changes.ts';
import { riskToQuorum } from '../cluster/disruption.ts';
import { isInService } from '../in-service.ts';
import { alarmsOf, type Membership } from '../members/membership.ts';
import { BUSY_WAKE_MS, block, order, type Pass, wakeWithin } from '../pass.ts';
import { ARCHIVE_MS_MAX, compactTo, heldRevisionOf } from './compaction.ts';
import { handleCorruption } from './corruption.ts';
import { noteMoveFence } from './move-fence.ts';
import { BY_SCHEDULER, type DraftSpace, defragmentNext, dropRound, newRound } from './rounds.ts';
import { defragmentAtThreshold } from './threshold.ts';
import { type DbUsage, isLarge, QUOTA_WARNING_RATIO, usagesOf } from './usage.ts';

/*
 * Manages space in etcd's database. Members are defragmented one at a time. If the database is full, the scheduler
 * defragments and compacts it. If these steps free too little space, the scheduler reports the problem to operators.
 */

/** Defragmentation is worthwhile only if at least this fraction of the database file is free. */
const FRAGMENTED = 0.2;
/** The maximum number of defragmentation rounds for one NOSPACE alarm. A round defragments each member at most once. */
const ROUNDS_MAX = 6;
/** Later rounds wait, because leases that keep expiring must not keep an update of the quota from its turn. */
const PROMPT_ROUNDS_MAX = 3;
/** Timeout for compacting and for disarming an alarm. */
const STEP_MS_MAX = 120_000;
/** The pause before an attempt that needs no defragmentation. */
const DISARM_AGAIN_MS = 5_000;
/** After a failed attempt to clear a NOSPACE alarm, usage must drop by this fraction to trigger another attempt. */
const FREED = 0.1;
const RELIEF_REASON = 'etcd is rejecting writes because of a NOSPACE alarm';

export const NO_SPACE_WORK: SpaceRecord = { round: null, relief: null, hashes: null, disarm: null };

type Relief = NonNullable<DraftSpace['relief']>;

/** Advances any corruption check, alarm handling or defragmentation in progress. */
export function maintainSpace(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  const space: DraftSpace = record.space ?? { ...NO_SPACE_WORK };
  record.space = space;
  noteMoveFence(pass, membership);
  handleCorruption(pass, membership, space);
  if (membership !== null) {
    disarmOnRequest(pass, membership, space);
    defragmentAtThreshold(pass, membership, space);
    relieveNoSpace(pass, membership, space);
  }
  // Deleted keys take space until they are compacted, so the compaction goes first.
  if (membership === null || !isCompacting(membership, space)) defragmentNext(pass, membership, space);
  if (Object.values(space).every((part) => part === null)) record.space = null;
}

// ---- alarms ----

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

const isFragmented = ({ sizeBytes, inUseBytes }: DbUsage): boolean =>
  sizeBytes - inUseBytes >= FRAGMENTED * sizeBytes;

/** Handles a NOSPACE alarm by defragmenting and compacting. If that frees too little, an operator must intervene. */
function relieveNoSpace(pass: Pass, membership: Membership, space: DraftSpace): void {
  if (alarmsOf(membership, 'NOSPACE').length === 0) {
    space.relief = null;
    dropRound(pass, space, RELIEF_REASON);
    return;
  }
  space.relief ??= newRelief(pass);
  const { relief } = space;
  const usages = usagesOf(membership);
  if (usages.length === 0 || isCorrupt(membership)) return;
  if (space.round !== null && !isCompacting(membership, space)) {
    awaitRound(pass, membership, space, space.round);
    return;
  }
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
      else enterStage(relief, 'settled');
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
      const available = left.filter(({ witness }) => isInService(pass, witness.seat));
      if (available.length > 0 && relief.rounds < ROUNDS_MAX) beginRound(pass, space, available);
      // A fragmented database is on an abandoned seat. Keep the alarm active until the member returns or is replaced.
      else if (available.length < left.length) blockNoSpace(pass, membership, EXHAUSTED);
      else if (!isEnough(usages) && relief.rounds < PROMPT_ROUNDS_MAX && hasHistory(membership, relief))
        aimAt(relief, membership.contact.probe.revision);
      else disarmAlarms(pass, membership, relief, usages);
      return;
    }
    case 'fruitless':
      relief.waitedMs += pass.seen.elapsedMs;
      if (wasFreed(relief, usages) || isDueAgain(relief, usages)) space.relief = newRelief(pass);
      else if (relief.waitedMs >= STEP_MS_MAX && relief.rounds < ROUNDS_MAX && hasHistory(membership, relief))
        aimAt(relief, compactionTarget(pass, membership, relief));
      else blockNoSpace(pass, membership, EXHAUSTED);
      return;
  }
}

/**
 * Under NOSPACE, an operator's defragmentation begins with a compaction of what was deleted since the last one.
 * @param forcedBy who allows the attempt to defragment members that the quorum needs
 */
export function retryRelief(pass: Pass, membership: Membership, forcedBy: string | null): void {
  const relief = pass.record.space?.relief;
  if (relief == null) return;
  if (forcedBy !== null) relief.forcedBy = forcedBy;
  relief.rounds = 0;
  if (relief.compactTo !== null || relief.stage === 'fruitless')
    aimAt(relief, compactionTarget(pass, membership, relief));
}

/** While a CORRUPT alarm is active, compaction waits until the corrupt member has been replaced. */
const isCorrupt = (membership: Membership): boolean => alarmsOf(membership, 'CORRUPT').length > 0;

function isCompacting(membership: Membership, { relief }: DraftSpace): boolean {
  if (relief === null || isCorrupt(membership)) return false;
  return relief.stage === 'compacted' || (relief.stage === 'defragmented' && relief.compactTo !== null);
}

function awaitRound(
  pass: Pass,
  membership: Membership,
  space: DraftSpace,
  round: NonNullable<DraftSpace['round']>,
): void {
  if (pass.record.disruption !== null || round.forced) return;
  const usages = usagesOf(membership);
  const isUnsafe = ({ witness: { seat } }: DbUsage): boolean =>
    round.slots.includes(seat.slot) && riskToQuorum(pass, membership, seat) !== null;
  // The quota may have been raised meanwhile.
  if (!usages.some(isLarge)) dropRound(pass, space, RELIEF_REASON);
  else if (usages.some(isUnsafe))
    blockNoSpace(pass, membership, 'a defragmentation would interrupt the quorum');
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
  if (usages.length === 0 || space.round !== null) return;
  if (space.relief !== null) space.relief.rounds += 1;
  const slots = usages.map(({ witness }) => witness.seat.slot);
  space.round = newRound(pass, {
    by: space.relief?.forcedBy ?? BY_SCHEDULER,
    reason: RELIEF_REASON,
    forced: space.relief?.forcedBy !== undefined,
    slots,
  });
}

function aimAt(relief: Relief, revision: string): void {
  enterStage(relief, 'defragmented');
  relief.compactTo = revision;
}

/** Whether there are revisions after the last compaction. Under NOSPACE, only deletions add any. */
function hasHistory({ contact }: Membership, relief: Relief): boolean {
  return compareUint64(contact.probe.revision, relief.compactTo ?? '0') > 0;
}

function compact(pass: Pass, membership: Membership, relief: Relief): void {
  relief.compactTo ??= compactionTarget(pass, membership, relief);
  const { compactTo: revision } = relief;
  relief.waitedMs += pass.seen.elapsedMs;
  if (relief.waitedMs < ARCHIVE_MS_MAX && heldRevisionOf(pass, revision) !== revision) return;
  const reason = 'compacting to clear a NOSPACE alarm';
  const limitMs = STEP_MS_MAX + extraScanMs(...membership.witnesses.map(({ probe }) => probe));
  const isOver = relief.waitedMs >= limitMs || compactTo(pass, membership, revision, reason);
  if (isOver) enterStage(relief, 'compacted');
}

/** Keeps the latest `compactKeepRevisions` revisions, unless there is nothing before them. */
function compactionTarget(pass: Pass, membership: Membership, relief: Relief): string {
  const window = windowOf(pass, membership);
  return window >= BigInt(relief.compactTo ?? 1) ? String(window) : membership.contact.probe.revision;
}

/** Returns the highest revision that can be compacted while keeping the latest `compactKeepRevisions` revisions. */
function windowOf(pass: Pass, { contact }: Membership): bigint {
  return BigInt(contact.probe.revision) - BigInt(pass.spec.compactKeepRevisions);
}

function isEnough(usages: readonly DbUsage[]): boolean {
  return usages.every(
    ({ inUseBytes, sizeBytes, quotaBytes }) =>
      inUseBytes < QUOTA_WARNING_RATIO * quotaBytes &&
      sizeBytes < quotaBytes * ((1 + QUOTA_WARNING_RATIO) / 2),
  );
}

function disarmAlarms(pass: Pass, membership: Membership, relief: Relief, usages: readonly DbUsage[]): void {
  relief.waitedMs += pass.seen.elapsedMs;
  if (!isEnough(usages) || relief.waitedMs >= STEP_MS_MAX) stopRelief(relief, usages);
  else disarm(pass, membership, 'NOSPACE', `less than ${QUOTA_WARNING_RATIO * 100} % of the quota is in use`);
}

function stopRelief(relief: Relief, usages: readonly DbUsage[]): void {
  enterStage(relief, 'fruitless');
  delete relief.forcedBy;
  relief.inUseBytes = Math.max(0, ...usages.map(({ inUseBytes }) => inUseBytes));
}

/** Whether usage has dropped enough to try clearing the alarm again, for example because keys were deleted. */
function wasFreed(relief: Relief, usages: readonly DbUsage[]): boolean {
  return usages.every(
    ({ inUseBytes, quotaBytes }) =>
      inUseBytes < QUOTA_WARNING_RATIO * quotaBytes && inUseBytes <= (1 - FREED) * relief.inUseBytes,
  );
}

/** Whether to try clearing the alarm again. This needs enough free space, as after the quota was raised. */
function isDueAgain(relief: Relief, usages: readonly DbUsage[]): boolean {
  const isFree = usages.every(({ inUseBytes, quotaBytes }) => inUseBytes < QUOTA_WARNING_RATIO * quotaBytes);
  return isFree && relief.waitedMs >= (usages.some(isLarge) ? STEP_MS_MAX : DISARM_AGAIN_MS);
}

const EXHAUSTED = 'no more space can be freed automatically';

function blockNoSpace(pass: Pass, membership: Membership, why: string): void {
  const usages = usagesOf(membership);
  const full = usages.toSorted(
    (one, other) => other.inUseBytes / other.quotaBytes - one.inUseBytes / one.quotaBytes,
  );
  const [worst] = full;
  if (worst === undefined) return;
  const { witness, inUseBytes, quotaBytes } = worst;
  const share = Math.round((100 * inUseBytes) / quotaBytes);
  const isRisky = usages.some((usage) => riskToQuorum(pass, membership, usage.witness.seat) !== null);
  const defragment = command(isRisky ? 'defragment --force' : 'defragment');
  const deleting = sentences`Delete keys (kubectl cannot delete a namespace now), then run \`${defragment}\``;

  const isAlone = membership.set.voters.size === 1;
  const update = isAlone ? sentences`, then run \`${command('update start --force')}\`` : '';
  const raising = isAlone || !isRisky ? sentences`. Or set ${largerSizes(pass, quotaBytes)}${update}` : '';

  const message = sentences`etcd refuses writes: ${share} % of the quota is in use, and ${why}. ${deleting}${raising}`;
  block(pass, 'no-space', witness.seat.slot, message);
}

/** A volume for three copies of the database holds two of this much more, so the members need not move first. */
const QUOTA_STEP = 1.5;

/** The options refuse a larger quota without the disk for it. The package's keys take no units. */
function largerSizes({ spec }: Pass, quotaBytes: number): Message {
  const larger = Math.ceil(QUOTA_STEP * quotaBytes);
  const diskMb = neededDiskMb(null, larger);

  const quota = option('--quota-backend-bytes', String(larger));
  return diskMb > spec.resources.diskMb ? sentences`${quota} and ${option('--disk', String(diskMb))}` : quota;
}
