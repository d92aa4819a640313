import { ArchiveError, isDamage } from '../errors.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { logPrefix, segmentKey } from '../format/object-keys.ts';
import type { Archive, Epoch } from './archive.ts';
import { findBounds, SEGMENTS_LOOKED_BACK } from './log-search.ts';
import { headerOf, type LogPosition, segmentItems, sizeOf, startOfLog } from './log-segments.ts';

export interface LogEnd {
  /** The position after the last valid frame. That frame may be in the previous segment if the newest one is empty. */
  readonly position: LogPosition;
  /** The header of the newest segment, or `null` if the log has no segments. */
  readonly header: SegmentHeader | null;
  readonly nextSequence: number;
  readonly tornTail: TornTail | null;
}
/** An incomplete or invalid frame at the end of a segment, typically left by a crash. */
export interface TornTail {
  readonly key: string;
  readonly bytes: number;
  /** A description of the corruption, or `null` if the frame is merely truncated. */
  readonly damage: string | null;
}

/** How far a segment has been read. */
export interface SegmentOffset {
  readonly sequence: number;
  readonly readBytes: number;
}

/** Whether the segment now has a valid frame after the offset. If so, an earlier read only met a write in progress. */
export async function hasGrown(
  archive: Archive,
  epoch: Epoch,
  { sequence, readBytes }: SegmentOffset,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    for await (const { sizeBytes } of segmentItems(archive, epoch, sequence, signal)) {
      if (sizeBytes > readBytes) return true;
    }
  } catch (error) {
    if (!isDamage(error)) throw error;
  }
  return false;
}

/**
 * Finds the end of an epoch's log and reads the last segment.
 * @param known a segment that existed a short while ago, which shortens the search
 */
export async function findLogEnd(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
  known = 1,
): Promise<LogEnd> {
  const from = known - SEGMENTS_LOOKED_BACK;
  const near = from > 1 ? await findBounds(archive, epoch, signal, from) : null;
  const bounds = near ?? (await findBounds(archive, epoch, signal));
  const nextSequence = (bounds?.last ?? 0) + 1;
  const start = { position: startOfLog(epoch), header: null, nextSequence, tornTail: null };
  if (bounds === null) return start;
  const lowest = Math.max(bounds.first, bounds.last - SEGMENTS_LOOKED_BACK + 1);
  for (let sequence = bounds.last; sequence >= lowest; sequence -= 1) {
    const segment = await readSegmentEnd(archive, epoch, sequence, signal);
    if (segment === null) continue;
    const before = segment.isEmpty ? await grownBefore(archive, epoch, segment.header, signal) : null;
    const { position, tornTail } = before ?? segment;
    return { position, tornTail, header: segment.header, nextSequence };
  }
  if (lowest === 1) return start;
  throw new ArchiveError(
    'corrupt',
    `none of the last ${bounds.last - lowest + 1} segments in ${logPrefix(epoch.document.epoch)} can be read`,
  );
}

/** Names the last writer without reading the last segment. */
export async function lastHeaderOf(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<SegmentHeader | null> {
  const last = (await findBounds(archive, epoch, signal))?.last ?? 0;
  for (let sequence = last; sequence > Math.max(0, last - SEGMENTS_LOOKED_BACK); sequence -= 1) {
    const header = await headerOf(archive, epoch, sequence, signal);
    if (header !== null) return header;
  }
  return null;
}

interface SegmentEnd {
  readonly position: LogPosition;
  readonly header: SegmentHeader;
  readonly tornTail: TornTail | null;
  /** Whether the segment contains no revisions, proofs or gaps. */
  readonly isEmpty: boolean;
}

/**
 * Checks whether the previous segment has grown since the given header was written. Returns its new end, or `null` if
 * it has not grown. A segment can grow if the old archiver appends revisions during a takeover. Those revisions count
 * as part of the log only while the following segment is empty.
 */
async function grownBefore(
  archive: Archive,
  epoch: Epoch,
  { previous }: SegmentHeader,
  signal: AbortSignal,
): Promise<SegmentEnd | null> {
  if (previous.sequence === 0) return null;
  const before = await readSegmentEnd(archive, epoch, previous.sequence, signal);
  return before !== null && before.position.lastRevision > BigInt(previous.lastRevision) ? before : null;
}

/** Returns `null` if the segment is missing or its header is unreadable. */
async function readSegmentEnd(
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  signal: AbortSignal,
): Promise<SegmentEnd | null> {
  const key = segmentKey(epoch.document.epoch, sequence);
  let header: SegmentHeader | null = null;
  let position = startOfLog(epoch);
  let isEmpty = true;
  let readBytes = 0;
  let damage: string | null = null;
  try {
    for await (const item of segmentItems(archive, epoch, sequence, signal)) {
      position = { sequence, hash: item.hash, lastRevision: item.lastRevision };
      readBytes = item.sizeBytes;
      if (item.kind === 'header') ({ header } = item);
      if (item.kind === 'batch' || item.kind === 'proof') isEmpty = false;
    }
  } catch (error) {
    if (error instanceof ArchiveError && error.code === 'missing') return null;
    if (!isDamage(error)) throw error;
    damage = error.message;
  }
  if (header === null) return null;
  const bytes = Math.max(0, ((await sizeOf(archive, key, signal)) ?? readBytes) - readBytes);
  const tornTail = bytes === 0 ? null : { key, bytes, damage };
  return { position, header, tornTail, isEmpty: isEmpty && header.gap === null };
}
