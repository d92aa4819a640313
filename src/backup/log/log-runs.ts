import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { ArchiveError } from '../errors.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from './archive.ts';
import { type Moment, revisionByTime } from './log-moments.ts';
import { readLog } from './log-reader.ts';
import {
  boundsUpTo,
  type LogBounds,
  lastExisting,
  readableSegmentOf,
  segmentFrom,
  segmentOf,
  segmentsThrough,
} from './log-search.ts';
import { headerOf, type LogPosition, segmentItems, sizeOf } from './log-segments.ts';
import { type LogPart, momentsAround } from './log-times.ts';

/** A contiguous range of revisions in the log. */
export interface LogRun {
  /** The start of the range (exclusive). */
  readonly after: bigint;
  /** The end of the range (inclusive). */
  readonly last: bigint;
}

/**
 * Lists the log's contiguous revision ranges up to `end`, oldest first. A range ends at a gap or at an unreadable
 * segment header. This function reads only a few headers per range, even in a long log. So it overlooks
 * most missing segments: see {@link findHoles}.
 */
export async function listRuns(
  archive: Archive,
  epoch: Epoch,
  end: LogPosition,
  signal: AbortSignal,
): Promise<readonly LogRun[]> {
  const bounds = await boundsUpTo(archive, epoch, end, signal);
  if (bounds === null) return [];
  const runs: LogRun[] = [];
  let [sequence, last] = [end.sequence, end.lastRevision];
  /**
   * The highest revision that an older range may include. Each gap lowers this limit, because a gap can include
   * revisions from older segments.
   */
  let ceiling = end.lastRevision;
  while (sequence >= bounds.first) {
    const newest = await headerOf(archive, epoch, sequence, signal);
    if (newest === null) {
      if (sequence === bounds.first) break;
      sequence = await lastExisting(archive, epoch, { ...bounds, last: sequence - 1 }, signal);
      last = earlierOf(await lastRevisionOf(archive, epoch, sequence, signal), ceiling);
      continue;
    }
    const first = await firstOfRun(archive, epoch, bounds, newest, signal);
    const { base, firstRevision, gap, previous } = first;
    // If older segments were pruned or are unreadable, the range starts later than the header's `base`.
    const after = gap === null ? laterOf(BigInt(base), BigInt(firstRevision) - 1n) : BigInt(base);
    if (last > after) runs.unshift({ after, last });
    sequence = previous.sequence;
    if (sequence < bounds.first) break;
    // End the preceding range before the gap starts, because a revision in the gap may be only partly logged.
    if (gap !== null) ceiling = earlierOf(ceiling, BigInt(gap.from) - 1n);
    const before =
      gap === null ? await lastRevisionOf(archive, epoch, sequence, signal) : BigInt(previous.lastRevision);
    last = earlierOf(before, ceiling);
  }
  return runs;
}

/** The revisions of consecutive segments that are missing. Even if there are none, the log cannot be read across. */
export interface LogHole extends LogRun {
  /** The key of the first missing segment. */
  readonly key: string;
}

export function describeHole({ key, after, last }: LogHole): string {
  return `${key} is missing${after < last ? `, with revisions ${after + 1n} to ${last}` : ''}`;
}

/** Finds the holes that a reader of `span` would meet, oldest first. Lists those segments, but does not read them. */
export async function findHoles(
  archive: Archive,
  { epoch, end }: Pick<LogPart, 'epoch' | 'end'>,
  span: LogRun,
  signal: AbortSignal,
): Promise<readonly LogHole[]> {
  const bounds = await boundsUpTo(archive, epoch, end, signal);
  if (bounds === null) return [];
  const holes: LogHole[] = [];
  let before = await readableSegmentOf(archive, epoch, bounds, span.after + 1n, signal);
  const stop =
    span.last < end.lastRevision ? await segmentOf(archive, epoch, bounds, span.last, signal) : bounds.last;
  for await (const sequence of segmentsThrough(archive, epoch, { first: before + 1, last: stop }, signal)) {
    if (sequence > before + 1 && before < bounds.last) {
      const header = await headerOf(archive, epoch, sequence, signal);
      if (header === null) continue;
      const last = BigInt(header.previous.lastRevision);
      const after = earlierOf((await lastRevisionOf(archive, epoch, before, signal)) || span.after, last);
      // Pruning deletes the oldest segments first, so it leaves none before a hole.
      const wasPruned = (await sizeOf(archive, segmentKey(epoch.document.epoch, before), signal)) === null;
      if (!wasPruned) holes.push({ after, last, key: segmentKey(epoch.document.epoch, before + 1) });
    }
    before = sequence;
    if (before > stop) break;
  }
  return holes;
}

