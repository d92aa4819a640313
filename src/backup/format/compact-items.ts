import { ArchiveError } from '../errors.ts';
import type { Batch } from './batch.ts';
import { type BlockBatch, type BlockDecoder, createBlockDecoder } from './compact-batches.ts';
import {
  COMPACT_KINDS,
  type CompactFrame,
  createCompactDecoder,
  createPositionHash,
} from './compact-frames.ts';
import { NEWER } from './frames.ts';
import { recordItem, type SegmentItem } from './segment-items.ts';

export type Stops = Pick<ReadonlySet<bigint>, 'has'>;

type Entry = CompactFrame & { readonly batch: BlockBatch | null };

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
  let { lastRevision } = header;
  for await (const entries of blocksOf(name, header, content)) {
    let run: BlockBatch[] = [];
    let stored: Buffer[] = [];
    for (const [index, entry] of entries.entries()) {
      const { batch, kind, body, endBytes: sizeBytes } = entry;
      stored.push(entry.stored);
      if (batch !== null) {
        run.push(batch);
        lastRevision += BigInt(batch.times.length);
        // No revision of an item may be older than its first.
        const nextMs = entries[index + 1]?.batch?.times[0] ?? Number.NEGATIVE_INFINITY;
        if (nextMs >= (batch.times.at(-1) ?? 0) && !stops.has(lastRevision)) continue;
      }
      hash.update(Buffer.concat(stored));
      const at = { hash: hash.hex(), lastRevision, sizeBytes };
      if (batch === null) yield recordItem(name, kind === COMPACT_KINDS.proof ? 'proof' : 'end', body, at);
      else yield { kind: 'batch', ...joined(run), ...at };
      [run, stored] = [[], []];
    }
  }
}

/** The block is decompressed only if the batch's leases or revisions are read. */
function joined(run: readonly BlockBatch[]): { readonly batch: Batch; readonly times: readonly number[] } {
  const times = run.flatMap((one) => one.times);
  let leases: Batch['leases'] | undefined;
  let revisions: Batch['revisions'] | undefined;
  const batch: Batch = {
    atMs: times[0] ?? 0,
    get leases() {
      leases ??= run.flatMap((one) => one.content().leases);
      return leases;
    },
    get revisions() {
      revisions ??= run.flatMap((one) => one.content().revisions);
      return revisions;
    },
  };
  return { batch, times };
}

/** A block of tiny writes has too many for a supervisor's heap, so it is read in groups of this size. */
const GROUP_REVISIONS = 8192n;

/** Groups the frames by block. The frames before a damaged one, or before a failed read, are still yielded. */
async function* blocksOf(
  name: string,
  header: SegmentItem,
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly Entry[], void, undefined> {
  const decode = createCompactDecoder(name, header);
  let entries: Entry[] = [];
  let block = null as BlockDecoder | null;
  let fullAt = 0n;
  let nextRevision = header.lastRevision + 1n;
  let hasEnded = false;
  try {
    for await (const chunk of content) {
      for (const frame of decode(chunk)) {
        const { kind, body } = frame;
        if (kind < COMPACT_KINDS.batch || kind > COMPACT_KINDS.firstBatch)
          throw new ArchiveError('unsupported', `${name} has a frame of unknown kind ${kind}`, {
            hint: NEWER,
          });
        if (hasEnded || (kind === COMPACT_KINDS.batch && block === null))
          throw new ArchiveError('corrupt', `${name} has an unexpected frame at byte ${frame.endBytes}`);
        hasEnded = kind === COMPACT_KINDS.end;
        if (kind === COMPACT_KINDS.firstBatch || (kind === COMPACT_KINDS.batch && nextRevision >= fullAt)) {
          const whole = entries;
          const rest = kind === COMPACT_KINDS.batch ? block?.rest(nextRevision) : undefined;
          block = rest ?? createBlockDecoder(name, nextRevision);
          [entries, fullAt] = [[], nextRevision + GROUP_REVISIONS];
          yield whole;
        }
        const batch = hasEnded || kind === COMPACT_KINDS.proof ? null : (block?.add(body) ?? null);
        nextRevision += BigInt(batch?.times.length ?? 0);
        entries.push({ kind, body, stored: frame.stored, endBytes: frame.endBytes, batch });
      }
    }
  } catch (error) {
    yield entries;
    throw error;
  }
  yield entries;
}
