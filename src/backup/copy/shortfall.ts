import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { type Full, revisionOf } from '../log/full.ts';
import type { Retention } from '../log/stored-retention.ts';
import { branchesOf } from '../restore/ancestry.ts';
import { type RetentionDecision, takenMs, whatToKeep } from '../upkeep/retention-policy.ts';
import type { ArchiveSurvey, EpochSurvey } from '../upkeep/survey.ts';

/* Compares what two archives list as restorable. It reads neither of them. */

/** A full backup or a range of revisions that the original restores, and the copy does not. */
export type Lack =
  | { readonly epoch: number; readonly full: string }
  | { readonly epoch: number; readonly from: bigint; readonly to: bigint };

export interface Shortfall {
  readonly lacks: readonly Lack[];
  /** How many more of the original's full backups the copy lacks, because it has been pruned by itself. */
  readonly fullsPruned: number;
}

export interface Listings {
  readonly original: ArchiveSurvey;
  readonly copy: ArchiveSurvey;
  /** The names of the original's full backups that no pruning of the copy has removed. */
  readonly unpruned: ReadonlySet<string>;
  /** What is stored in the copy, or `null` if that cannot be read. */
  readonly retention: Retention | null;
}

export function findShortfall(listings: Listings, nowMs: number): Shortfall {
  const { original, copy } = listings;
  const copied = new Map(copy.epochs.flatMap(({ fulls }) => fulls).map((full) => [full.name, full]));
  const kept = inferPruning(listings, copied, nowMs);

  const lacks: Lack[] = [];
  const keptWithLog = new Set<Full>();
  let fullsPruned = 0;
  for (const full of lastingFulls(original)) {
    const own = copied.get(full.name);
    if (own === undefined && kept !== null && !kept.fulls.has(full)) {
      fullsPruned += 1;
      continue;
    }
    // A backup that was made from an older one may come too late to be copied, and adds no revision.
    const isNeeded = full.document.madeFrom === null || full.isThinned;
    if (own === undefined && isNeeded) lacks.push({ epoch: full.document.epoch, full: full.name });
    if (!full.isThinned && !own?.isThinned && !kept?.alone.includes(full)) keptWithLog.add(full);
  }

  for (const epoch of original.epochs) {
    const number = epoch.document.epoch;
    const starts = branchesOf(epoch, original.epochs, null).flatMap(({ epoch: { fulls }, limit }) =>
      fulls.filter((full) => keptWithLog.has(full) && revisionOf(full) <= limit).map(revisionOf),
    );
    const ranges = copy.epochs.find(({ document }) => document.epoch === number)?.restorable ?? [];
    for (const range of epoch.restorable) {
      const from = BigInt(range.from);
      const to = BigInt(range.to);
      const within = starts.filter((start) => from <= start && start <= to);
      if (within.length === 0) continue;
      for (const part of uncovered(within.reduce(earlierOf), to, ranges))
        lacks.push({ epoch: number, ...part });
    }
  }
  return { lacks, fullsPruned };
}

/**
 * A copy may be pruned with any period. So it must have what a pruning back to its oldest unpruned backup would keep.
 */
function inferPruning(
  { original, unpruned, retention }: Listings,
  copied: ReadonlyMap<string, Full>,
  nowMs: number,
): RetentionDecision | null {
  const holdings = original.epochs.map(({ document, fulls, log }) => ({
    document,
    fulls: fulls.map((full) => ({ full, isStored: true })),
    base: log && BigInt(log.base),
  }));
  const keep = (keepMs: number): RetentionDecision | null =>
    whatToKeep(holdings, { ...retention, keepFulls: 1, keepMs }, nowMs);

  // Thinned backups, and the one for rolling etcd back, outlast every period.
  const wayBack = keep(0)?.wayBack;
  const ordinary = lastingFulls(original).filter(
    (full) => unpruned.has(full.name) && full !== wayBack && !(copied.get(full.name) ?? full).isThinned,
  );
  if (ordinary.length === 0) return null;

  return keep(Math.max(0, nowMs - Math.min(...ordinary.map(takenMs))));
}

/** Leaves out the backup of a restore that may still be cancelled. It is not copied yet. */
export function lastingFulls({ epochs }: ArchiveSurvey): readonly Full[] {
  const newest = epochs.at(-1)?.document.epoch;
  return epochs
    .flatMap(({ fulls }) => fulls)
    .filter(({ document }) => document.epoch !== newest || !document.reason.startsWith(FINAL_FULL_REASON));
}

/** Returns the stretches from `first` to `last` that lie in none of the ranges. */
function uncovered(
  first: bigint,
  last: bigint,
  ranges: EpochSurvey['restorable'],
): readonly { readonly from: bigint; readonly to: bigint }[] {
  const parts = [];
  let next = first;
  for (const range of ranges) {
    const from = BigInt(range.from);
    if (from > last) break;
    if (from > next) parts.push({ from: next, to: from - 1n });
    next = laterOf(next, BigInt(range.to) + 1n);
  }
  if (next <= last) parts.push({ from: next, to: last });
  return parts;
}

export function describeLack(lack: Lack): string {
  if ('full' in lack) return `full backup ${lack.full} of epoch ${lack.epoch} is missing`;
  const revisions = lack.from === lack.to ? `revision ${lack.from}` : `revisions ${lack.from} to ${lack.to}`;
  return `${revisions} of epoch ${lack.epoch} cannot be restored`;
}