/** Returns the revision after which the log has no gaps. @param header the last segment's header */
export async function baseOfLog(
  archive: Archive,
  epoch: Epoch,
  header: SegmentHeader,
  end: LogPosition,
  signal: AbortSignal,
): Promise<bigint> {
  const runs = await listRuns(archive, epoch, end, signal);
  // Use the later of the two values. `runs` does not show a gap at the end of the log, and `header.base` does not show
  // that old segments were pruned.
  return laterOf(BigInt(header.base), runs.at(-1)?.after ?? 0n);
}

/**
 * Returns the newest revision that had been archived at time `atMs`, or `null` if there is none. The result never
 * exceeds `limit`. Log timestamps are only as accurate as the schedulers' clocks.
 */
export async function revisionAt(
  archive: Archive,
  epoch: Epoch,
  options: {
    readonly atMs: number;
    readonly end: LogPosition;
    readonly limit: bigint;
    /** The logs of the ancestor epochs, oldest first. */
    readonly before?: readonly LogPart[];
    /** The current wall-clock time. Log timestamps later than this time are treated as unreliable. */
    readonly nowMs?: number;
    /** Called if a clock jump makes `atMs` match several revisions. Receives those revisions, oldest first. */
    readonly onDoubt?: (candidates: readonly Moment[]) => void;
    readonly signal: AbortSignal;
  },
): Promise<bigint | null> {
  const { atMs, end, limit, before = [], nowMs = Number.POSITIVE_INFINITY, onDoubt, signal } = options;
  const moments: Moment[] = [];
  for (const part of [...before, { epoch, end, limit }]) {
    moments.push(...(await momentsAround(archive, part, { atMs, nowMs, signal })));
  }
  const { revision, candidates } = revisionByTime(moments, atMs, nowMs);
  if (candidates.length > 0) onDoubt?.(candidates);
  return revision;
}

/** Returns the time at which a revision was archived, or `null` if the log lacks it or is damaged there. */
export async function timeOf(
  archive: Archive,
  epoch: Epoch,
  options: { readonly revision: bigint; readonly end: LogPosition; readonly signal: AbortSignal },
): Promise<number | null> {
  const { revision, end, signal } = options;
  try {
    for await (const item of readLog(archive, epoch, { from: revision, end, signal })) {
      if (item.kind !== 'batch' || item.position.lastRevision < revision) continue;
      return item.times.at(Number(revision - item.position.lastRevision) - 1) ?? item.batch.atMs;
    }
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
  }
  return null;
}

/** Returns the header of the first segment in the contiguous range that ends with `newest`. */
async function firstOfRun(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  newest: SegmentHeader,
  signal: AbortSignal,
): Promise<SegmentHeader> {
  const { base } = newest;
  const within = { ...bounds, last: newest.sequence };
  const begins = await segmentOf(archive, epoch, within, BigInt(base) + 1n, signal);
  let header = await headerOf(archive, epoch, begins, signal);
  // The range may begin in a segment that is missing.
  if (header?.base !== base) {
    const next = await segmentFrom(archive, epoch, begins + 1, signal);
    header = await headerOf(archive, epoch, Math.min(next ?? within.last, within.last), signal);
  }
  // The binary search may have found a segment of another range. In that case, walk backwards from `newest`.
  if (header?.base !== base) header = newest;
  while (header.gap === null && header.previous.sequence >= bounds.first) {
    const before = await headerOf(archive, epoch, header.previous.sequence, signal);
    if (before === null) return header;
    header = before;
  }
  return header;
}

async function lastRevisionOf(
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  signal: AbortSignal,
): Promise<bigint> {
  let last = 0n;
  try {
    for await (const item of segmentItems(archive, epoch, sequence, signal)) last = item.lastRevision;
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
  }
  return last;
}
