import type { Clock } from '../../base/ports.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import type { Gap, Lineage, SegmentHeader } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import { readSegment } from '../format/segment.ts';
import type { SegmentItem } from '../format/segment-items.ts';
import { isNotFound } from '../store/store-port.ts';
import type { Archive, Epoch } from './archive.ts';
import { type SegmentRead, segmentBytes } from './segment-bytes.ts';
import { formatToWrite } from './written-format.ts';

/** A position in the log, at the end of a frame. The hash covers the entire log up to this position. */
export interface LogPosition {
  /** The segment number, or 0 at the start of the log. */
  readonly sequence: number;
  readonly hash: string;
  readonly lastRevision: bigint;
}

/** Identifies the writer of log segments. */
export interface SegmentAuthor {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly generation: number;
  /** A UUID that distinguishes this writer from any other writer of the same log. */
  readonly writer: string;
  readonly clock: Clock;
}

/** What a header says of its author. */
export interface HeaderAuthor extends Omit<SegmentAuthor, 'archive' | 'epoch'> {
  readonly archive: Pick<Archive, 'id' | 'format'>;
  readonly epoch: Pick<Epoch, 'hash'> & { readonly document: Pick<Epoch['document'], 'epoch' | 'clusterId'> };
}

export function newSegmentHeader(
  { archive, epoch, generation, writer, clock }: HeaderAuthor,
  segment: {
    readonly sequence: number;
    /** The current end of the log, which the new segment links to. */
    readonly previous: LogPosition;
    /** The revisions that are missing between `previous` and the new segment. */
    readonly gap: Gap | null;
    /** The revision after which the log has no gaps. */
    readonly base: bigint;
    readonly lineage: Lineage | null;
  },
): SegmentHeader {
  const { sequence, previous, gap, base, lineage } = segment;
  return {
    format: 'etcd-mesos segment',
    version: formatToWrite(archive),
    archiveId: archive.id,
    epoch: epoch.document.epoch,
    clusterId: epoch.document.clusterId,
    sequence,
    generation,
    writer,
    previous: {
      sequence: previous.sequence,
      hash: previous.hash,
      lastRevision: String(previous.lastRevision),
    },
    firstRevision: String(laterOf(previous.lastRevision, gap) + 1n),
    gap,
    base: String(base),
    lineage,
    createdAtMs: clock.wallMs(),
  };
}

/** Returns `revision` or the gap's last revision, whichever is higher. */
export function laterOf(revision: bigint, gap: Gap | null): bigint {
  return gap !== null && BigInt(gap.to) > revision ? BigInt(gap.to) : revision;
}

/** Reads a segment and checks that its header has the expected archive, epoch and sequence number. */
export async function* segmentItems(
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  signal: AbortSignal,
  { stops, ...read }: Omit<SegmentRead, 'signal'> & { readonly stops?: ReadonlySet<bigint> } = {},
): AsyncGenerator<SegmentItem, void, undefined> {
  const key = segmentKey(epoch.document.epoch, sequence);
  try {
    for await (const item of readSegment(
      key,
      segmentBytes(archive, epoch, sequence, { ...read, signal }),
      stops,
    )) {
      if (item.kind === 'header') assertPlace(key, archive, epoch, sequence, item.header);
      yield item;
    }
  } catch (error) {
    if (isNotFound(error)) throw segmentGone(archive, key);
    throw error;
  }
}

export function segmentGone(archive: Archive, key: string): ArchiveError {
  return new ArchiveError('missing', `${key} no longer exists in ${archive.store.place}`, {
    hint: 'Old segments may have been pruned in the meantime. Try again.',
  });
}

function assertPlace(
  key: string,
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  header: SegmentHeader,
): void {
  const { archiveId, clusterId } = header;
  const isOurs = archiveId === archive.id && clusterId === epoch.document.clusterId;
  if (isOurs && header.epoch === epoch.document.epoch && header.sequence === sequence) return;
  throw new ArchiveError(
    'corrupt',
    `${key} is stored at the wrong path. Its header identifies it as segment ${header.sequence} ` +
      `(epoch ${header.epoch}, cluster ${clusterId}, archive ${archiveId})`,
  );
}

/** The position before the first segment. */
export const startOfLog = (epoch: Epoch): LogPosition => ({
  sequence: 0,
  hash: epoch.hash,
  lastRevision: BigInt(epoch.document.parent?.forkRevision ?? '0'),
});

/** Returns the object's size in bytes. Returns `null` for a missing object, and 0 if damage makes the size unknown. */
export async function sizeOf(archive: Archive, key: string, signal: AbortSignal): Promise<number | null> {
  try {
    return (await archive.store.head(key, signal))?.sizeBytes ?? null;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return 0;
  }
}

/** An open segment whose header has been read. */
export interface OpenSegment {
  readonly key: string;
  readonly sequence: number;
  readonly previousSequence: number;
  /** `null` if the header is unreadable, in which case `damage` gives the reason. */
  readonly header: SegmentHeader | null;
  readonly hash: string;
  /** The number of valid bytes read so far. */
  readBytes: number;
  /** The reason why the segment is unreadable beyond `readBytes`, or `null` if no damage was found. */
  damage: string | null;
  /** The segment's contents after its header. */
  readonly items: AsyncGenerator<SegmentItem, void, undefined>;
  /** Items that have not been read yet end at these revisions. Add one before you look for its position. */
  readonly stops: Set<bigint>;
  /** Reads the segment again from its beginning. */
  again(): AsyncGenerator<SegmentItem, void, undefined>;
  close(): Promise<void>;
}

const UNREADABLE = {
  header: null,
  hash: '',
  previousSequence: Number.POSITIVE_INFINITY,
  readBytes: 0,
} as const;

/** Opens a segment and reads its header. Returns `null` if the segment does not exist. */
export async function openSegment(
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  { signal, ...read }: SegmentRead,
): Promise<OpenSegment | null> {
  const key = segmentKey(epoch.document.epoch, sequence);
  const stops = new Set<bigint>();
  const again = () => segmentItems(archive, { ...epoch, memory: undefined }, sequence, signal, { stops });
  const items = segmentItems(archive, epoch, sequence, signal, { ...read, stops });
  const close = async (): Promise<void> => void (await items.return());
  const shared = { key, sequence, items, stops, again, close };
  try {
    const { value } = await items.next();
    if (value?.kind === 'header') {
      const { header, hash, sizeBytes } = value;
      const previousSequence = header.previous.sequence;
      return { ...shared, header, hash, previousSequence, readBytes: sizeBytes, damage: null };
    }
    return { ...shared, ...UNREADABLE, damage: `${key} has no header` };
  } catch (error) {
    if (error instanceof ArchiveError && error.code === 'missing') return null;
    if (!isDamage(error)) throw error;
    return { ...shared, ...UNREADABLE, damage: error.message };
  }
}

/** Reads a segment's header. Returns `null` if the segment is missing or its header is unreadable. */
export async function headerOf(
  archive: Archive,
  epoch: Epoch,
  sequence: number,
  signal: AbortSignal,
): Promise<SegmentHeader | null> {
  const segment = await openSegment(archive, epoch, sequence, { signal });
  await segment?.close();
  return segment?.header ?? null;
}
