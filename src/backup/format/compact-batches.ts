import { constants } from 'node:zlib';
import { ZstdCompress } from 'minizlib';
import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import {
  type ArchivedRevision,
  type Batch,
  batchSizeBytes,
  type LeaseGrant,
  readRevision,
  receivedAtMs,
  storedEvents,
} from './batch.ts';
import { expand } from './expand.ts';
import { PAYLOAD_BYTES_MAX } from './frames.ts';
import { FieldReader, signedVarint, varint } from './varints.ts';

/*
 * In format 2, consecutive batches form a block, which is one zstd stream that is flushed after each batch. So a write
 * is compressed against the earlier ones, and is still durable at once. All numbers but the leases' are varints.
 *
 *     body       revisions · (milliseconds since the previous revision of the block, or since 1970, signed)* · zstd
 *     in zstd    leases · (id u64 · ttl i64)* · (events · (length · event)*)*
 */

/** A reader decompresses a block at once. A new block costs little, because zstd looks back only 2 MiB. */
const BLOCK_BYTES = 8 * 1024 * 1024;
const LEASE_BYTES = 16;
const EXPIRED = -1n;

export interface BlockEncoder {
  encode(batch: Batch): { readonly isFirst: boolean; readonly body: readonly Uint8Array[] };
  /** Frees zstd's memory. */
  close(): void;
}

export function createBlockEncoder(): BlockEncoder {
  let block: { readonly zstd: ZstdCompress; plainBytes: number; lastMs: number } | null = null;
  const close = (): void => {
    block?.zstd.close();
    block = null;
  };
  return {
    close,
    encode: (batch) => {
      assert(batch.revisions.length > 0, 'a batch must have a revision');
      const isFirst = block === null;
      block ??= { zstd: new ZstdCompress({ flush: constants.ZSTD_e_flush }), plainBytes: 0, lastMs: 0 };
      const head = varint(batch.revisions.length);
      for (const revision of batch.revisions) {
        const atMs = Math.round(receivedAtMs(batch, revision));
        head.push(...signedVarint(atMs - block.lastMs));
        block.lastMs = atMs;
      }
      const plain = plainOf(batch);
      assert(plain.byteLength <= PAYLOAD_BYTES_MAX, `batch too large: ${plain.byteLength} bytes`);
      block.zstd.write(plain);
      const compressed = block.zstd.read();
      assert(compressed !== null, 'zstd must flush each batch');
      block.plainBytes += plain.byteLength;
      if (block.plainBytes >= BLOCK_BYTES) close();
      return { isFirst, body: [Uint8Array.from(head), compressed] };
    },
  };
}

function plainOf(batch: Batch): Buffer {
  // Format 1 has the same fields, none of them shorter.
  const plain = Buffer.allocUnsafe(batchSizeBytes(batch));
  let offset = 0;
  const add = (bytes: ArrayLike<number>): void => {
    plain.set(bytes, offset);
    offset += bytes.length;
  };
  add(varint(batch.leases.length));
  for (const { id, ttlSeconds } of batch.leases) {
    offset = plain.writeBigUInt64LE(BigInt.asUintN(64, id), offset);
    offset = plain.writeBigInt64LE(ttlSeconds ?? EXPIRED, offset);
  }
  for (const revision of batch.revisions) {
    add(varint(revision.events.length));
    for (const event of storedEvents(revision)) {
      add(varint(event.byteLength));
      add(event);
    }
  }
  return plain.subarray(0, offset);
}

/** One stored batch. Its times are known without decompressing its block. */
export interface BlockBatch {
  readonly times: readonly number[];
  /** @throws {@link ArchiveError} `corrupt` */
  content(): Omit<Batch, 'atMs'>;
}

/** Decodes consecutive batches of a block. */
export interface BlockDecoder {
  /** Takes the body of a frame. Give it all of them before asking for any content. */
  add(body: Buffer): BlockBatch;
  /** Returns a decoder for the rest of the block, which keeps only the compressed bytes of this one's batches. */
  rest(firstRevision: bigint): BlockDecoder;
}

export function createBlockDecoder(
  name: string,
  firstRevision: bigint,
  before: { readonly bytes: Buffer; readonly lastMs: number } = { bytes: Buffer.alloc(0), lastMs: 0 },
): BlockDecoder {
  const stored: Buffer[] = [before.bytes];
  const allTimes: (readonly number[])[] = [];
  let { lastMs } = before;
  let contents: readonly Omit<Batch, 'atMs'>[] | undefined;
  const decode = (): readonly Omit<Batch, 'atMs'>[] => {
    const start = before.bytes.length && expand(name, before.bytes, BLOCK_BYTES, ({ length }) => length);
    return expand(name, Buffer.concat(stored), BLOCK_BYTES + PAYLOAD_BYTES_MAX, (plain) =>
      contentsOf(name, plain.subarray(start), firstRevision, allTimes),
    );
  };
  const add = (body: Buffer): BlockBatch => {
    const fields = new FieldReader(name, body);
    const times: number[] = [];
    for (let left = fields.varint(); left > 0; left -= 1) {
      lastMs += fields.signedVarint();
      times.push(lastMs);
    }
    if (times.length === 0) throw invalid(name, 'it has no revision');
    stored.push(fields.take(fields.leftBytes));
    const index = allTimes.push(times) - 1;
    const content = (): Omit<Batch, 'atMs'> => {
      contents ??= decode();
      const found = contents[index];
      assert(found !== undefined, 'a block must be complete before it is read');
      return found;
    };
    return { times, content };
  };
  return { add, rest: (next) => createBlockDecoder(name, next, { bytes: Buffer.concat(stored), lastMs }) };
}

function contentsOf(
  name: string,
  plain: Buffer,
  firstRevision: bigint,
  allTimes: readonly (readonly number[])[],
): readonly Omit<Batch, 'atMs'>[] {
  const fields = new FieldReader(name, plain);
  const nextEvent = (): Buffer => fields.take(fields.varint());
  let revision = firstRevision - 1n;
  const contents = allTimes.map((times) => {
    const leases: LeaseGrant[] = [];
    for (let left = fields.varint(); left > 0; left -= 1) {
      const lease = fields.take(LEASE_BYTES);
      const ttlSeconds = lease.readBigInt64LE(8);
      leases.push({ id: lease.readBigUInt64LE(0), ttlSeconds: ttlSeconds === EXPIRED ? null : ttlSeconds });
    }
    const revisions = times.map((atMs): ArchivedRevision => {
      revision += 1n;
      return Object.assign(readRevision(name, revision, fields.varint(), nextEvent), { atMs });
    });
    return { leases, revisions };
  });
  if (fields.leftBytes > 0) throw invalid(name, `${fields.leftBytes} trailing bytes`);
  return contents;
}

function invalid(name: string, what: string): ArchiveError {
  return new ArchiveError('corrupt', `${name} contains an invalid batch: ${what}`);
}
