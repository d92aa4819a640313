import { assert } from '../../base/assert.ts';
import { type ArchivedRevision, invalidBatch, type LeaseGrant, noEvent, readRevision } from './batch.ts';
import { BLOCK_BYTES, EXPIRED, LEASE_BYTES } from './compact-batches.ts';
import type { CompactFrame } from './compact-frames.ts';
import { eventKeyIn } from './events.ts';
import { expand } from './expand.ts';
import { PAYLOAD_BYTES_MAX } from './frames.ts';
import { FieldReader } from './varints.ts';
import { hasEarliestField } from './write-time.ts';

/** A smaller buffer may be a part of Node's pool. */
const RELEASED_BYTES_MIN = 1024 * 1024;

interface Content {
  readonly plain: Buffer;
  /** Where each revision begins in `plain`. */
  readonly starts: Uint32Array;
  /** Where the leases of a batch begin, by the index of its first revision. Most batches have none. */
  readonly leaseStarts: ReadonlyMap<number, number>;
}

/** The batches of a block that came before those of a reader. */
interface Before {
  readonly compressed: Buffer;
  readonly lastMs: number;
}

/**
 * Reads consecutive batches of a block, whose revisions it numbers from 0. Their times are known without decompressing
 * anything. Add all batches before asking for any content. Throws an `ArchiveError` (`corrupt`).
 */
export class BlockReader {
  /** When each revision was received. */
  readonly times: number[] = [];
  /** For each batch, how many revisions there are up to its end. */
  readonly #batchEnds: number[] = [];
  readonly #name: string;
  readonly #revisionBefore: bigint;
  readonly #before: Before;
  /** The start and the end of each batch's compressed bytes, in the buffers that they were read into. */
  readonly #parts: { readonly bytes: Buffer; readonly bounds: number[] }[] = [];
  #compressedBytes: number;
  #content: Content | undefined;
  #isShared = false;

  constructor(name: string, revisionBefore: bigint, before: Before = { compressed: Buffer.of(), lastMs: 0 }) {
    this.#name = name;
    this.#revisionBefore = revisionBefore;
    this.#before = before;
    this.#compressedBytes = before.compressed.length;
  }

  /** The revision that the log has reached after `count` of this reader's. */
  revisionAfter(count: number): bigint {
    return this.#revisionBefore + BigInt(count);
  }

