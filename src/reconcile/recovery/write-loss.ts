import { formatAge } from '../../base/duration.ts';
import { untestedOf } from '../../protocol/etcd-versions.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import { isMove, type Recovery, type WriteLoss } from '../../protocol/record/recovery.ts';
import type { RecoveryChoice } from '../../protocol/recovery/outlook.ts';
import { timesOf } from '../clocks.ts';
import { areVotersKnown, mayHaveQuorumWithout } from '../cluster/voters.ts';
import { isCorrupt } from '../losses.ts';
import { mustRaiseRevision } from '../members/drafts.ts';
import { type DraftSeat, nameOf, type Pass, seatById } from '../pass.ts';
import { PLACE_WORDS } from '../places/sight.ts';
import { archiveEndOf, unreadBeside } from '../places/survey.ts';
import { isTooOldForRecovery } from '../versions/older-supervisors.ts';
import type { MemberFate } from './fates.ts';
import { earlierDiskChoices } from './old-sources.ts';
import { disksCoveredBy, isRejected, sourceSeatOf } from './sources.ts';
import { stoppedAtMsOf } from './stops.ts';
import { rejectsData } from './waiting.ts';

/* Calculates which acknowledged writes a recovery may lose (invariants S7 and E1). */

type Risk = Pick<RecoveryChoice, 'loss' | 'estimateMs'>;

/** The end of the loss bound. Until the old cluster is known to have stopped, that is the present moment. */
export function servedUntilMsOf(pass: Pass): number {
  return stoppedAtMsOf(pass) ?? pass.seen.wallMs;
}

/** An estimate is left out unless it is this much shorter than the bound. */
const ESTIMATE_GAIN_MS_MIN = 1_000;

/**
 * @param disks the seats whose intact logs are contained in the recovered data
 * @param revision the last committed revision in the recovered data, or `null` if unknown
 */
function riskOf(pass: Pass, disks: readonly DraftSeat[], revision: string | null): Risk {
  if (mustRaiseRevision(pass)) return { loss: { kind: 'possible', boundMs: null } };
  const { outage } = pass.record;
  const logs = disks.map(({ id }) => id);
  if (logs.length > 0 && areVotersKnown(pass) && !mayHaveQuorumWithout(pass, logs))
    return { loss: { kind: 'complete' } };
  const isIncluded = (other: string): boolean => revision !== null && compareUint64(other, revision) <= 0;
  const samples = outage?.revisions ?? [];
  const currentAtMs = [
    ...logs.flatMap((id) => outage?.upToDateAtMs[id] ?? []),
    ...samples.filter((one) => isIncluded(one.revision)).map(({ atMs }) => atMs),
  ];
  const endMs = servedUntilMsOf(pass);
  const boundMs = periodUntil(endMs, currentAtMs);
  // The time of the last archived write proves nothing, because the archive may have been lagging.
  const archivedAtMs = isIncluded(knownRevisionOf(pass)) ? archiveEndOf(pass)?.restorable?.atMs : null;
  const likelyAtMs = boundMs === null && archivedAtMs != null ? [archivedAtMs] : currentAtMs;
  const estimateMs = periodUntil(Math.min(endMs, outage?.servedUntilMs ?? endMs), likelyAtMs);
  const loss = { kind: 'possible', boundMs } as const;
  const isShorter = estimateMs !== null && (boundMs ?? Infinity) - estimateMs >= ESTIMATE_GAIN_MS_MIN;
  return isShorter ? { loss, estimateMs } : { loss };
}

/** Returns the time from the latest start to `endMs`. A start after the end is ignored, as only a wrong clock has one. */
function periodUntil(endMs: number, startsMs: readonly number[]): number | null {
  const earlier = startsMs.filter((atMs) => atMs <= endMs);
  return earlier.length === 0 ? null : Math.ceil(endMs - Math.max(...earlier));
}

