import { logPrefix, segmentKey, sequenceOf } from '../format/object-keys.ts';
import type { Archive, Epoch } from './archive.ts';
import { headerOf, type LogPosition, sizeOf } from './log-segments.ts';

export interface LogBounds {
  readonly first: number;
  readonly last: number;
}

/**
 * Returns the first and last segment numbers, or `null` if the log is empty. Segments in between may be missing. Only a
 * listing shows that nothing follows, but it costs more than asking for one object. So it has the last word.
 */
export async function findBounds(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
  lowest = 1,
): Promise<LogBounds | null> {
  const first = await segmentFrom(archive, epoch, lowest, signal);
  if (first === null) return null;
  const exists = async (sequence: number): Promise<boolean> =>
    (await sizeOf(archive, segmentKey(epoch.document.epoch, sequence), signal)) !== null;
  const goesOn = async (sequence: number): Promise<boolean> =>
    (await segmentFrom(archive, epoch, sequence, signal)) !== null;
  const last = await lastFrom(first, exists);
  return { first, last: (await goesOn(last + 1)) ? await lastFrom(last + 1, goesOn) : last };
}

/** Returns the bounds of the log up to a known position, or `null` if no segment is left there. */
export async function boundsUpTo(
  archive: Archive,
  epoch: Epoch,
  end: LogPosition,
  signal: AbortSignal,
): Promise<LogBounds | null> {
  const first = await segmentFrom(archive, epoch, 1, signal);
  return first === null || first > end.sequence ? null : { first, last: end.sequence };
}

async function lastFrom(first: number, isEarly: (sequence: number) => Promise<boolean>): Promise<number> {
  let step = 1;
  while (await isEarly(first + step)) step *= 2;
  return await lastSegment({ first: first + Math.floor(step / 2), last: first + step - 1 }, isEarly);
}

/** Yields the numbers of the segments that exist, starting at `first`. S3 needs one request for a thousand of them. */
export async function* segmentsFrom(
  archive: Archive,
  { document: { epoch } }: Epoch,
  first: number,
  signal: AbortSignal,
): AsyncGenerator<number, void, undefined> {
  const after = segmentKey(epoch, first - 1);
  for await (const { key } of archive.store.list(logPrefix(epoch), { after, signal })) {
    const sequence = sequenceOf(key);
    if (sequence !== null && key === segmentKey(epoch, sequence)) yield sequence;
  }
}

/** The number of keys that S3 lists in one request. A busy cluster leaves 600 such pages a week. */
const PAGE_SEGMENTS = 1000;
const PAGES_AT_ONCE = 16;

/** Like {@link segmentsFrom}, but lists several pages at once until it has reached `last`. */
export async function* segmentsThrough(
  archive: Archive,
  epoch: Epoch,
  { first, last }: LogBounds,
  signal: AbortSignal,
): AsyncGenerator<number, void, undefined> {
  const pageFrom = async (from: number): Promise<readonly number[]> => {
    const found: number[] = [];
    const end = from + PAGE_SEGMENTS;
    for await (const sequence of segmentsFrom(archive, epoch, from, signal)) {
      if (sequence < end) found.push(sequence);
      if (sequence >= end - 1) break;
    }
    return found;
  };
  // On a mount that hangs, each request would block one of the process's few threads.
  const atOnce = archive.store.growing === null ? PAGES_AT_ONCE : 1;
  let next = first;
  while (next + PAGE_SEGMENTS <= last) {
    const length = Math.min(atOnce, Math.floor((last - next) / PAGE_SEGMENTS));
    const starts = Array.from({ length }, (_, at) => next + at * PAGE_SEGMENTS);
    yield* (await Promise.all(starts.map(pageFrom))).flat();
    next += length * PAGE_SEGMENTS;
  }
  yield* segmentsFrom(archive, epoch, next, signal);
}

/** Returns `first` if that segment exists, otherwise the next one that does, or `null`. */
export async function segmentFrom(
  archive: Archive,
  epoch: Epoch,
  first: number,
  signal: AbortSignal,
): Promise<number | null> {
  for await (const sequence of segmentsFrom(archive, epoch, first, signal)) return sequence;
  return null;
}

/** Returns the last segment within `bounds` that exists. Falls back to the first segment. */
export async function lastExisting(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): Promise<number> {
  if ((await sizeOf(archive, segmentKey(epoch.document.epoch, bounds.last), signal)) !== null)
    return bounds.last;
  const isEarly = async (sequence: number): Promise<boolean> =>
    ((await segmentFrom(archive, epoch, sequence, signal)) ?? Number.POSITIVE_INFINITY) <= bounds.last;
  return await lastSegment(bounds, isEarly);
}

/** Finds the last readable segment that starts at or before `revision`. Falls back to the first segment. */
export async function readableSegmentOf(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  revision: bigint,
  signal: AbortSignal,
): Promise<number> {
  const { first } = bounds;
  const found = await segmentOf(archive, epoch, bounds, revision, signal);
  let last = found;
  while (last > first && (await headerOf(archive, epoch, last, signal)) === null) last -= 1;
  return last === found ? found : await readableSegmentOf(archive, epoch, { first, last }, revision, signal);
}

/**
 * Finds the segment that contains `revision`, or the last one before it if that segment is missing. The search may
 * overshoot if some segment headers are unreadable.
 */
export async function segmentOf(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  revision: bigint,
  signal: AbortSignal,
): Promise<number> {
  const found = await lastSegment(bounds, async (sequence) => {
    let header = await headerOf(archive, epoch, sequence, signal);
    if (header === null) {
      const next = await segmentFrom(archive, epoch, sequence, signal);
      if (next === null || next > bounds.last) return false;
      if (next > sequence) header = await headerOf(archive, epoch, next, signal);
    }
    // If the header is unreadable, continue the search in the later segments.
    return header === null || BigInt(header.firstRevision) <= revision;
  });
  // A takeover skips an empty segment if the one before it has grown. The revision is then in that earlier segment.
  const next = found < bounds.last ? await headerOf(archive, epoch, found + 1, signal) : null;
  return Math.max(bounds.first, next?.previous.sequence ?? found);
}

/** Binary-searches for the last segment that satisfies `isEarly`. Falls back to the first segment. */
export async function lastSegment(
  bounds: LogBounds,
  isEarly: (sequence: number) => Promise<boolean>,
): Promise<number> {
  let [low, high] = [bounds.first, bounds.last + 1];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await isEarly(middle)) low = middle;
    else high = middle;
  }
  return low;
}
