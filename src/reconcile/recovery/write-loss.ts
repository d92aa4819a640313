import { formatAge } from '../../base/duration.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import type { Recovery, WriteLoss } from '../../protocol/record/recovery.ts';
import type { RecoveryChoice } from '../../protocol/recovery/outlook.ts';
import { isCorrupt } from '../losses.ts';
import { type DraftSeat, nameOf, type Pass, seatById } from '../pass.ts';
import { logsNeededOf } from '../quorum.ts';
import { isCertainVoter, type MemberFate } from './fates.ts';
import { votersAtMost } from './forgotten-voters.ts';
import { archiveEndOf, disksCoveredBy, isRejected, sourceSeatOf, unstoredRevisionsOf } from './sources.ts';

/* Calculates which acknowledged writes a recovery may lose (invariant S7). */

/**
 * @param disks the seats whose intact logs are contained in the recovered data
 * @param revision the last committed revision in the recovered data, or `null` if unknown
 */
function lossOf(pass: Pass, disks: readonly DraftSeat[], revision: string | null): WriteLoss {
  const { outage, epoch, seats } = pass.record;
  const voters = votersAtMost(pass.record, seats.filter(({ data }) => data?.started === true).length);
  const logs = disks.filter((seat) => isCertainVoter(pass, seat)).length;
  // An adopted cluster may have more voters than the record knows of.
  if (epoch.source.kind !== 'adopted' && logs > 0 && logs >= logsNeededOf(voters))
    return { kind: 'complete' };
  const timesMs = [
    ...disks.flatMap((seat) => outage?.upToDateAtMs[seat.id] ?? []),
    ...(revision === null ? [] : timesCoveredBy(pass, revision)),
  ];
  // Ignore times later than `servedUntilMs`, because only a wrong clock can produce them.
  const boundsMs = timesMs
    .map((atMs) => (outage?.servedUntilMs ?? 0) - atMs)
    .filter((boundMs) => boundMs >= 0);
  return { kind: 'possible', boundMs: boundsMs.length === 0 ? null : Math.ceil(Math.min(...boundsMs)) };
}

/** Returns points in time at which the cluster had not yet acknowledged any write beyond `revision`. */
function timesCoveredBy(pass: Pass, revision: string): readonly number[] {
  const isIncluded = (other: string): boolean => compareUint64(other, revision) <= 0;
  const samples = pass.record.outage?.revisions ?? [];
  if (samples.length > 0) return samples.filter((one) => isIncluded(one.revision)).map(({ atMs }) => atMs);
  // No scheduler saw the quorum disappear. The time of the last archived write is the only evidence.
  const archivedAtMs = archiveEndOf(pass)?.restorable?.atMs ?? null;
  return archivedAtMs !== null && isIncluded(knownRevisionOf(pass)) ? [archivedAtMs] : [];
}

/** The highest revision that a member has reported or that the archive contains. */
export function knownRevisionOf(pass: Pass): string {
  return highestUint64([
    pass.record.outage?.knownRevision ?? '0',
    archiveEndOf(pass)?.highestRevision ?? '0',
    pass.seen.archive?.archivedRevision ?? '0',
  ]);
}

/**
 * Returns the possible write loss for the recovery's chosen source. The result is final once the data file is built.
 */
export function lossOfRecovery(pass: Pass, recovery: Recovery): WriteLoss {
  if (recovery.kind !== 'quorum-loss') return { kind: 'requested' };
  const intact = disksCoveredBy(recovery.members, sourceSeatOf(recovery)).filter(
    ({ log }) => log?.damage === null,
  );
  const disks = intact.flatMap(({ seat }) => seatById(pass, seat) ?? []);
  return lossOf(pass, disks, recovery.file?.committedRevision ?? null);
}

/** Lists the possible sources, best first. Until the logs have been read, the losses are estimates. */
export function choicesOf(pass: Pass, fates: readonly MemberFate[]): RecoveryChoice[] {
  const { recovery } = pass.record;
  const logOf = ({ seat }: MemberFate) => recovery?.members.find((member) => member.seat === seat.id)?.log;
  const readable = fates
    .filter(mayHoldData)
    .filter((member) => logOf(member)?.last !== null && !isRejected(recovery, member.seat.id));
  const usable = readable.filter(({ seat }) => !isCorrupt(seat));
  const intact = usable.filter(
    (member) => member.status?.dataProblem === null && logOf(member)?.damage == null,
  );
  const disks = intact.map(({ seat }) => seat);
  const revision = archiveEndOf(pass)?.restorable?.revision ?? null;
  const names = usable.map(({ seat }) => nameOf(seat)).join(', ');
  const onDisk = usable.length === 1 ? `the disk of ${names}` : `the most advanced disk of ${names}`;
  const without = unstoredRevisionsOf(pass) === null ? '' : ', but not the revisions that are still buffered';
  const archived = `the archive up to revision ${revision}${without}`;
  const choices: RecoveryChoice[] = [];
  if (usable.length > 0 && archiveEndOf(pass) !== null) {
    const keeps = `${onDisk}, plus ${revision === null ? 'any later revisions in the archive' : archived}`;
    choices.push({ source: 'all', keeps, loss: lossOf(pass, disks, revision) });
  }
  if (usable.length > 0) choices.push({ source: 'disks', keeps: onDisk, loss: lossOf(pass, disks, null) });
  if (revision !== null && !isRejected(recovery, 'archive')) {
    choices.push({ source: 'archive', keeps: archived, loss: lossOf(pass, [], revision) });
  }
  // A rejected source may have been repaired since, so offer it again.
  const hasRejectedDisk = usable.length === 0 && fates.some(({ seat }) => isRejected(recovery, seat.id));
  if (revision !== null) {
    const again = { loss: lossOf(pass, [], revision), retry: true } as const;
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
  return choices.map((choice) =>
    recovery?.file != null && choice.source === recovery.choice
      ? { ...choice, loss: lossOfRecovery(pass, recovery) }
      : choice,
  );
}

/** With a separate WAL volume, `data-missing` may mean that only the log is gone. The database is then usable. */
function mayHoldData({ seat, hasDisk, fate, status }: MemberFate): boolean {
  // An older supervisor cannot read its disk for a recovery, and replacing it would destroy its sandbox.
  if (seat.storage === 'sandbox' && status !== null && status.recovery === undefined) return false;
  return fate === 'silent' || (hasDisk && (status?.dataProblem !== 'data-missing' || seat.wal !== null));
}

/** Describes the loss if it exceeds `maxLossMs`. Returns `null` if the loss is acceptable. */
export function excessOf(loss: WriteLoss, maxLossMs: number | null): string | null {
  if (loss.kind !== 'possible' || maxLossMs === null) return null;
  if (loss.boundMs === null) return 'an unknown number of writes may be lost';
  if (loss.boundMs <= maxLossMs && maxLossMs > 0) return null;
  const bound = formatAge(Math.ceil(loss.boundMs / 1000) * 1000);
  return `up to ${bound} of writes may be lost, but only ${formatAge(maxLossMs)} may be lost without approval`;
}
