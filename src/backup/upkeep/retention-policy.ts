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
import { type Branch, branchesOf } from '../restore/ancestry.ts';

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

/** The full backup from which an epoch is kept with its log, or `null` if all of the epoch is kept. */
export type Start = Full | null;

export interface RetentionDecision {
  readonly fulls: ReadonlySet<Full>;
  /** Those of `fulls` that are kept without the log after them. */
  readonly alone: readonly Full[];
  /** The epochs whose log is kept. Other logs are deleted. */
  readonly starts: ReadonlyMap<number, Start>;
  readonly epochs: ReadonlySet<number>;
  /**
   * A full backup that is kept only for rolling back an etcd upgrade, or `null`. The log that follows this backup is
   * not kept.
   */
  readonly wayBack: Full | null;
}

/**
 * Applies a retention policy. Each epoch that ran within the period keeps its history, which includes the epochs that it
 * was restored from, from the last full backup before the period on. The newest keeps at least `keepFulls` backups.
 *
 * Only a backup that is there lets anything before it go. So a missing one makes the history begin earlier, never later,
 * until the next one is old enough (rule D5).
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
  const newest = epochs.at(-1);
  if (newest === undefined || !reachesEnd(newest)) return null;

  const { starts, kept } = keptWithLog(epochs, policy, nowMs);

  // A backup that lacks its data keeps its own place, and another one takes it too.
  const held = epochs.flatMap(({ fulls }) => fulls.toSorted(byHeldRevision));
  const history = historyOf(branchesOf(newest, epochs, null));
  const thinned = [storedOf(held), fullsOf(held)].flatMap((fulls) =>
    keptByThinning(fulls, takenMs, policy.thinning ?? NO_THINNING, nowMs),
  );
  const pinned = fullsOf(held).filter((full) => policy.pins?.some((pin) => isPinOf(pin, full)));
  const waysBack = [storedOf(history), fullsOf(history)].flatMap((fulls) => findRollbackBackup(fulls) ?? []);

  const named = new Set([...thinned, ...pinned]);
  const alone = [...new Set([...named, ...waysBack])].filter((full) => !kept.has(full));
  // The epochs after such a backup say which of them was running at a given time.
  const oldest = Math.min(...alone.map((full) => full.document.epoch));
  const numbers = epochs.map((epoch) => epoch.document.epoch);
  return {
    fulls: new Set([...kept, ...alone]),
    alone,
    starts,
    epochs: new Set(numbers.filter((number) => number >= oldest || starts.has(number))),
    wayBack: waysBack.find((full) => !kept.has(full) && !named.has(full)) ?? null,
  };
}

/**
 * Returns the epochs that are missing or cannot be read, although the retention has not passed them. It has passed all
 * before an epoch that began before the period, and needs nothing that it has inherited.
 */
export function findLostEpochs(
  epochs: readonly Pick<EpochHoldings, 'document'>[],
  { starts }: RetentionDecision,
  sinceMs: number,
): readonly number[] {
  const documents = epochs.map(({ document }) => document);
  const standsAlone = documents.findLast(
    ({ epoch, createdAtMs, parent }) =>
      createdAtMs <= sinceMs && (parent === null || starts.get(epoch) !== null),
  );

  const numbers = Array.from({ length: documents.at(-1)?.epoch ?? 0 }, (_, index) => index + 1);
  return numbers
    .slice(standsAlone?.epoch ?? 0)
    .filter((number) => !documents.some(({ epoch }) => epoch === number));
}

function reachesEnd({ fulls, base }: EpochHoldings): boolean {
  return storedOf(fulls).some((full) => base === null || revisionOf(full) >= base);
}

function keptWithLog(
  epochs: readonly EpochHoldings[],
  { keepFulls, keepMs }: RetentionPolicy,
  nowMs: number,
): { readonly starts: ReadonlyMap<number, Start>; readonly kept: ReadonlySet<Full> } {
  const sinceMs = nowMs - keepMs;
  const starts = new Map<number, Start>();
  const kept = new Set<Full>();
  const keep = (epoch: number, start: Start, fulls: readonly Full[]): void => {
    const known = starts.get(epoch);
    if (known === undefined || (known !== null && !isFrom(start, known))) starts.set(epoch, start);
    for (const full of fulls) if (isFrom(full, start)) kept.add(full);
  };

  const dated = new Set<Full>();
  epochs.forEach((epoch, at) => {
    const next = epochs[at + 1];
    if (next !== undefined && next.document.createdAtMs <= sinceMs) return;

    const branches = branchesOf(epoch, epochs, null);
    const history = historyOf(branches);
    const start = startOf(
      storedOf(history),
      { keepFulls: next === undefined ? keepFulls : 1, keepMs },
      nowMs,
    );
    for (const full of fullsOf(history)) dated.add(full);
    for (const branch of branches) {
      const number = branch.epoch.document.epoch;
      if (number < (start?.document.epoch ?? 0)) continue;
      keep(number, number === start?.document.epoch ? start : null, fullsOf(historyOf([branch])));
    }

    // A missing epoch may have been restored from any earlier one.
    const lostParent = start === null ? branches[0]?.epoch.document.parent?.epoch : undefined;
    const lostNext = next?.document.epoch === epoch.document.epoch + 1 ? undefined : next?.document.epoch;
    for (const { document, fulls } of epochs)
      if (document.epoch < (lostNext ?? lostParent ?? 0)) keep(document.epoch, null, fullsOf(fulls));
  });

  // The clock may have been set back after these were taken.
  for (const full of epochs.flatMap(({ fulls }) => fullsOf(fulls)))
    if (takenMs(full) > sinceMs && !dated.has(full)) keep(full.document.epoch, full, [full]);

  return { starts, kept };
}

/** Returns the last backup before the period that leaves `keepFulls`, or `null` if there is none. */
function startOf(history: readonly Full[], { keepFulls, keepMs }: RetentionPolicy, nowMs: number): Start {
  // A time in the future is a wrong clock's if an earlier time follows it. Otherwise our own clock may be behind.
  const lastPast = history.findLastIndex((full) => takenMs(full) <= nowMs);
  const young = history.findIndex(
    (full, at) => takenMs(full) > nowMs - keepMs && (takenMs(full) <= nowMs || at > lastPast),
  );
  const before = (young === -1 ? history.length : young) - 1;
  return history[Math.min(before, history.length - keepFulls)] ?? null;
}

function isFrom(full: Start, start: Start): boolean {
  return start === null || (full !== null && byRevision(full, start) >= 0);
}

function historyOf(branches: readonly Branch<EpochHoldings>[]): readonly HeldFull[] {
  return branches.flatMap(({ epoch, limit }) =>
    epoch.fulls.filter(({ full }) => revisionOf(full) <= limit).sort(byHeldRevision),
  );
}

const byHeldRevision = (one: HeldFull, other: HeldFull): number => byRevision(one.full, other.full);
const fullsOf = (held: readonly HeldFull[]): readonly Full[] => held.map(({ full }) => full);
const storedOf = (held: readonly HeldFull[]): readonly Full[] =>
  fullsOf(held.filter(({ isStored }) => isStored));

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

export const minorOf = ({ document }: Full): number => readEtcdVersion(document.etcdVersion)?.minor ?? 0;

function findRollbackBackup(history: readonly Full[]): Full | null {
  const newestMinor = Math.max(...history.map(minorOf));
  return history.findLast((full) => minorOf(full) < newestMinor) ?? null;
}

export const takenMs = ({ document }: Full): number => document.finishedAtMs;
