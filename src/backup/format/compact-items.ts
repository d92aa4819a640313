import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import type { Batch } from './batch.ts';
import { BlockReader } from './compact-block.ts';
import {
  bodyOf,
  COMPACT_KINDS,
  type CompactFrame,
  createCompactDecoder,
  createPositionHash,
} from './compact-frames.ts';
import { NEWER } from './frames.ts';
import { type BatchContent, type RevisionTable, recordItem, type SegmentItem } from './segment-items.ts';

export type Stops = Pick<ReadonlySet<bigint>, 'has'>;

/** Consecutive frames, and the reader of those that are batches. */
interface Group {
  readonly frames: CompactFrame[];
  /** For each frame, how many revisions the group has up to its end. */
  readonly counts: number[];
  readonly block: BlockReader;
}

/** A block of tiny writes has too many for a supervisor's heap: to keep their frames, and far more so to decode them. */
const GROUP_FRAMES = 32_768;
const ITEM_REVISIONS = 8192;

/**
 * Reads what follows the header of a segment in format 2. Neighbouring batches come as one item, because a reader that
 * handled each write alone would be several times slower.
 * @param stops revisions at which an item must end, if a stored batch ends there. The caller may add more at any time.
 */
export async function* compactItems(
  name: string,
  header: SegmentItem,
  content: AsyncIterable<Uint8Array>,
  stops: Stops,
): AsyncGenerator<SegmentItem, void, undefined> {
  const hash = createPositionHash(header.hash);
  for await (const group of groupsOf(name, header, content)) {
    try {
      yield* itemsOf(name, group, hash, stops);
    } finally {
      group.block.release();
    }
  }
}

function* itemsOf(
  name: string,
  group: Group,
  hash: ReturnType<typeof createPositionHash>,
  stops: Stops,
): Generator<SegmentItem, void, undefined> {
  const { frames, counts, block } = group;

  for (let first = 0; first < frames.length; ) {
    const last = findItemEnd(group, first, stops);
    const frame = frames[last];
    assert(frame !== undefined, 'an item has a frame');

    for (const bytes of storedBytesOf(frames.slice(first, last + 1))) hash.update(bytes);
    const [from = 0, to = 0] = [counts[first - 1], counts[last]];
    const at = { hash: hash.hex(), lastRevision: block.revisionAfter(to), sizeBytes: frame.endBytes };
    first = last + 1;

    if (to > from) yield { kind: 'batch', ...contentOf(block, from, to), ...at };
    else yield recordItem(name, frame.kind === COMPACT_KINDS.proof ? 'proof' : 'end', bodyOf(frame), at);
  }
}

/** Returns the index of the last frame of the item that begins with the frame `first`. */
function findItemEnd({ counts, block }: Group, first: number, stops: Stops): number {
  const from = counts[first - 1] ?? 0;

  for (let last = first; ; last += 1) {
    const to = counts[last] ?? 0;
    const isBetweenBatches = from < to && to < (counts[last + 1] ?? 0);
    if (!isBetweenBatches || to - from >= ITEM_REVISIONS || stops.has(block.revisionAfter(to))) return last;

    // No revision of an item may be older than its first.
    if ((block.times[to] ?? 0) < (block.times[to - 1] ?? 0)) return last;
  }
}

/** Returns one view for all frames that were read together. */
function storedBytesOf(frames: readonly CompactFrame[]): Buffer[] {
  const parts: Buffer[] = [];
  let start: number | undefined;

  frames.forEach((frame, index) => {
    start ??= frame.start;
    if (frames[index + 1]?.bytes === frame.bytes) return;
    parts.push(frame.bytes.subarray(start, frame.end));
    start = undefined;
  });
  return parts;
}

/** The block is decompressed only if more than the times is read. */
function contentOf(block: BlockReader, from: number, to: number): BatchContent {
  const times = block.times.slice(from, to);
  const table: RevisionTable = {
    at: (index) => block.copyRevisionAt(from + index),
    canSkip: (index, isWanted) => block.canSkip(from + index, isWanted),
  };

  let leases: Batch['leases'] | undefined;
  let revisions: Batch['revisions'] | undefined;
  const batch: Batch = {
    atMs: times[0] ?? 0,
    get leases() {
      leases ??= block.leasesIn(from, to);
      return leases;
    },
    get revisions() {
      revisions ??= times.map((_, index) => block.revisionAt(from + index));
      return revisions;
    },
  };
  return { batch, times, table };
}

/** Groups the frames by block. The frames before a damaged one, or before a failed read, are still yielded. */
async function* groupsOf(
  name: string,
  header: SegmentItem,
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<Group, void, undefined> {
  const decode = createCompactDecoder(name, header);
  let group: Group = { frames: [], counts: [], block: new BlockReader(name, header.lastRevision) };
  let [hasBlock, hasEnded] = [false, false];

  try {
    for await (const chunk of content) {
      for (const frame of decode(chunk)) {
        const { kind } = frame;
        if (kind < COMPACT_KINDS.batch || kind > COMPACT_KINDS.firstBatch)
          throw new ArchiveError('unsupported', `${name} has a frame of unknown kind ${kind}`, {
            hint: NEWER,
          });
        if (hasEnded || (kind === COMPACT_KINDS.batch && !hasBlock))
          throw new ArchiveError('corrupt', `${name} has an unexpected frame at byte ${frame.endBytes}`);

        const isFirst = kind === COMPACT_KINDS.firstBatch;
        hasBlock ||= isFirst;
        hasEnded = kind === COMPACT_KINDS.end;
        if (isFirst || group.frames.length >= GROUP_FRAMES) {
          const whole = group;
          group = { frames: [], counts: [], block: isFirst ? whole.block.next() : whole.block.rest() };
          yield whole;
        }

        if (isFirst || kind === COMPACT_KINDS.batch) group.block.add(frame);
        group.frames.push(frame);
        group.counts.push(group.block.times.length);
      }
    }
  } catch (error) {
    yield group;
    throw error;
  }
  yield group;
}