/** The highest revision that a member has reported or that the archive contains. */
export function knownRevisionOf(pass: Pass): string {
  return highestUint64([
    pass.record.outage?.knownRevision ?? '0',
    archiveEndOf(pass)?.highestRevision ?? '0',
    pass.seen.archive?.archivedRevision ?? '0',
  ]);
}

const FLOOR_SINCE_MS = Date.UTC(2026, 0, 1);
const FLOOR_MAX = 2 ** 52;

/**
 * Returns the revision above which a new epoch must begin if writes may be lost. A record that was rebuilt and has never
 * seen a quorum may not know of earlier recoveries. Only the date outgrows those: by one revision a microsecond.
 */
export function revisionToExceed(pass: Pass, recovery: Recovery): string {
  const { source, voters } = pass.record.epoch;
  if (source.kind === 'adopted' && voters === undefined) {
    const sinceMs = Math.floor(timesOf(pass.seen).commonMs) - FLOOR_SINCE_MS;
    recovery.floor ??= String(Math.min(Math.max(0, sinceMs * 1000), FLOOR_MAX));
  }
  return highestUint64([knownRevisionOf(pass), recovery.floor ?? '0']);
}

/**
 * Returns the possible write loss for the recovery's chosen source. The result is final once the data file is built.
 */
export function lossOfRecovery(pass: Pass, recovery: Recovery): WriteLoss {
  return riskOfRecovery(pass, recovery).loss;
}

export function riskOfRecovery(pass: Pass, recovery: Recovery): Risk {
  // A move is committed only if the data equals the old cluster's (rule M3).
  if (recovery.kind !== 'quorum-loss') return { loss: { kind: isMove(recovery) ? 'complete' : 'requested' } };
  return riskOf(pass, recoveredDisksOf(pass, recovery), recovery.file?.committedRevision ?? null);
}

/** The times at which a disk and a revision were current are noted a few seconds apart. */
const NOTED_APART_MS = 5_000;

/** Changes to users and roles have no revision, so only a disk can prove since when none of them is missing. */
export function mayLoseOlderUsers(pass: Pass, recovery: Recovery): boolean {
  const { loss } = riskOfRecovery(pass, recovery);
  const { loss: byDisks } = riskOf(pass, recoveredDisksOf(pass, recovery), null);
  if (loss.kind !== 'possible' || byDisks.kind !== 'possible') return false;
  return (byDisks.boundMs ?? Infinity) > (loss.boundMs ?? 0) + NOTED_APART_MS;
}

function recoveredDisksOf(pass: Pass, recovery: Recovery): readonly DraftSeat[] {
  const intact = disksCoveredBy(recovery.members, sourceSeatOf(recovery)).filter(
    ({ log }) => log?.damage === null,
  );
  return intact.flatMap(({ seat }) => seatById(pass, seat) ?? []);
}

/** Lists the possible sources, best first. Their losses do not rely on a disk that etcd rejects. */
export function choicesOf(pass: Pass, fates: readonly MemberFate[]): RecoveryChoice[] {
  return listChoices(pass, fates, (member) => !rejectsData(member));
}

/** Returns the best source, and its loss if every disk can be salvaged. Only a recovery can find that out. */
export function bestCaseOf(pass: Pass, fates: readonly MemberFate[]): RecoveryChoice | undefined {
  return listChoices(pass, fates, () => true)[0];
}