  add(frame: CompactFrame): void {
    assert(this.#content === undefined, 'a block must be complete before it is read');
    const fields = new FieldReader(this.#name, frame.bytes, frame.bodyStart, frame.bodyEnd);
    const count = fields.varint();
    if (count === 0) throw invalidBatch(this.#name, 'it has no revision');

    for (let left = count; left > 0; left -= 1) this.times.push(this.#lastMs + fields.signedVarint());
    this.#batchEnds.push(this.times.length);

    if (this.#parts.at(-1)?.bytes !== frame.bytes) this.#parts.push({ bytes: frame.bytes, bounds: [] });
    this.#parts.at(-1)?.bounds.push(fields.offset, frame.bodyEnd);
    this.#compressedBytes += fields.leftBytes;
  }

  /** Returns a reader for the next block. */
  next(): BlockReader {
    return new BlockReader(this.#name, this.revisionAfter(this.times.length));
  }

  /** Returns a reader for the rest of the block, which keeps only the compressed bytes of this one's batches. */
  rest(): BlockReader {
    const before = { compressed: this.#joinCompressed(), lastMs: this.#lastMs };
    return new BlockReader(this.#name, this.revisionAfter(this.times.length), before);
  }

  /** The events share memory with the whole block, which then stays until they are gone. */
  revisionAt(index: number): ArchivedRevision {
    this.#isShared = true;
    return this.#decode(index, this.#fieldsAt(this.#read().starts[index]));
  }

  /** Like {@link revisionAt}, but only a huge revision shares memory with the block. */
  copyRevisionAt(index: number): ArchivedRevision {
    const { plain, starts } = this.#read();
    const [start = 0, end = plain.length] = [starts[index], starts[index + 1]];
    if (end - start > BLOCK_BYTES) return this.revisionAt(index);

    const copy = Buffer.allocUnsafe(end - start);
    plain.copy(copy, 0, start, end);
    return this.#decode(index, new FieldReader(this.#name, copy));
  }

  /** Whether the revision was received on time, and has no wanted key. `isWanted` must not keep the key. */
  canSkip(index: number, isWanted: (key: Buffer) => boolean): boolean {
    const { plain, starts } = this.#read();
    const fields = this.#fieldsAt(starts[index]);

    for (let left = fields.varint(); left > 0; left -= 1) {
      const start = fields.skip(fields.varint());
      if (hasEarliestField(plain, start) || isWanted(eventKeyIn(plain, start, fields.offset))) return false;
    }
    return true;
  }

  /** The leases of the batches whose revisions are in the range [from, to). */
  leasesIn(from: number, to: number): LeaseGrant[] {
    const { leaseStarts } = this.#read();
    const leases: LeaseGrant[] = [];

    for (let index = from; index < to; index += 1) {
      if (!leaseStarts.has(index)) continue;
      const fields = this.#fieldsAt(leaseStarts.get(index));
      for (let left = fields.varint(); left > 0; left -= 1) leases.push(readLease(fields.take(LEASE_BYTES)));
    }
    return leases;
  }

  /**
   * Frees the decompressed bytes, unless they are shared. A later read decompresses them again. Left to V8, they would
   * take a full collection every few blocks, and each of those also discards the optimized code.
   */
  release(): void {
    const buffer = this.#content?.plain.buffer;
    if (this.#isShared || !(buffer instanceof ArrayBuffer) || buffer.byteLength < RELEASED_BYTES_MIN) return;

    this.#content = undefined;
    buffer.transfer(0);
  }

  #decode(index: number, fields: FieldReader): ArchivedRevision {
    const nextEvent = (): Buffer => fields.take(fields.varint());
    const revision = this.revisionAfter(index + 1);
    const { events, earliestMs } = readRevision(this.#name, revision, fields.varint(), nextEvent);

    const atMs = this.times[index] ?? 0;
    return earliestMs === undefined ? { revision, events, atMs } : { revision, events, atMs, earliestMs };
  }

  get #lastMs(): number {
    return this.times.at(-1) ?? this.#before.lastMs;
  }

  #fieldsAt(start: number | undefined): FieldReader {
    assert(start !== undefined, 'the block has that revision');
    return new FieldReader(this.#name, this.#read().plain, start);
  }

  #read(): Content {
    this.#content ??= this.#decompress();
    return this.#content;
  }

  #decompress(): Content {
    const { compressed } = this.#before;
    const start = compressed.length && expand(this.#name, compressed, BLOCK_BYTES, ({ length }) => length);
    const bytesMax = BLOCK_BYTES + PAYLOAD_BYTES_MAX;
    return expand(this.#name, this.#joinCompressed(), bytesMax, (plain) =>
      this.#index(plain.subarray(start)),
    );
  }

  #joinCompressed(): Buffer {
    const joined = Buffer.allocUnsafe(this.#compressedBytes);
    let offset = this.#before.compressed.copy(joined);
    for (const { bytes, bounds } of this.#parts)
      for (let at = 0; at < bounds.length; at += 2)
        offset += bytes.copy(joined, offset, bounds[at], bounds[at + 1]);
    return joined;
  }

  /** Checks every length, and notes where things are. */
  #index(plain: Buffer): Content {
    const fields = new FieldReader(this.#name, plain);
    const starts = new Uint32Array(this.#batchEnds.at(-1) ?? 0);
    const leaseStarts = new Map<number, number>();
    let index = 0;

    for (const batchEnd of this.#batchEnds) {
      const batchStart = fields.offset;
      const leases = fields.varint();
      if (leases > 0) leaseStarts.set(index, batchStart);
      fields.skip(leases * LEASE_BYTES);

      for (; index < batchEnd; index += 1) {
        starts[index] = fields.offset;
        const events = fields.varint();
        if (events === 0) throw noEvent(this.#name, this.revisionAfter(index + 1));
        for (let left = events; left > 0; left -= 1) fields.skip(fields.varint());
      }
    }

    if (fields.leftBytes > 0) throw invalidBatch(this.#name, `${fields.leftBytes} trailing bytes`);
    return { plain, starts, leaseStarts };
  }
}

function readLease(bytes: Buffer): LeaseGrant {
  const ttlSeconds = bytes.readBigInt64LE(8);
  return { id: bytes.readBigUInt64LE(0), ttlSeconds: ttlSeconds === EXPIRED ? null : ttlSeconds };
}
