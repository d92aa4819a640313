import { assert } from '../../base/assert.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { EpochDocument } from '../format/documents.ts';
import { byRevision, type Full, revisionOf } from '../log/full.ts';
import { branchesOf } from '../restore/ancestry.ts';

/** Regardless of the policy, at least one full backup that can restore the latest revision is always kept. */
export interface RetentionPolicy {
  /** How many recent full backups are always kept (at least 1). All revisions logged after them are also kept. */
  readonly keepFulls: number;
  /** How far back point-in-time restores must remain possible. */
  readonly keepMs: number;
}

/** The full backups of one epoch, and the range of revisions that its log covers. */
export interface EpochHoldings {
  readonly document: EpochDocument;
  readonly fulls: readonly HeldFull[];
  /** The revision after which the log has no gaps, or `null` if the epoch has no log. */
  readonly base: bigint | null;
}
export interface HeldFull {
  readonly full: Full;
  /** Whether the backup's data exists and has the expected size. */
  readonly isStored: boolean;
}

export interface RetentionDecision {
  readonly fulls: ReadonlySet<Full>;
  /** Maps each epoch to the first log revision to keep (0 keeps the entire log). Unlisted epochs are deleted. */
  readonly logs: ReadonlyMap<number, bigint>;
  /**
   * A full backup that is kept only for rolling back an etcd upgrade, or `null`. The log that follows this backup is
   * not kept.
   */
  readonly wayBack: Full | null;
}

/** A value higher than any revision. An epoch with this value in `logs` is kept, but its entire log is deleted. */
const AFTER_ALL = 2n ** 63n - 1n;

/**
 * Applies a retention policy. In the latest epoch and the epochs it was restored from, these full backups are kept:
 * - the newest `keepFulls` backups
 * - all backups within the retention period, and the last backup before that period
 * The logs that follow these backups are also kept. Other epochs are kept until their retention period expires.
 *
 * The newest full backup from an older etcd minor version is always kept, so that an upgrade can be rolled back.
 *
 * Returns `null` if no full backup in the latest epoch can restore the latest revision. Nothing is deleted then.
 * @param epochs all epochs, oldest first
 */
export function whatToKeep(
  epochs: readonly EpochHoldings[],
  policy: RetentionPolicy,
  nowMs: number,
): RetentionDecision | null {
  assert(policy.keepFulls >= 1 && policy.keepMs >= 0, 'invalid retention policy');
  const sinceMs = nowMs - policy.keepMs;
  const newest = epochs.at(-1);
  if (newest === undefined) return null;
  const branches = branchesOf(newest, epochs, null);
  const history = branches
    .flatMap(({ epoch, limit }) => epoch.fulls.filter(({ full }) => revisionOf(full) <= limit))
    .flatMap(({ full, isStored }) => (isStored ? [full] : []))
    .toSorted(byRevision);
  const { base, document } = newest;
  const anchor = history.findLastIndex(
    (full) => full.document.epoch === document.epoch && (base === null || revisionOf(full) >= base),
  );
  if (anchor === -1) return null;
  // Find the first backup within the retention period. Ignore future timestamps, which come from a wrong clock.
  const young = history.findIndex((full) => takenMs(full) > sinceMs && takenMs(full) <= nowMs);
  const before = (young === -1 ? history.length : young) - 1;
  const first = Math.max(0, Math.min(anchor, before, history.length - policy.keepFulls));
  const kept = new Set(history.slice(first));
  for (const { fulls } of epochs) {
    for (const { full } of fulls) if (takenMs(full) > sinceMs && !history.includes(full)) kept.add(full);
  }
  for (const full of startsOfAbandoned(epochs, sinceMs)) kept.add(full);
  const logs = logsToKeep(epochs, kept, sinceMs);
  const wayBack = findRollbackBackup(history);
  if (wayBack === null || kept.has(wayBack)) return { fulls: kept, logs, wayBack: null };
  // Keep the epoch that contains `wayBack` and all later epochs, so that the chain of parent epochs stays intact.
  const numbers = branches.map(({ epoch }) => epoch.document.epoch);
  for (const number of numbers.slice(numbers.indexOf(wayBack.document.epoch))) {
    if (!logs.has(number)) logs.set(number, AFTER_ALL);
  }
  return { fulls: kept.add(wayBack), logs, wayBack };
}

/**
 * Takes each epoch that ended within the retention period, and returns its last backup from before that period. A
 * restore ends an epoch and discards the revisions after the target. With these backups, the restore can be undone.
 */
function startsOfAbandoned(epochs: readonly EpochHoldings[], sinceMs: number): readonly Full[] {
  return epochs.flatMap(({ fulls }, at) => {
    const next = epochs[at + 1];
    if (next === undefined || next.document.createdAtMs <= sinceMs) return [];
    return fulls.findLast(({ full, isStored }) => isStored && takenMs(full) <= sinceMs)?.full ?? [];
  });
}

function findRollbackBackup(history: readonly Full[]): Full | null {
  const minorOf = ({ document }: Full): number => readEtcdVersion(document.etcdVersion)?.minor ?? 0;
  const newestMinor = Math.max(...history.map(minorOf));
  return history.findLast((full) => minorOf(full) < newestMinor) ?? null;
}

function logsToKeep(
  epochs: readonly EpochHoldings[],
  kept: ReadonlySet<Full>,
  sinceMs: number,
): Map<number, bigint> {
  const logs = new Map<number, bigint>();
  /** Maps each epoch to the revision from which its log must be kept. */
  const starts = new Map<number, bigint>();
  epochs.forEach(({ document, fulls }, at) => {
    const { epoch, parent } = document;
    const start = parent === null ? undefined : starts.get(parent.epoch);
    const isContinued = start !== undefined && start <= BigInt(parent?.forkRevision ?? 0);
    const own = fulls
      .filter(({ full, isStored }) => isStored && kept.has(full))
      .map(({ full }) => revisionOf(full))
      .toSorted((left, right) => (left < right ? -1 : 1));
    const lowest = isContinued ? 0n : own[0];
    if (lowest !== undefined) starts.set(epoch, lowest);
    const endedMs = epochs[at + 1]?.document.createdAtMs ?? Number.POSITIVE_INFINITY;
    if (lowest !== undefined) logs.set(epoch, lowest);
    else if (endedMs > sinceMs) logs.set(epoch, 0n);
  });
  return logs;
}

export const takenMs = ({ document }: Full): number => document.finishedAtMs;
