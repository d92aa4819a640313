import { logPrefix, segmentKey, sequenceOf } from '../format/object-keys.ts';
import type { Archive, Epoch } from './archive.ts';
import { headerOf, sizeOf } from './log-segments.ts';

export interface LogBounds {
  readonly first: number;
  readonly last: number;
}

/** Returns the first and last segment numbers, or `null` if the log is empty. Assumes consecutive numbering. */
export async function findBounds(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<LogBounds | null> {
  const first = await firstSequence(archive, epoch, signal);
  if (first === null) return null;
  const exists = async (sequence: number): Promise<boolean> =>
    (await sizeOf(archive, segmentKey(epoch.document.epoch, sequence), signal)) !== null;
  let step = 1;
  while (await exists(first + step)) step *= 2;
  const within = { first: first + Math.floor(step / 2), last: first + step - 1 };
  return { first, last: await lastSegment(within, exists) };
}

async function firstSequence(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<number | null> {
  for await (const { key } of archive.store.list(logPrefix(epoch.document.epoch), { signal })) {
    const sequence = sequenceOf(key);
    if (sequence !== null) return sequence;
  }
  return null;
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

/** Finds the segment that contains `revision`. The search may overshoot if some segment headers are unreadable. */
export async function segmentOf(
  archive: Archive,
  epoch: Epoch,
  bounds: LogBounds,
  revision: bigint,
  signal: AbortSignal,
): Promise<number> {
  return await lastSegment(bounds, async (sequence) => {
    const header = await headerOf(archive, epoch, sequence, signal);
    // If the header is unreadable, continue the search in the later segments.
    return header === null || BigInt(header.firstRevision) <= revision;
  });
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
