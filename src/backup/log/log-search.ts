import type { SegmentHeader } from '../format/documents.ts';
import { type LogBounds, logPrefix, segmentKey } from '../format/object-keys.ts';
import { PAGE_KEYS_MAX } from '../store/store-port.ts';
import type { Archive, Epoch } from './archive.ts';
import { loosePage, packFrom, packsFrom, segmentFrom } from './log-listing.ts';
import { headerOf, type LogPosition, sizeOf } from './log-segments.ts';

/** How many unreadable segments in a row are tried one by one. */
export const SEGMENTS_LOOKED_BACK = 16;
/** A search widens by this factor until it has passed its target. */
const WIDENING = 16;

/**
 * Returns the first and last segment numbers, or `null` if the log is empty. Segments in between may be missing.
 * @param lowest a segment that existed a short while ago. Earlier ones are ignored.
 */
export async function findBounds(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
  lowest = 1,
): Promise<LogBounds | null> {
  const loose = await looseBounds(archive, epoch, lowest, signal);
  if (lowest > 1 && loose?.first === lowest) return loose;
  const pack = await packFrom(archive, epoch, lowest, signal);
  if (pack === null) return loose;
  // The newest segments are never packed, but they may be lost.
  let last = loose?.last ?? pack.last;
  for await (const later of packsFrom(archive, epoch, last + 1, signal)) last = Math.max(last, later.last);
  return { first: Math.max(lowest, Math.min(pack.first, loose?.first ?? pack.first)), last };
}

/** Only a listing shows that nothing follows. If it does not end within a page, asking for single objects skips ahead. */
async function looseBounds(
  archive: Archive,
  epoch: Epoch,
  lowest: number,
  signal: AbortSignal,
): Promise<LogBounds | null> {
  const [count, stride] = [PAGE_KEYS_MAX, PAGE_KEYS_MAX / 2];
  let first: number | undefined;
  for (let last = lowest - 1; ; ) {
    const page = await loosePage(archive, epoch, { first: last + 1, count }, signal);
    const listed = page.at(-1) ?? last;
    first ??= page[0];
    if (page.length < count) return first === undefined ? null : { first, last: listed };
    const exists = async (strides: number): Promise<boolean> =>
      (await sizeOf(archive, segmentKey(epoch.document.epoch, listed + strides * stride), signal)) !== null;
    last = listed + stride * (await lastNearStart({ first: 0, last: 2 ** 30 }, exists));
  }
}

/** Returns the bounds of the log up to a known position, or `null` if no segment is left there. */
export async function boundsUpTo(
  archive: Archive,
  epoch: Epoch,
  end: LogPosition,
  signal: AbortSignal,
): Promise<LogBounds | null> {
  const find = (): Promise<number | null> => segmentFrom(archive, epoch, 1, signal);
  const first = await (epoch.memory?.of(logPrefix(epoch.document.epoch), find, () => 0) ?? find());
  return first === null || first > end.sequence ? null : { first, last: end.sequence };
}

/**
 * Returns the first readable header within `bounds`, or `null`. Millions of segments may be frozen, or be pruned just
 * ahead of the search. So after a few tries it leaps, and may then overlook readable segments between unreadable ones.
 */
export async function firstReadable(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): Promise<SegmentHeader | null> {
  const read = (sequence: number): Promise<SegmentHeader | null> =>
    headerOf(archive, epoch, sequence, signal);
  const { last } = bounds;
  let { first } = bounds;
  for (let tries = 0; tries < SEGMENTS_LOOKED_BACK && first <= last; tries += 1) {
    const header = await read(first);
    if (header !== null || first === last) return header;
    first = (await segmentFrom(archive, epoch, first + 1, signal)) ?? last + 1;
  }
  let found: SegmentHeader | null = null;
  await lastNearStart({ first: first - 1, last }, async (sequence) => {
    const header = await read(sequence);
    found = header ?? found;
    return header === null;
  });
  return found;
}

/** The mirror image of {@link firstReadable}. */
export async function lastReadable(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  signal: AbortSignal,
): Promise<SegmentHeader | null> {
  const read = (sequence: number): Promise<SegmentHeader | null> =>
    headerOf(archive, epoch, sequence, signal);
  const { first } = bounds;
  let { last } = bounds;
  for (let tries = 0; tries < SEGMENTS_LOOKED_BACK && first <= last; tries += 1) {
    const [header, unread] = [await read(last), last];
    if (header !== null) return header;
    const isEarly = async (sequence: number): Promise<boolean> =>
      ((await segmentFrom(archive, epoch, sequence, signal)) ?? unread) < unread;
    last = await lastSegment({ first: first - 1, last: unread - 1 }, isEarly);
  }
  if (last < first) return null;
  return await read(await lastSegment({ first, last }, async (sequence) => (await read(sequence)) !== null));
}

/** Finds the last readable segment that starts at or before `revision`. Falls back to the first segment. */
export async function segmentOf(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  revision: bigint,
  signal: AbortSignal,
): Promise<number> {
  const isEarly = (header: SegmentHeader): boolean => BigInt(header.firstRevision) <= revision;
  const { before, after } = await splitAt(
    archive,
    epoch,
    { ...bounds, isEarly, search: lastSegment },
    signal,
  );
  const found = before?.sequence ?? bounds.first;
  // A takeover skips an empty segment if the one before it has grown. The revision is then in that earlier segment.
  return Math.max(bounds.first, Math.min(found, after?.previous.sequence ?? found));
}

/** Finds the readable headers on the two sides of the point at which `isEarly` stops being true. */
export async function splitAt(
  archive: Archive,
  epoch: Epoch,
  wanted: LogBounds & {
    readonly isEarly: (header: SegmentHeader) => boolean;
    readonly search: typeof lastSegment;
  },
  signal: AbortSignal,
): Promise<{ readonly before: SegmentHeader | null; readonly after: SegmentHeader | null }> {
  const found: { before: SegmentHeader | null; after: SegmentHeader | null } = { before: null, after: null };
  let { last } = wanted;
  await wanted.search({ first: wanted.first - 1, last }, async (first) => {
    if (first <= (found.before?.sequence ?? 0)) return true;
    const header = await firstReadable(archive, epoch, { first, last }, signal);
    const isEarly = header !== null && wanted.isEarly(header);
    if (isEarly) found.before = header;
    else [found.after, last] = [header ?? found.after, first - 1];
    return isEarly;
  });
  return found;
}

/**
 * Finds the last segment that satisfies `isEarly`, or else the first. It searches from the end, so that its cost follows
 * the distance from there, and not the length of the log.
 */
export async function lastSegment(
  { first, last }: LogBounds,
  isEarly: (sequence: number) => Promise<boolean>,
): Promise<number> {
  const isLate = async (count: number): Promise<boolean> => !(await isEarly(last + 1 - count));
  return last - (await lastNearStart({ first: 0, last: last - first }, isLate));
}

/** Like {@link lastSegment}, but searches from the start. */
export async function lastNearStart(
  { first, last }: LogBounds,
  isEarly: (sequence: number) => Promise<boolean>,
): Promise<number> {
  let [low, high] = [first, last + 1];
  for (let step = 1; high - low > 1; step *= WIDENING) {
    const middle = Math.min(low + step, high > last ? last : Math.floor((low + high) / 2));
    if (await isEarly(middle)) low = middle;
    else high = middle;
  }
  return low;
}
