import { hasCode } from '../../base/errors.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { type Batch, batchSizeBytes, receivedAtMs } from '../format/batch.ts';
import type { Gap, Proof, SegmentHeader } from '../format/documents.ts';
import { segmentKey } from '../format/object-keys.ts';
import { createSegmentEncoder, readSegment, type SegmentEncoder } from '../format/segment.ts';
import type { SegmentItem } from '../format/segment-items.ts';
import { ArchiveStoreError, type GrowingObject } from '../store/store-port.ts';
import { lineageOf, renewIdentity, reopenArchive } from './archive.ts';
import { findLogEnd } from './log-end.ts';
import {
  type LogPosition,
  laterOf,
  newSegmentHeader,
  type SegmentAuthor,
  startOfLog,
} from './log-segments.ts';
import { LEASE_WEIGHT_BYTES } from './log-weight.ts';

export interface LogWriterOptions extends SegmentAuthor {
  /** The segment size at which the writer stops appending and starts a new segment. */
  readonly segmentBytesMax: number;
  /** The maximum age of a segment. After this time, the writer stops appending and starts a new segment. */
  readonly segmentAgeMsMax: number;
}

export type LogEntry =
  | { readonly kind: 'batch'; readonly batch: Batch }
  | { readonly kind: 'gap'; readonly gap: Gap }
  | { readonly kind: 'proof'; readonly proof: Proof };

/** The maximum number of attempts to create a segment while competing with other writers. */
const CLAIMS_MAX = 20;
/** The space reserved for headers and framing when checking whether a write fits in a segment. */
const HEADER_ROOM_BYTES = 4096;

interface GrowingSegment {
  readonly encoder: SegmentEncoder;
  readonly object: GrowingObject;
  readonly openedAtMs: number;
}

type Encode = (encoder: SegmentEncoder) => Buffer;
const NOTHING: Encode = () => Buffer.alloc(0);

/**
 * Writes an epoch's log. If the store supports appending, entries are appended to the newest segment. Otherwise, each
 * write creates a new segment. Calls must not overlap.
 *
 * Two rules protect the log from concurrent writers. First, creating a segment fails if the segment already exists.
 * Second, an append succeeds only if no other writer has created the next segment.
 */
export class LogWriter {
  readonly #options: LogWriterOptions;
  readonly #signal: AbortSignal;
  #position: LogPosition;
  #base = 0n;
  #nextSequence = 1;
  #segment: GrowingSegment | null = null;
  #writtenBytes = 0;

  /**
   * Takes over the log by creating its next segment, which fences the previous writer. Rejects with a `fenced`
   * {@link ArchiveError} if a newer scheduler has written to the log.
   * @param signal cancels this call and all later calls on the writer
   */
  static async open(options: LogWriterOptions, signal: AbortSignal): Promise<LogWriter> {
    const log = new LogWriter(options, signal);
    await log.#takeOver();
    return log;
  }

  private constructor(options: LogWriterOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#position = startOfLog(options.epoch);
  }

  /** The position up to which the log is durably stored. */
  get position(): LogPosition {
    return this.#position;
  }

  /** The revision after which the log has no gaps. */
  get base(): bigint {
    return this.#base;
  }

  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /**
   * Writes a batch and resolves once it is durable. After an `ArchiveStoreError`, the caller may retry and may add
   * newer revisions to the batch. A retry skips revisions that were already written. An {@link ArchiveError} is fatal
   * and means that the writer was fenced or the archive has disappeared.
   */
  async write(batch: Batch): Promise<void> {
    for (let rest = this.#missingOf(batch); rest !== null; rest = this.#missingOf(batch)) {
      const written = rest;
      await this.#write((encoder) => encoder.batch(written), batchSizeBytes(written) + HEADER_ROOM_BYTES);
      this.#writtenBytes += written.leases.length * LEASE_WEIGHT_BYTES;
    }
  }

  /** See {@link write} for durability and error handling. */
  async writeEntry(entry: LogEntry): Promise<void> {
    if (entry.kind === 'batch') await this.write(entry.batch);
    else if (entry.kind === 'gap') await this.writeGap(entry.gap);
    else await this.writeProof(entry.proof);
  }

