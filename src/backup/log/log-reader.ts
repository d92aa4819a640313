import { ArchiveError, isDamage } from '../errors.ts';
import type { Proof, SegmentEnd, SegmentHeader } from '../format/documents.ts';
import { type LogBounds, segmentKey } from '../format/object-keys.ts';
import type { BatchContent, SegmentItem } from '../format/segment-items.ts';
import type { Archive, Epoch } from './archive.ts';
import type { SegmentOffset, TornTail } from './log-end.ts';
import { boundsUpTo, findBounds, segmentOf } from './log-search.ts';
import { type LogPosition, type OpenSegment, segmentGone, sizeOf, startOfLog } from './log-segments.ts';
import { NEWEST_SEGMENTS_LOOSE, remembering } from './segment-bytes.ts';
import { createOpener } from './segment-opener.ts';

export interface LoggedBatch extends BatchContent {
  readonly kind: 'batch';
  readonly position: LogPosition;
}

export type LogItem =
  | { readonly kind: 'segment'; readonly header: SegmentHeader }
  | LoggedBatch
  | { readonly kind: 'proof'; readonly proof: Proof; readonly position: LogPosition }
  | { readonly kind: 'end'; readonly end: SegmentEnd; readonly position: LogPosition }
  /** Incomplete or damaged data at the end of the log. If present, this item comes last. */
  | { readonly kind: 'torn-tail'; readonly tornTail: TornTail; readonly start: SegmentOffset };

export interface ReadLogOptions {
  /** Reading starts at or before the batch that contains this revision. Defaults to the start of the log. */
  readonly from?: bigint | undefined;
  /** Reading starts at this segment. Overrides `from`. */
  readonly first?: number | undefined;
  /** The position to stop at. Defaults to the current end of the log. */
  readonly end?: LogPosition | undefined;
  readonly signal: AbortSignal;
}

/**
 * How many segments are read that began after the reading did. A new writer repeats there what it has cut from the old
 * one's last segment. Without a limit, a reader that is slower than the writer would never end.
 */
const LATER_SEGMENTS_MAX = 16;

/**
 * Reads an epoch's log, starting at the segment that contains `from`. Each segment is read only up to the position
 * recorded in the next segment's header. This excludes anything that an old writer appended after it was fenced. Throws
 * an {@link ArchiveError} if the hash chain is broken (`corrupt`) or a segment has disappeared (`missing`).
 */
export async function* readLog(
  archive: Archive,
  epoch: Epoch,
  options: ReadLogOptions,
): AsyncGenerator<LogItem, void, undefined> {
  const { from, end, signal } = options;
  if (end?.sequence === 0) return;
  const bounds = await (end === undefined
    ? findBounds(archive, epoch, signal, options.first)
    : boundsUpTo(archive, epoch, end, signal));
  if (bounds === null && end !== undefined)
    throw segmentGone(archive, segmentKey(epoch.document.epoch, end.sequence));
  if (bounds === null) return;
  const isOnlyNewest = end === undefined && bounds.last - bounds.first < NEWEST_SEGMENTS_LOOSE;
  const read = isOnlyNewest ? epoch : remembering(epoch);
  const first =
    options.first ??
    (from === undefined ? bounds.first : await segmentOf(archive, read, bounds, from, signal));
  let dropped: OpenSegment | null = null;
  /** The first missing segment. It is reported only after the intact segments before it have been read. */
  let gone: number | null = null;
  const segments = validSegments(archive, read, { ...bounds, first, end }, signal, {
    onDropped: (segment) => {
      dropped = segment;
    },
    onGone: (sequence) => {
      gone = sequence;
    },
  });
  let position: LogPosition | null = first === 1 ? startOfLog(epoch) : null;
  let current: OpenSegment | null = null;
  let next: OpenSegment | null = null;
  try {
    current = (await segments.next()).value ?? null;
    while (current !== null) {
      if (current.sequence > bounds.last + LATER_SEGMENTS_MAX) return;
      next = (await segments.next()).value ?? null;
      const until = next === null && gone === null ? end : next?.header?.previous;
      if (until !== undefined) current.stops.add(BigInt(until.lastRevision));
      const isLast = next === null && gone === null && end === undefined;
      position = yield* readOpen(current, position, until?.hash ?? null, isLast);
      if (isLast) yield* tornTailOf(archive, current, signal);
      current = next;
    }
    if (gone !== null) throw segmentGone(archive, segmentKey(epoch.document.epoch, gone));
    if (dropped !== null) yield* tornTailOf(archive, dropped, signal);
  } finally {
    await current?.close();
    await next?.close();
    await segments.return();
  }
}

/**
 * Yields the segments that are part of the log's hash chain. To find out whether a segment is part of the chain, the
 * next segment is opened in advance. The final segment is skipped if it is empty.
 */
