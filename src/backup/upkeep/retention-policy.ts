import { assert } from '../../base/assert.ts';
import { DAY_MS } from '../../base/duration.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import {
  longerOf,
  NO_THINNING,
  PERIODS,
  type Period,
  type Thinning,
} from '../../protocol/options/thinning.ts';
import type { EpochDocument } from '../format/documents.ts';
import { byRevision, type Full, revisionOf } from '../log/full.ts';
import { isPinOf, type Pin } from '../log/stored-retention.ts';
import { branchesOf } from '../restore/ancestry.ts';

/** Regardless of the policy, at least one full backup that can restore the latest revision is always kept. */
export interface RetentionPolicy {
  /** How many recent full backups are always kept (at least 1). All revisions logged after them are also kept. */
  readonly keepFulls: number;
  /** How far back point-in-time restores must remain possible. */
  readonly keepMs: number;
  readonly thinning?: Thinning;
}

/** The shortest policy that keeps all that any of these keeps. */
export function longestOf(policies: readonly RetentionPolicy[]): Required<RetentionPolicy> {
  assert(policies.length > 0, 'no policy is given');
  return {
    keepFulls: Math.max(...policies.map(({ keepFulls }) => keepFulls)),
    keepMs: Math.max(...policies.map(({ keepMs }) => keepMs)),
    thinning: policies.map(({ thinning = NO_THINNING }) => thinning).reduce(longerOf),
  };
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
  /** Those of `fulls` that are kept without the log after them. */
  readonly alone: readonly Full[];
  /** Maps each epoch to the first log revision to keep (0 keeps the entire log). Other logs are deleted. */
  readonly logs: ReadonlyMap<number, bigint>;
  readonly epochs: ReadonlySet<number>;
  /**
   * A full backup that is kept only for rolling back an etcd upgrade, or `null`. The log that follows this backup is
   * not kept.
   */
  readonly wayBack: Full | null;
}

/**
 * Applies a retention policy. In the latest epoch and the epochs it was restored from, these full backups are kept:
 * - the newest `keepFulls` backups
 * - all backups within the retention period, and the last backup before that period
 * The logs that follow these backups are also kept. Other epochs are kept until their retention period expires.
 *
 * Beyond these, some backups are kept alone: those that the thinning or a pin names, and the newest from an older etcd
 * minor version, so that an upgrade can be rolled back.
 *
 * Returns `null` if no full backup in the latest epoch can restore the latest revision. Nothing is deleted then.
 * @param epochs all epochs, oldest first
 */
export function whatToKeep(
  epochs: readonly EpochHoldings[],
  policy: RetentionPolicy & { readonly pins?: readonly Pin[] },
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
  // A time in the future is a wrong clock's if an earlier time follows it. Otherwise our own clock may be behind.
  const lastPast = history.findLastIndex((full) => takenMs(full) <= nowMs);
  const young = history.findIndex(
    (full, at) => takenMs(full) > sinceMs && (takenMs(full) <= nowMs || at > lastPast),
  );
  const before = (young === -1 ? history.length : young) - 1;
  const first = Math.max(0, Math.min(anchor, before, history.length - policy.keepFulls));
  const kept = new Set(history.slice(first));
  for (const { fulls } of epochs) {
    for (const { full } of fulls) if (takenMs(full) > sinceMs && !history.includes(full)) kept.add(full);
  }
  for (const full of startsOfAbandoned(epochs, sinceMs)) kept.add(full);
  const logs = logsToKeep(epochs, kept, sinceMs);
  const held = epochs.flatMap(({ fulls }) =>
    fulls.toSorted((one, other) => byRevision(one.full, other.full)),
  );
  const stored = held.flatMap(({ full, isStored }) => (isStored ? [full] : []));
  const wayBack = findRollbackBackup(history);
  const named = new Set([
    ...keptByThinning(stored, takenMs, policy.thinning ?? NO_THINNING, nowMs),
    ...held.flatMap(({ full }) => (policy.pins?.some((pin) => isPinOf(pin, full)) ? [full] : [])),
  ]);
  const isOnlyWayBack = wayBack !== null && !kept.has(wayBack) && !named.has(wayBack);
  const alone = [...named, ...(isOnlyWayBack ? [wayBack] : [])].filter((full) => !kept.has(full));
  // The epochs after such a backup say which of them was running at a given time.
  const oldest = Math.min(...alone.map((full) => full.document.epoch));
  const numbers = epochs.map((epoch) => epoch.document.epoch);
  return {
    fulls: new Set([...kept, ...alone]),
    alone,
    logs,
    epochs: new Set(numbers.filter((number) => number >= oldest || logs.has(number))),
    wayBack: isOnlyWayBack ? wayBack : null,
  };
}

/** Numbers the days, the weeks and the months, in UTC. Weeks begin on Monday, and day 0 was a Thursday. */
const NUMBER_OF: Readonly<Record<Period, (ms: number) => number>> = {
  daily: (ms) => Math.floor(ms / DAY_MS),
  weekly: (ms) => Math.floor((ms / DAY_MS + 3) / 7),
  monthly: (ms) => 12 * new Date(ms).getUTCFullYear() + new Date(ms).getUTCMonth(),
};

/**
 * Returns the first backup of the latest day, week and month, and of those before it. Only periods with a backup count,
 * so neither a clock that is ahead nor a pause in the backups uses any up (rule H2).
 * @param fulls in the order in which they were taken, so that one with a wrong date displaces none
 */
export function keptByThinning<T>(
  fulls: readonly T[],
  timeOf: (full: T) => number,
  thinning: Thinning,
  nowMs: number,
): readonly T[] {
  const firsts = PERIODS.filter((period) => thinning[period] > 0).flatMap((period) => {
    const numbers = fulls.map((full) => NUMBER_OF[period](timeOf(full)));
    const past = [...new Set(numbers)].filter((number) => number <= NUMBER_OF[period](nowMs));
    const oldest = past.sort((one, other) => other - one)[thinning[period]] ?? Number.NEGATIVE_INFINITY;
    return fulls.filter((_, at) => numbers[at] !== numbers[at - 1] && (numbers[at] ?? oldest) >= oldest);
  });
  return [...new Set(firsts)];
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
