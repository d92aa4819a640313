import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap, SegmentHeader } from '../format/documents.ts';
import { type LogBounds, segmentKey } from '../format/object-keys.ts';
import type { WriteTime } from '../format/write-time.ts';
import { whyUnread } from '../store/unreadable-parts.ts';
import type { Archive, Epoch } from './archive.ts';
import { missingWithin, segmentFrom } from './log-listing.ts';
import { type Moment, revisionByTime } from './log-moments.ts';
import { readLog } from './log-reader.ts';
import {
  boundsUpTo,
  findBounds,
  firstReadable,
  lastNearStart,
  lastReadable,
  segmentOf,
  splitAt,
} from './log-search.ts';
import { headerOf, type LogPosition, segmentItems } from './log-segments.ts';
import { type LogPart, momentsAround } from './log-times.ts';
import { remembering } from './segment-bytes.ts';

/** A contiguous range of revisions in the log. */
export interface LogRun {
  /** The start of the range (exclusive). */
  readonly after: bigint;
  /** The end of the range (inclusive). */
  readonly last: bigint;
}

/**
 * Lists the log's contiguous revision ranges up to `end`, oldest first. A range ends at a gap, and leaves out
 * unreadable segments at its two ends. This function reads only a few headers per range, even in a long log. So it
 * overlooks the missing segments in between: see {@link findHoles}.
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
    const newest = await lastReadable(archive, epoch, { ...bounds, last: sequence }, signal);
    if (newest === null) break;
    if (newest.sequence < sequence)
      last = earlierOf(await lastRevisionOf(archive, epoch, newest.sequence, signal), ceiling);
    const split = await splitAtBase(archive, epoch, bounds, newest, signal);
    const first = split.after ?? newest;
    const { base, firstRevision, gap, previous } = first;
    // If older segments were pruned or are unreadable, the range starts later than the header's `base`.
    const after = gap === null ? laterOf(BigInt(base), BigInt(firstRevision) - 1n) : BigInt(base);
    if (last > after) runs.unshift({ after, last });
    sequence = previous.sequence;
    if (split.before === null || sequence < bounds.first) break;
    // End the preceding range before the gap starts, because a revision in the gap may be only partly logged.
    if (gap !== null) ceiling = earlierOf(ceiling, (await startOfGaps(archive, epoch, first, signal)) - 1n);
    const before =
      gap === null ? await lastRevisionOf(archive, epoch, sequence, signal) : BigInt(previous.lastRevision);
    last = earlierOf(before, ceiling);
  }
  return runs;
}

/** Lists the gaps with which the log's ranges begin, oldest first. Like {@link listRuns}, it reads only a few headers. */
export async function listGaps(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<readonly Gap[]> {
  const bounds = await findBounds(archive, epoch, signal);
  if (bounds === null) return [];

  const gaps: Gap[] = [];
  let newest = await lastReadable(archive, epoch, bounds, signal);
  while (newest !== null) {
    const { before, after } = await splitAtBase(archive, epoch, bounds, newest, signal);
    if (after?.gap) gaps.unshift(after.gap);
    newest = before;
  }
  return gaps;
}

/** Finds where the range of `newest` begins. Each gap raises the base. Most logs have none but at their start. */
function splitAtBase(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  newest: SegmentHeader,
  signal: AbortSignal,
): ReturnType<typeof splitAt> {
  const isEarly = (header: SegmentHeader): boolean => BigInt(header.base) < BigInt(newest.base);
  const within = { ...bounds, last: newest.sequence, isEarly, search: lastNearStart };
  return splitAt(archive, epoch, within, signal);
}

/** The revisions of consecutive segments that are missing. Even if there are none, the log cannot be read across. */
export interface LogHole extends LogRun {
  /** The key of the first missing segment. */
  readonly key: string;
  /** Set if that segment is there, but cannot be read. */
  readonly unread?: string | undefined;
}

export function describeHole({ key, unread = `${key} is missing`, after, last }: LogHole): string {
  return `${unread}${after < last ? `, with revisions ${after + 1n} to ${last}` : ''}`;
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
  const first = (await segmentOf(archive, epoch, bounds, span.after + 1n, signal)) + 1;
  const stop =
    span.last < end.lastRevision ? await segmentOf(archive, epoch, bounds, span.last, signal) : bounds.last;
  const listed = { first, last: Math.min(stop + 1, bounds.last) };
  for await (const missing of missingWithin(archive, epoch, listed, signal)) {
    const following = { first: missing.last + 1, last: Math.max(missing.last + 1, bounds.last) };
    const header = await firstReadable(archive, epoch, following, signal);
    if (header === null) break;
    const last = BigInt(header.previous.lastRevision);
    const after = earlierOf(
      (await lastRevisionOf(archive, epoch, missing.first - 1, signal)) || span.after,
      last,
    );
    const key = segmentKey(epoch.document.epoch, missing.first);
    if (await isHole(archive, epoch, missing, signal))
      holes.push({ after, last, key, unread: whyUnread(archive.store, key) });
  }
  return holes;
}

/** Pruning leaves no segment before those that it has deleted, and a listing may skip one that is created meanwhile. */
export async function isHole(
  archive: Archive,
  epoch: Epoch,
  { first }: LogBounds,
  signal: AbortSignal,
): Promise<boolean> {
  const exists = async (sequence: number): Promise<boolean> =>
    (await segmentFrom(archive, epoch, sequence, signal)) === sequence;
  return first > 1 && !(await exists(first)) && (await exists(first - 1));
}

/** Returns the revision after which the log has no gaps. @param header the last segment's header */
export async function baseOfLog(
  archive: Archive,
  epoch: Epoch,
  header: SegmentHeader,
  end: LogPosition,
  signal: AbortSignal,
): Promise<bigint> {
  const runs = await listRuns(archive, remembering(epoch), end, signal);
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

/** Returns when a revision was written, or `null` if the log lacks it or is damaged there. */
export async function timeOf(
  archive: Archive,
  epoch: Epoch,
  options: { readonly revision: bigint; readonly end: LogPosition; readonly signal: AbortSignal },
): Promise<WriteTime | null> {
  const { revision, end, signal } = options;
  try {
    for await (const item of readLog(archive, epoch, { from: revision, end, signal })) {
      if (item.kind !== 'batch' || item.position.lastRevision < revision) continue;
      const index = Number(revision - item.position.lastRevision) - 1;
      const atMs = item.times.at(index) ?? item.batch.atMs;
      return { atMs, earliestMs: item.batch.revisions.at(index)?.earliestMs };
    }
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
  }
  return null;
}

/** A test restore that was running when a gap was recorded may add an earlier gap, which does not raise the base. */
const LATE_GAP_SEGMENTS = 64;

/** Returns the first revision of this segment's gap, and of those that were recorded soon after it. */
async function startOfGaps(
  archive: Archive,
  epoch: Epoch,
  first: SegmentHeader,
  signal: AbortSignal,
): Promise<bigint> {
  let start = BigInt(first.firstRevision);
  for (let ahead = 0; ahead < LATE_GAP_SEGMENTS; ahead += 1) {
    const header = await headerOf(archive, epoch, first.sequence + ahead, signal);
    if (header?.base !== first.base) break;
    if (first.gap?.reason !== 'lost' && header.firstRevision !== first.firstRevision) break;
    start = earlierOf(start, BigInt(header.gap?.from ?? start));
  }
  return start;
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