async function* validSegments(
  archive: Archive,
  epoch: Epoch,
  { first, last, end }: LogBounds & { readonly end: LogPosition | undefined },
  signal: AbortSignal,
  {
    onDropped,
    onGone,
  }: { readonly onDropped: (segment: OpenSegment) => void; readonly onGone: (sequence: number) => void },
): AsyncGenerator<OpenSegment, void, undefined> {
  const opener = createOpener(archive, epoch, { first, last: Math.min(last, end?.sequence ?? last) }, signal);
  const open = async (sequence: number): Promise<OpenSegment | null> => {
    const segment = await opener.open(sequence);
    // All segments up to `last` existed when reading started. If one is missing now, it was pruned or lost.
    if (segment === null && sequence <= last) onGone(sequence);
    return segment;
  };
  let current: OpenSegment | null = null;
  let next: OpenSegment | null = null;
  try {
    current = await open(first);
    while (current !== null) {
      const isEnd = current.sequence === end?.sequence;
      next = isEnd ? null : await open(current.sequence + 1);
      const isVoid = next !== null && next.previousSequence < current.sequence;
      const isNewest = next === null && !isEnd;
      const valid: OpenSegment | null = isNewest ? await unlessEmpty(current, onDropped) : current;
      current = null;
      if (isVoid || valid === null) await valid?.close();
      else yield valid;
      [current, next] = [next, null];
    }
  } finally {
    await current?.close();
    await next?.close();
    await opener.close();
  }
}

/**
 * Returns the newest segment, or `null` if it is empty. After `null`, the caller reads the previous segment to its end.
 * This recovers any revisions that the previous writer appended before noticing that it had been fenced.
 */
async function unlessEmpty(
  segment: OpenSegment,
  onDropped: (segment: OpenSegment) => void,
): Promise<OpenSegment | null> {
  const { header, items } = segment;
  // A segment that records a gap is not considered empty.
  if (header === null || header.previous.sequence === 0 || header.gap !== null) return segment;
  let first: IteratorResult<SegmentItem, void>;
  try {
    first = await items.next();
  } catch (error) {
    if (!isDamage(error)) throw error;
    return { ...segment, items: failing(error) };
  }
  if (first.done === true || first.value.kind === 'end') {
    await segment.close();
    onDropped({ ...segment, readBytes: first.value?.sizeBytes ?? segment.readBytes });
    return null;
  }
  return { ...segment, items: startingWith(first.value, items) };
}

// biome-ignore lint/correctness/useYield: it only throws
async function* failing(error: ArchiveError): AsyncGenerator<SegmentItem, void, undefined> {
  await Promise.resolve();
  throw error;
}

async function* startingWith(
  first: SegmentItem,
  rest: AsyncGenerator<SegmentItem, void, undefined>,
): AsyncGenerator<SegmentItem, void, undefined> {
  try {
    yield first;
    yield* rest;
  } finally {
    await rest.return();
  }
}

/**
 * Reads a segment up to the frame with `endHash` and returns the position reached.
 * @param before the log position before this segment, or `null` if unknown
 * @param endHash the hash that the next segment links to, or `null` to read the entire segment
 */
async function* readOpen(
  segment: OpenSegment,
  before: LogPosition | null,
  endHash: string | null,
  isLast: boolean,
): AsyncGenerator<LogItem, LogPosition, undefined> {
  const { key, sequence, header, hash } = segment;
  const items = endHash === null ? segment.items : withGrowth(segment);
  if (header === null) {
    if (!isLast) throw new ArchiveError('corrupt', segment.damage ?? `${key} cannot be read`);
    return before ?? { sequence, hash, lastRevision: 0n };
  }
  const { previous } = header;
  if (before !== null && (previous.hash !== before.hash || previous.sequence !== before.sequence)) {
    throw new ArchiveError(
      'corrupt',
      `${key} links to segment ${previous.sequence} with hash ${previous.hash}, ` +
        'but the preceding segment has a different number or hash',
    );
  }
  yield { kind: 'segment', header };
  let position: LogPosition = { sequence, hash, lastRevision: BigInt(header.firstRevision) - 1n };
  try {
    while (position.hash !== endHash) {
      const { done, value: item } = await items.next();
      if (done === true || item.kind === 'header') break;
      position = { sequence, hash: item.hash, lastRevision: item.lastRevision };
      segment.readBytes = item.sizeBytes;
      yield { ...item, position };
    }
  } catch (error) {
    if (!isDamage(error) || !isLast) throw error;
    segment.damage = error.message;
  } finally {
    await items.return();
    // Close the segment explicitly, because `return()` runs no cleanup on a generator that never started.
    await segment.close();
  }
  if (endHash !== null && position.hash !== endHash) {
    throw new ArchiveError(
      'corrupt',
      `${key} ends after ${segment.readBytes} bytes, before the point at which the next segment continues`,
    );
  }
  return position;
}

/** Reads the segment to its end, then reads it again to pick up any frames appended in the meantime. */
async function* withGrowth({
  items,
  readBytes,
  stops,
  again,
}: OpenSegment): AsyncGenerator<SegmentItem, void, undefined> {
  let seen: SegmentItem | undefined;
  for await (const item of items) {
    seen = item;
    yield item;
  }
  if (seen !== undefined) stops.add(seen.lastRevision);
  for await (const item of again()) if (item.sizeBytes > (seen?.sizeBytes ?? readBytes)) yield item;
}

async function* tornTailOf(
  archive: Archive,
  { key, sequence, readBytes, damage }: OpenSegment,
  signal: AbortSignal,
): AsyncGenerator<LogItem, void, undefined> {
  const bytes = Math.max(0, ((await sizeOf(archive, key, signal)) ?? 0) - readBytes);
  if (bytes > 0 || damage !== null)
    yield { kind: 'torn-tail', tornTail: { key, bytes, damage }, start: { sequence, readBytes } };
}