  /** See {@link write} for durability and error handling. */
  async writeProof(proof: Proof): Promise<void> {
    await this.#write((encoder) => encoder.proof(proof), HEADER_ROOM_BYTES);
  }

  /** Records a range of missing or incomplete revisions. See {@link write} for error handling. */
  async writeGap(gap: Gap): Promise<void> {
    await this.#beginSegment(gap, NOTHING, { wasEnded: false });
  }

  /** Finalizes the open segment. The writer must not be used afterwards. */
  async close(): Promise<void> {
    if (this.#segment !== null) await this.#endSegment(this.#segment);
  }

  async #takeOver(): Promise<void> {
    const { archive, epoch, generation, writer } = this.#options;
    let end = await findLogEnd(archive, epoch, this.#signal);
    for (let claims = 0; claims < CLAIMS_MAX; claims += 1) {
      const { position, header, nextSequence } = end;
      if (header !== null) assertNotFenced(this.#keyOf(position.sequence), header, generation, writer);
      [this.#position, this.#nextSequence] = [position, nextSequence];
      this.#base = BigInt(header?.base ?? position.lastRevision);
      const claimed = await this.#createSegment(null, NOTHING);
      // Never append to this segment: another takeover may have found it empty, and be about to skip it.
      await this.#releaseSegment();
      end = await findLogEnd(archive, epoch, this.#signal, nextSequence);
      // The takeover succeeded if the log ends with the segment just created. The previous writer will notice that
      // segment after its next append, and will then stop.
      if (end.position.hash === claimed?.hash) return;
    }
    throw new ArchiveStoreError(
      'unavailable',
      `cannot write ${this.#keyOf(this.#nextSequence)} because other writers keep taking over the revision log`,
    );
  }

  /** Returns the part of the batch that is not yet in the log, or `null` if the entire batch is logged. */
  #missingOf(batch: Batch): Batch | null {
    const revisions = batch.revisions.filter(({ revision }) => revision > this.#position.lastRevision);
    const [first] = revisions;
    return first === undefined ? null : { ...batch, atMs: receivedAtMs(batch, first), revisions };
  }

  async #write(encode: Encode, sizeBytes: number): Promise<void> {
    const segment = this.#segment;
    if (segment !== null && !this.#isFull(segment, sizeBytes)) return await this.#append(segment, encode);

    if (segment !== null) await this.#endSegment(segment);
    await this.#beginSegment(null, encode, { wasEnded: segment !== null });
  }

  #isFull({ encoder, openedAtMs }: GrowingSegment, moreBytes: number): boolean {
    const { clock, segmentBytesMax, segmentAgeMsMax } = this.#options;
    const ageMs = clock.monotonicMs() - openedAtMs;
    return encoder.weightBytes + moreBytes > segmentBytesMax || ageMs > segmentAgeMsMax;
  }

  /** @param before.wasEnded whether the last segment has just taken an append, which shows that it is in place */
  async #beginSegment(
    gap: Gap | null,
    encode: Encode,
    before: { readonly wasEnded: boolean },
  ): Promise<void> {
    const { archive } = this.#options;
    await this.#releaseSegment();
    // Re-check the archive's ID, because the directory may have been emptied or replaced by a different mount.
    const { damage } = await reopenArchive(archive, this.#signal);
    // Reconstructing it for each segment takes several requests, but is no reason to stop.
    if (damage !== null) await renewIdentity(archive, this.#signal).catch(() => undefined);
    if (archive.store.growing !== null && !before.wasEnded) await this.#assertPositionIsStored();
    if ((await this.#createSegment(gap, encode)) === null) await this.#adoptSegment(this.#nextSequence);
  }

  /** A different mount may hold an older copy of the same archive, whose log the next segment would not continue. */
  async #assertPositionIsStored(): Promise<void> {
    const { sequence, hash, lastRevision } = this.#position;
    try {
      for await (const item of this.#readOwn(sequence, new Set([lastRevision])))
        if (item.hash === hash) return;
    } catch (error) {
      if (!isDamage(error) && !hasCode(error, 'not-found')) throw error;
    }

    const { place } = this.#options.archive.store;
    throw new ArchiveError('missing', `${this.#keyOf(sequence)} in ${place} lacks what was written to it`);
  }

  /** Writes a complete segment, or starts an appendable segment. Returns `null` if the segment already exists. */
  async #createSegment(gap: Gap | null, encode: Encode): Promise<SegmentEncoder | null> {
    const { archive, epoch, clock } = this.#options;
    const { store } = archive;
    const [sequence, signal] = [this.#nextSequence, this.#signal];
    const header = newSegmentHeader(this.#options, {
      sequence,
      previous: this.#position,
      gap,
      base: laterOf(this.#base, gap),
      lineage: lineageOf(archive, epoch),
    });
    const encoder = createSegmentEncoder(header);
    const parts = [encoder.begin(), encode(encoder)];
    if (store.growing === null) parts.push(encoder.end(clock.wallMs()));
    const bytes = Buffer.concat(parts);
    try {
      if (store.growing === null) await store.put(this.#keyOf(sequence), bytes, { ifAbsent: true, signal });
      else {
        const object = await store.growing.create(this.#keyOf(sequence), bytes, signal);
        this.#segment = { encoder, object, openedAtMs: clock.monotonicMs() };
      }
    } catch (error) {
      if (error instanceof ArchiveStoreError && error.code === 'exists') return null;
      throw error;
    }
    this.#writtenBytes += encoder.weightBytes;
    this.#position = { sequence, hash: encoder.hash, lastRevision: encoder.lastRevision };
    this.#base = BigInt(header.base);
    this.#nextSequence = sequence + 1;
    return encoder;
  }

  async #append(segment: GrowingSegment, encode: Encode): Promise<void> {
    const { encoder, object } = segment;
    const next = encoder.header.sequence + 1;
    try {
      const before = encoder.weightBytes;
      await object.append(encode(encoder));
      this.#writtenBytes += encoder.weightBytes - before;
      const nextSegment = await this.#options.archive.store.head(this.#keyOf(next), this.#signal);
      if (nextSegment !== null) for await (const _ of this.#readOwn(next)) break;
    } catch (error) {
      // The append may have been partial, so close this segment. The next segment resumes after the last good write.
      await this.#releaseSegment();
      throw error;
    }
    this.#position = { ...this.#position, hash: encoder.hash, lastRevision: encoder.lastRevision };
  }

  async #endSegment(segment: GrowingSegment): Promise<void> {
    await this.#append(segment, (encoder) => encoder.end(this.#options.clock.wallMs()));
    await this.#releaseSegment();
  }

  async #releaseSegment(): Promise<void> {
    const segment = this.#segment;
    this.#segment = null;
    await segment?.object.close().catch(() => undefined);
  }

  /** Moves the log position past a segment that this writer created without receiving the store's response. */
  async #adoptSegment(sequence: number): Promise<void> {
    for await (const item of this.#readOwn(sequence)) {
      if (item.kind === 'header') this.#base = BigInt(item.header.base);
      this.#position = { sequence, hash: item.hash, lastRevision: item.lastRevision };
    }
    this.#nextSequence = sequence + 1;
  }

  /**
   * Reads one of this writer's segments. Throws {@link ArchiveError} (`fenced`) if it turns out to belong to another
   * writer.
   */
  async *#readOwn(
    sequence: number,
    stops?: ReadonlySet<bigint>,
  ): AsyncGenerator<SegmentItem, void, undefined> {
    const { archive, generation, writer } = this.#options;
    const key = this.#keyOf(sequence);
    for await (const item of readSegment(key, archive.store.read(key, { signal: this.#signal }), stops)) {
      if (item.kind === 'header' && item.header.writer !== writer) throw fenced(key, item.header, generation);
      yield item;
    }
  }

  #keyOf(sequence: number): string {
    return segmentKey(this.#options.epoch.document.epoch, sequence);
  }
}

function assertNotFenced(key: string, header: SegmentHeader, generation: number, writer: string): void {
  const isOlder = header.generation < generation;
  const isOwn = header.generation === generation && header.writer === writer;
  if (!isOlder && !isOwn) throw fenced(key, header, generation);
}

function fenced(key: string, header: SegmentHeader, generation: number): ArchiveError {
  return new ArchiveError(
    'fenced',
    `another writer has taken over: ${key} was written by generation ${header.generation} ` +
      `(this one is generation ${generation})`,
    { hint: 'If that is a mistake, stop it, and restart this one.' },
  );
}
