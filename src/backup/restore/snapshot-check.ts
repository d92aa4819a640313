import { HASH_BYTES } from '../backend/snapshot-file.ts';
import { decodeMeta, META_BYTES, PAGE_HEADER_BYTES } from '../bolt/format.ts';
import { createHashCheck } from '../log/full.ts';
import { checkSize } from '../recovery/suitability.ts';
import { UnusableSourceError } from '../recovery/unusable-source.ts';

const HEAD_BYTES = PAGE_HEADER_BYTES + META_BYTES;
/** The first bytes of a compressed file, in hexadecimal. */
const COMPRESSORS = { gzip: '1f8b', zstd: '28b52ffd', xz: 'fd377a585a', bzip2: '425a68', zip: '504b0304' };

/** Checks a file from `etcdctl snapshot save` without storing it. Returns its size, or rejects if it is unusable. */
export async function checkSnapshotStream(
  bytes: AsyncIterable<Uint8Array>,
  quotaBytes: number,
): Promise<number> {
  const hashes = createHashCheck('the file');
  let head = Buffer.alloc(0);
  for await (const part of bytes) {
    head = Buffer.concat([head, part.subarray(0, HEAD_BYTES - head.length)]);
    hashes.update(part);
    if (head.length === HEAD_BYTES && decodeMeta(head) === null) break;
    checkSize(hashes.sizeBytes, quotaBytes);
  }
  const problem = problemOf(head, hashes.sizeBytes);
  if (problem !== null) throw new UnusableSourceError('unsuitable', `the file ${problem}`);
  hashes.assertSealed();
  return hashes.sizeBytes;
}

function problemOf(head: Buffer, sizeBytes: number): string | null {
  if (sizeBytes === 0) return 'is empty';
  const meta = decodeMeta(head);
  if (meta === null) {
    const [name] =
      Object.entries(COMPRESSORS).find(([, magic]) => head.toString('hex').startsWith(magic)) ?? [];
    return name === undefined ? 'is not an etcd snapshot' : `is compressed with ${name}`;
  }
  const { highWater, pageSizeBytes } = meta;
  const databaseBytes = highWater * pageSizeBytes;
  if (sizeBytes >= databaseBytes && sizeBytes % pageSizeBytes === 0)
    return 'has no checksum, so it was probably copied from a data directory';
  const expectedBytes = databaseBytes + HASH_BYTES;
  return sizeBytes < expectedBytes ? `is truncated: it has ${sizeBytes} of ${expectedBytes} bytes` : null;
}
