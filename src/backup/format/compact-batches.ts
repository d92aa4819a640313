import { constants } from 'node:zlib';
import { ZstdCompress } from 'minizlib';
import { assert } from '../../base/assert.ts';
import { type Batch, batchSizeBytes, receivedAtMs, storedEvents } from './batch.ts';
import { PAYLOAD_BYTES_MAX } from './frames.ts';
import { signedVarint, varint } from './varints.ts';

/*
 * In format 2, consecutive batches form a block, which is one zstd stream that is flushed after each batch. So a write
 * is compressed against the earlier ones, and is still durable at once. All numbers but the leases' are varints.
 *
 *     body       revisions · (milliseconds since the previous revision of the block, or since 1970, signed)* · zstd
 *     in zstd    leases · (id u64 · ttl i64)* · (events · (length · event)*)*
 */

/** A reader decompresses a block at once. A new block costs little, because zstd looks back only 2 MiB. */
export const BLOCK_BYTES = 8 * 1024 * 1024;
export const LEASE_BYTES = 16;
export const EXPIRED = -1n;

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
