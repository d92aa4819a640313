import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { readCatalogue } from '../catalogue/stored-catalogue.ts';
import { type Archive, scanEpochs } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { segmentFrom } from '../log/log-listing.ts';
import { headerOf } from '../log/log-segments.ts';
import { branchesOf } from '../restore/ancestry.ts';
import type { ArchiveSurvey } from '../upkeep/survey.ts';

/* Compares what two archives list as restorable. */

export interface LackingRevisions {
  readonly epoch: number;
  readonly from: bigint;
  readonly to: bigint;
}

/** A full backup or a range of revisions that the original restores, and the copy does not. */
export type Lack = { readonly epoch: number; readonly full: string } | LackingRevisions;

export interface Shortfall {
  readonly lacks: readonly Lack[];
  /** How many more of the original's full backups the copy lacks, because it has been pruned by itself. */
  readonly fullsPruned: number;
}

export interface Listings {
  readonly original: ArchiveSurvey;
  readonly copy: ArchiveSurvey;
  /** From {@link fullsDueIn}. */
  readonly due: readonly Full[];
}

export function findShortfall({ original, copy, due }: Listings): Shortfall {
  const copied = new Map(copy.epochs.flatMap(({ fulls }) => fulls).map((full) => [full.name, full]));

  const lacks: Lack[] = [];
  const keptWithLog = new Set<Full>();
  let fullsPruned = 0;
  for (const full of lastingFulls(original)) {
    const own = copied.get(full.name);
    if (own === undefined && !due.includes(full)) {
      fullsPruned += 1;
      continue;
    }
    // A backup that was made from an older one may come too late to be copied, and adds no revision.
    const isNeeded = full.document.madeFrom === null || full.isThinned;
    if (own === undefined && isNeeded) lacks.push({ epoch: full.document.epoch, full: full.name });
    if (!full.isThinned && !own?.isThinned) keptWithLog.add(full);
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
 * Returns those of the original's full backups that the copy should hold. Apart from those in its catalogue, it may never
 * have got some: a thinned one outlasts every period, and pruning takes any other together with the log after it.
 */
export async function fullsDueIn(
  copy: Archive,
  original: ArchiveSurvey,
  signal: AbortSignal,
): Promise<readonly Full[]> {
  const entered = new Set((await readCatalogue(copy, signal)).catalogue.fulls.map(({ name }) => name));

  const logStarts = new Map<number, bigint>();
  for (const epoch of (await scanEpochs(copy, signal)).sound) {
    const first = await segmentFrom(copy, epoch, 1, signal);
    const header = first === null ? null : await headerOf(copy, epoch, first, signal);
    if (header !== null) logStarts.set(header.epoch, BigInt(header.firstRevision));
  }

  return lastingFulls(original).filter((full) => {
    const logStart = logStarts.get(full.document.epoch);
    return (
      entered.has(full.name) ||
      full.isThinned === true ||
      (logStart !== undefined && logStart <= revisionOf(full) + 1n)
    );
  });
}

/** Leaves out the backup of a restore that may still be cancelled. It is not copied yet. */
function lastingFulls({ epochs }: ArchiveSurvey): readonly Full[] {
  const newest = epochs.at(-1)?.document.epoch;
  return epochs
    .flatMap(({ fulls }) => fulls)
    .filter(({ document }) => document.epoch !== newest || !document.reason.startsWith(FINAL_FULL_REASON));
}

/** Returns the stretches from `first` to `last` that lie in none of the ranges. */
export function uncovered(
  first: bigint,
  last: bigint,
  ranges: readonly { readonly from: string | bigint; readonly to: string | bigint }[],
): readonly { readonly from: bigint; readonly to: bigint }[] {
  if (first > last) return [];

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
