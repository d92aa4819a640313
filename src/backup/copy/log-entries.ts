import { DAY_MS } from '../../base/duration.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import {
  type ArchivedRevision,
  type Batch,
  batchSizeBytes,
  type LeaseGrant,
  receivedAtMs,
} from '../format/batch.ts';
import type { SegmentHeader } from '../format/documents.ts';
import type { WriteTime } from '../format/write-time.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { type LogItem, readLog } from '../log/log-reader.ts';
import { findBounds, firstReadable, segmentOf } from '../log/log-search.ts';
import { headerOf } from '../log/log-segments.ts';
import type { LogEntry } from '../log/log-writer.ts';

/** `revision` is the log's last revision once the entry is in it. */
export type PlacedEntry = LogEntry & { readonly revision: bigint };

/** Larger batches compress better, and need fewer writes. */
const BATCH_BYTES = 4 * 1024 * 1024;

/** Reads a log that may be growing, pruned or damaged, as entries for another log. */
export class LogEntries {
  readonly #archive: Archive;
  readonly #epoch: Epoch;
  readonly #onDamage: (problem: string) => void;
  /** Where the last complete read has ended. */
  #reached: SegmentHeader | null = null;

  constructor(archive: Archive, epoch: Epoch, onDamage: (problem: string) => void) {
    this.#archive = archive;
    this.#epoch = epoch;
    this.#onDamage = onDamage;
  }

  /**
   * Yields the revisions after `revision`, and all proofs and gaps from some earlier point on. Revisions that cannot be
   * read come as a `damaged` gap.
   */
  async *after(revision: bigint, signal: AbortSignal): AsyncGenerator<PlacedEntry, void, undefined> {
    const joined = new JoinedBatches();
    let [last, reached] = [revision, this.#reached];
    for await (const item of this.#items(await this.#firstSegment(revision, signal), revision, signal)) {
      if (item.kind === 'batch') {
        if (!joined.fits(item.batch)) yield* joined.take();
        joined.add(item.batch);
        last = item.position.lastRevision;
      } else if (item.kind === 'proof') {
        yield* joined.take();
        yield { kind: 'proof', proof: item.proof, revision: item.position.lastRevision };
      } else if (item.kind === 'segment') {
        reached = item.header;
        const { previous, gap, firstRevision } = reached;
        const [before, start] = [BigInt(previous.lastRevision), BigInt(firstRevision) - 1n];
        if (before > last || gap !== null) yield* joined.take();
        const unread = { reason: 'damaged', from: String(last + 1n), to: String(before) } as const;
        if (before > last) yield { kind: 'gap', gap: unread, revision: before };
        if (gap !== null) yield { kind: 'gap', gap, revision: start };
        if (start > last) last = start;
      }
    }
    yield* joined.take();
    this.#reached = reached;
  }

  async #firstSegment(revision: bigint, signal: AbortSignal): Promise<number | null> {
    const [archive, epoch, reached] = [this.#archive, this.#epoch, this.#reached];
    // The segment may have been deleted since, and its number used again.
    const header = reached && (await headerOf(archive, epoch, reached.sequence, signal));
    if (header !== null && header.previous.hash === reached?.previous.hash) return header.sequence;
    const bounds = await findBounds(archive, epoch, signal);
    return bounds && (await segmentOf(archive, epoch, bounds, revision, signal));
  }

  /** Goes on at the next segment after any damage. Leaves out the batches up to `revision`, without decoding them. */
  async *#items(
    start: number | null,
    revision: bigint,
    signal: AbortSignal,
  ): AsyncGenerator<LogItem, void, undefined> {
    for (let first = start; first !== null; ) {
      let sequence: number = first;
      try {
        for await (const item of readLog(this.#archive, this.#epoch, { first, signal })) {
          if (item.kind === 'segment') ({ sequence } = item.header);
          if (item.kind === 'torn-tail' && item.tornTail.damage !== null)
            this.#onDamage(item.tornTail.damage);
          if (item.kind !== 'batch') yield item;
          else if (item.position.lastRevision > revision) yield { ...item, batch: { ...item.batch } };
        }
        return;
      } catch (error) {
        if (isDamage(error)) this.#onDamage(error.message);
        else if (!(error instanceof ArchiveError && error.code === 'missing')) throw error;
      }
      const rest = await findBounds(this.#archive, this.#epoch, signal, sequence + 1);
      first = rest && ((await firstReadable(this.#archive, this.#epoch, rest, signal))?.sequence ?? null);
    }
  }
}

class JoinedBatches {
  #revisions: (ArchivedRevision & WriteTime)[] = [];
  #leases: LeaseGrant[] = [];
  #sizeBytes = 0;

  /** A batch stores its times as short distances from the first. */
  fits(batch: Batch): boolean {
    const laterMs = batch.atMs - (this.#revisions[0]?.atMs ?? batch.atMs);
    return laterMs >= 0 && laterMs < DAY_MS && this.#sizeBytes + batchSizeBytes(batch) <= BATCH_BYTES;
  }

  add(batch: Batch): void {
    for (const one of batch.revisions) this.#revisions.push({ ...one, atMs: receivedAtMs(batch, one) });
    for (const lease of batch.leases) this.#leases.push(lease);
    this.#sizeBytes += batchSizeBytes(batch);
  }

  take(): readonly PlacedEntry[] {
    const [revisions, leases] = [this.#revisions, this.#leases];
    [this.#revisions, this.#leases, this.#sizeBytes] = [[], [], 0];
    const [first, last] = [revisions[0], revisions.at(-1)];
    if (first === undefined || last === undefined) return [];
    return [{ kind: 'batch', batch: { atMs: first.atMs, leases, revisions }, revision: last.revision }];
  }
}
