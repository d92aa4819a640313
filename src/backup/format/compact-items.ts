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

/** Consecutive frames, and the reader of those that are batches. It keeps no object for a batch. */
class Group {
  readonly block: BlockReader;
  /** For each frame, how many revisions the group has up to its end. */
  readonly counts: number[] = [];
  /** The frames that are no batches, by their index. */
  readonly records = new Map<number, CompactFrame>();
  /** The offset within the segment at which each frame begins, and then that at which the last ends. */
  readonly #offsets: number[] = [];
  /** The last frame of each buffer that was read. */
  readonly #lastFrames: CompactFrame[] = [];

  constructor(block: BlockReader) {
    this.block = block;
  }

  add(frame: CompactFrame): void {
    const isBatch = frame.kind === COMPACT_KINDS.batch || frame.kind === COMPACT_KINDS.firstBatch;
    if (isBatch) this.block.add(frame);
    else this.records.set(this.counts.length, frame);
    this.counts.push(this.block.times.length);

    if (this.#offsets.length === 0) this.#offsets.push(frame.endBytes - (frame.end - frame.start));
    this.#offsets.push(frame.endBytes);

    if (this.#lastFrames.at(-1)?.bytes === frame.bytes) this.#lastFrames.pop();
    this.#lastFrames.push(frame);
  }

  offsetOf(frame: number): number {
    return this.#offsets[frame] ?? 0;
  }

  /** Yields the stored bytes of the frames in the range [from, to). */
  *storedBytes(from: number, to: number): Generator<Buffer, void, undefined> {
    let done = this.offsetOf(from);
    for (const { bytes, end, endBytes } of this.#lastFrames) {
      const next = Math.min(endBytes, this.offsetOf(to));
      if (next <= done) continue;

      yield bytes.subarray(end - (endBytes - done), end - (endBytes - next));
      done = next;
    }
  }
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
  const { counts, records, block } = group;

  for (let first = 0; first < counts.length; ) {
    const last = findItemEnd(group, first, stops);
    for (const bytes of group.storedBytes(first, last + 1)) hash.update(bytes);

    const [from = 0, to = 0] = [counts[first - 1], counts[last]];
    const at = {
      hash: hash.hex(),
      lastRevision: block.revisionAfter(to),
      sizeBytes: group.offsetOf(last + 1),
    };
    first = last + 1;

    const record = records.get(last);
    if (record === undefined) yield { kind: 'batch', ...contentOf(block, from, to), ...at };
    else yield recordItem(name, record.kind === COMPACT_KINDS.proof ? 'proof' : 'end', bodyOf(record), at);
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
  let group = new Group(new BlockReader(name, header.lastRevision));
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
        if (isFirst || group.counts.length >= GROUP_FRAMES) {
          const whole = group;
          group = new Group(isFirst ? whole.block.next() : whole.block.rest());
          yield whole;
        }
        group.add(frame);
      }
    }
  } catch (error) {
    yield group;
    throw error;
  }
  yield group;
}