/** @param isReliable whether to count on a disk, unless it is known to be damaged */
function listChoices(
  pass: Pass,
  fates: readonly MemberFate[],
  isReliable: (member: MemberFate) => boolean,
): RecoveryChoice[] {
  const { recovery } = pass.record;
  const logOf = ({ seat }: MemberFate) => recovery?.members.find((member) => member.seat === seat.id)?.log;
  const readable = fates
    .filter((fate) => mayHoldData(pass, fate))
    .filter((member) => logOf(member)?.last !== null && !isRejected(recovery, member.seat.id));
  const usable = readable.filter(({ seat }) => !isCorrupt(seat));
  const intact = usable.filter(
    (member) => (member.isElsewhere || member.status?.dataProblem === null) && logOf(member)?.damage == null,
  );
  const disks = intact.filter(isReliable).map(({ seat }) => seat);
  const revision = archiveEndOf(pass)?.restorable?.revision ?? null;
  const names = usable.map(({ seat }) => nameOf(seat)).join(', ');
  const onDisk = usable.length === 1 ? `the disk of ${names}` : `the most advanced disk of ${names}`;
  const { name = 'archive', hasWaiting = false } = archiveEndOf(pass) ?? {};
  const unread = unreadBeside(pass);
  const place = `${PLACE_WORDS[name]}${hasWaiting ? ' and the spool' : ''}`;
  const archived = `${place} up to revision ${revision}${unread === null ? '' : ` (${unread})`}`;
  const choices: RecoveryChoice[] = usable.length === 0 ? [...earlierDiskChoices(pass)] : [];
  if (usable.length > 0 && archiveEndOf(pass) !== null) {
    const keeps = `${onDisk}, plus ${revision === null ? 'any later revisions in the archive' : archived}`;
    choices.push({ source: 'all', keeps, ...riskOf(pass, disks, revision) });
  }
  if (usable.length > 0) choices.push({ source: 'disks', keeps: onDisk, ...riskOf(pass, disks, null) });
  if (revision !== null && !isRejected(recovery, 'archive')) {
    choices.push({ source: 'archive', keeps: archived, ...riskOf(pass, [], revision) });
  }
  // A rejected source may have been repaired since, so offer it again.
  const hasRejectedDisk = usable.length === 0 && fates.some(({ seat }) => isRejected(recovery, seat.id));
  if (revision !== null) {
    const again = { ...riskOf(pass, [], revision), retry: true } as const;
    if (hasRejectedDisk)
      choices.push({ source: 'all', keeps: `a rejected disk, plus ${archived}, tried again`, ...again });
    if (isRejected(recovery, 'archive'))
      choices.push({ source: 'archive', keeps: `${archived}, tried again`, ...again });
  }
  const loss = { kind: 'possible', boundMs: null } as const;
  // If the rejected disk disagrees with the archive, the archive may be wrong. Try that before a corrupt disk.
  if (hasRejectedDisk && (recovery?.choice === 'all' || readable.length === 0)) {
    const keeps = 'the data on a rejected disk, tried again without the archive';
    choices.push({ source: 'disks', keeps, loss, retry: true });
  } else if (usable.length === 0 && readable.length > 0)
    choices.push({ source: 'disks', keeps: 'the data on a disk that is known to be corrupt', loss });
  return choices.map((choice) => {
    if (recovery?.file == null || choice.source !== recovery.choice) return choice;
    const { estimateMs: _, ...rest } = choice;
    return { ...rest, ...riskOfRecovery(pass, recovery) };
  });
}

/** With a separate WAL volume, `data-missing` may mean that only the log is gone. The database is then usable. */
function mayHoldData(pass: Pass, { seat, hasDisk, isElsewhere, fate, status }: MemberFate): boolean {
  // An older supervisor cannot read its disk for a recovery, and replacing it would destroy its sandbox.
  if (seat.storage === 'sandbox' && status !== null && isTooOldForRecovery(pass, status)) return false;
  if (untestedOf(status?.program ?? null) !== null) return false;
  return (
    fate === 'silent' ||
    isElsewhere ||
    (hasDisk && (status?.dataProblem !== 'data-missing' || seat.wal !== null))
  );
}

/** Describes the loss if it exceeds `maxLossMs`. Returns `null` if the loss is acceptable. */
export function excessOf(loss: WriteLoss, maxLossMs: number | null): string | null {
  if (loss.kind !== 'possible' || maxLossMs === null) return null;
  if (loss.boundMs === null) return 'an unknown number of writes may be lost';
  if (loss.boundMs <= maxLossMs && maxLossMs > 0) return null;
  const bound = formatAge(Math.ceil(loss.boundMs / 1000) * 1000);
  return `up to ${bound} of writes may be lost, but only ${formatAge(maxLossMs)} may be lost without approval`;
}
