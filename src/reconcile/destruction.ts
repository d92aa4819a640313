import type { ProblemCode } from '../assessment/problems.ts';
import { compareUint64 } from '../protocol/identifiers.ts';
import { type ClusterRecord, isUninstalling } from '../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../protocol/record/recovery.ts';
import { type OldData, outvotedDataOf, type Seat } from '../protocol/record/seat.ts';
import type { MemberList } from './decision.ts';
import { consequencesOf, isCorrupt } from './losses.ts';
import { isServing, memberOf } from './members/membership.ts';
import type { Stray } from './observation.ts';
import { type Facts, freshStatus, isSurplus } from './pass.ts';
import { isEveryVoterHealthy } from './quorum.ts';
import { rulesOf } from './recovery-kinds.ts';

/*
 * The only place that permits the destruction of a member's data (invariant E4). Permission needs a proof that holds at
 * the moment of the destruction. Whatever is unknown or forgotten is therefore kept.
 */

export type Target =
  /** A seat's volume with everything on it. */
  | { readonly kind: 'volume'; readonly seat: Seat }
  /** Only the data of earlier epochs on a seat's volume. */
  | { readonly kind: 'old-data'; readonly seat: Seat }
  /** A reservation that is not in the cluster record. */
  | { readonly kind: 'stray'; readonly stray: Stray };

/** Why data is kept, in the words of `status`. `why` continues a sentence that ends with "is kept". */
export interface Refusal {
  readonly code: ProblemCode;
  readonly why: string;
}

/** Returns `null` if the target may be destroyed now. @param listed the member list, if a quorum has confirmed it */
export function objectionToDestroying(
  facts: Facts,
  listed: MemberList | null,
  target: Target,
): Refusal | null {
  if (isUninstalling(facts.record)) return null;
  if (target.kind === 'stray') return objectionToStray(facts, listed, target.stray);
  const { seat } = target;
  if (target.kind === 'old-data') return objectionToOldData(facts, listed, seat);
  if (isVolumeGone(seat)) return null;
  if (holdsEvidence(seat) || outvotedDataOf(seat)?.discardedBy === null)
    return { code: 'old-disk-kept', why: 'because the majority that has outvoted its member may be wrong' };
  return objectionToOldData(facts, listed, seat) ?? objectionToCurrentData(facts, listed, seat);
}

/** Mesos gives no access to a sandbox whose task is over. */
export function isVolumeGone({ lost, storage, taskEnd }: Seat): boolean {
  return lost?.cause === 'volume-gone' || (storage === 'sandbox' && taskEnd !== null);
}

/** Whether the seat's member was outvoted, and its data can be kept (rule E9). A sandbox ends with its task. */
export function holdsEvidence(seat: Seat): boolean {
  return isCorrupt(seat) && seat.data?.started === true && seat.storage === 'persistent';
}

function isDiscarded({ oldData }: Seat): boolean {
  return oldData?.every(({ discardedBy }) => discardedBy !== null) === true;
}

function objectionToOldData(facts: Facts, listed: MemberList | null, seat: Seat): Refusal | null {
  const { record } = facts;
  if (seat.oldData === undefined || isDiscarded(seat)) return null;
  if (needsOperator(record, seat))
    return { code: 'old-data-kept', why: 'because it may hold writes that were not recovered' };
  const isFinished = reportOf(record, record.epoch.number)?.state === 'finished';
  return isFinished && hasQuorum(facts, listed)
    ? null
    : { code: 'old-data-kept', why: 'until the recovered cluster is complete and archived' };
}

function objectionToCurrentData(facts: Facts, listed: MemberList | null, seat: Seat): Refusal | null {
  if (consequencesOf(seat)?.keepsVolume === true && !isDiscarded(seat))
    return { code: 'foreign-volume', why: `because it holds unexpected data: ${seat.lost?.message}` };
  const { phase } = facts.record.epoch;
  // No client has used the members of a bootstrap attempt that failed.
  if (seat.data?.started !== true || phase === 'preparing' || phase === 'go') return null;
  if (seat.lost?.cause === 'surplus') {
    const isSpare =
      listed !== null && memberOf(listed, seat) === undefined && isEveryVoterHealthy(listed.set);
    return isSpare ? null : { code: 'surplus-kept', why: 'until all members are healthy' };
  }
  // The member was replaced when its seat left the cluster (invariant S8), but the successor may be lost by now.
  const hasLeft = facts.record.seats.every(({ id }) => id !== seat.id);
  return hasLeft && hasQuorum(facts, listed)
    ? null
    : { code: 'volume-may-be-needed', why: 'until the cluster has a quorum' };
}

/** A stray of this epoch belonged to a member that was replaced or scaled away, if its slot is served without it. */
function objectionToStray({ record }: Facts, listed: MemberList | null, stray: Stray): Refusal | null {
  const refusal = (why: string): Refusal => ({ code: 'volume-may-be-needed', why });
  if (stray.isOfOtherEpoch === true) return refusal('because it may hold data of another epoch');
  if (stray.unread !== undefined) return refusal('until it has been read');
  const isReplaced =
    listed !== null &&
    (isSurplus({ record }, stray.slot)
      ? isEveryVoterHealthy(listed.set)
      : record.seats.some((seat) => seat.slot === stray.slot && isServing(listed, seat)));
  return isReplaced ? null : refusal(`until ${stray.slot} has a healthy voter`);
}

/** With etcd authentication, a quorum shows itself by rejecting a read. */
function hasQuorum(facts: Facts, listed: MemberList | null): boolean {
  const { outage, seats } = facts.record;
  const isRejected = seats.some((seat) => freshStatus(facts, seat)?.needsUser?.quorum === true);
  return outage === null && (listed !== null || isRejected);
}

/** Whether the seat has old data that no report proves to be in the current epoch, and that nobody has discarded. */
export function needsOperator(record: ClusterRecord, { oldData = [] }: Seat): boolean {
  return oldData.some((data) => data.discardedBy === null && !isContained(record, data));
}

/** Follows the reports from the epoch that began with the data up to the current epoch. */
function isContained(record: ClusterRecord, { containedIn }: OldData): boolean {
  let report = containedIn === null ? undefined : reportOf(record, containedIn);
  while (report?.result != null && report.result.clusterId !== record.epoch.clusterId) {
    const next = reportOf(record, report.result.epoch + 1);
    report = next !== undefined && preserves(next, report.result.file.headRevision) ? next : undefined;
  }
  return report !== undefined;
}

/** Whether a recovery kept its predecessor's data up to `revision`. No revision is used twice (invariant S7). */
function preserves(report: RecoveryReport, revision: string): boolean {
  return (
    hasArchivedDisks(report) || compareUint64(report.result?.file.committedRevision ?? '0', revision) >= 0
  );
}

/** A restore archives the members' data before it replaces the data, unless no disk can be read. */
export function hasArchivedDisks({ kind, members }: Pick<RecoveryReport, 'kind' | 'members'>): boolean {
  return rulesOf({ kind }).steps.includes('archive-disks') && members.some(({ log }) => log?.last != null);
}

export function reportOf({ recoveries }: ClusterRecord, epoch: number): RecoveryReport | undefined {
  return recoveries.findLast(({ result }) => result?.epoch === epoch);
}
