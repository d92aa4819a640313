import { type Batch, batchSizeBytes, receivedAtMs, storedEvents } from '../../../src/backup/format/batch.ts';
import {
  type ArchiveFormat,
  encodeRecord,
  type SegmentHeader,
} from '../../../src/backup/format/documents.ts';
import { createFrameEncoder } from '../../../src/backup/format/frames.ts';
import {
  createSegmentEncoder as createCompactEncoder,
  type SegmentEncoder,
} from '../../../src/backup/format/segment.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { putData as putCompressed } from '../../../src/backup/log/full-data.ts';
import type { PutOptions } from '../../../src/backup/store/store-port.ts';

/* Writers of format 1, which the program only reads. See `setup.ts`. */

export * from '../../../src/backup/format/segment.ts';
export * from '../../../src/backup/log/full-data.ts';
export * from '../../../src/backup/log/written-format.ts';

export function formatToWrite({ format }: Archive): ArchiveFormat {
  return format;
}

export async function putData(
  archive: Archive,
  key: string,
  snapshot: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  onSent?: PutOptions['onSent'],
): ReturnType<typeof putCompressed> {
  if (archive.format > 1) return await putCompressed(archive, key, snapshot, signal, onSent);

  await archive.store.put(key, snapshot, { ifAbsent: true, signal, onSent });
  return {};
}

export function createSegmentEncoder(header: SegmentHeader): SegmentEncoder {
  if (header.version > 1) return createCompactEncoder(header);

  const frames = createFrameEncoder();
  const counts = { revisions: 0, events: 0 };

  const encode = (...frame: Parameters<typeof frames.encode>): Buffer => {
    const bytes = frames.encode(...frame);
    encoder.hash = frames.hash;
    encoder.sizeBytes += bytes.byteLength;
    encoder.weightBytes = encoder.sizeBytes;
    return bytes;
  };

  const encoder: { -readonly [Key in keyof SegmentEncoder]: SegmentEncoder[Key] } = {
    header,
    hash: frames.hash,
    lastRevision: BigInt(header.firstRevision) - 1n,
    sizeBytes: 0,
    weightBytes: 0,
    begin: () => encode('header', encodeRecord(header)),
    batch: (batch) => {
      encoder.lastRevision += BigInt(batch.revisions.length);
      counts.revisions += batch.revisions.length;
      for (const { events } of batch.revisions) counts.events += events.length;
      return encode('batch', encodeBatch(batch));
    },
    proof: (proof) => encode('proof', encodeRecord(proof)),
    end: (closedAtMs) =>
      encode('end', encodeRecord({ lastRevision: String(encoder.lastRevision), ...counts, closedAtMs })),
  };
  return encoder;
}

export function encodeBatch(batch: Batch): Buffer {
  const first = batch.revisions[0]?.revision ?? 0n;
  const bytes = Buffer.allocUnsafe(batchSizeBytes(batch));
  let offset = bytes.writeDoubleLE(batch.atMs, 0);
  offset = bytes.writeUInt32LE(batch.leases.length, offset);
  for (const { id, ttlSeconds } of batch.leases) {
    offset = bytes.writeBigUInt64LE(BigInt.asUintN(64, id), offset);
    offset = bytes.writeBigInt64LE(ttlSeconds ?? -1n, offset);
  }
  offset = bytes.writeBigUInt64LE(first, offset);
  offset = bytes.writeUInt32LE(batch.revisions.length, offset);
  for (const archived of batch.revisions) {
    offset = bytes.writeUInt32LE(archived.events.length, offset);
    for (const event of storedEvents(archived)) {
      offset = bytes.writeUInt32LE(event.byteLength, offset);
      bytes.set(event, offset);
      offset += event.byteLength;
    }
  }
  if (offset < bytes.byteLength) {
    for (const revision of batch.revisions)
      offset = bytes.writeUInt32LE(
        Math.max(0, Math.round(receivedAtMs(batch, revision) - batch.atMs)),
        offset,
      );
  }
  return bytes;
}
