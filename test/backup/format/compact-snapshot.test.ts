import { randomBytes } from 'node:crypto';
import { constants, zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import {
  compressPiece,
  compressSnapshot,
  decompressSnapshot,
  PIECE_BYTES,
  piecesIn,
} from '../../../src/backup/format/compact-snapshot.ts';

const CONTENT = Buffer.concat([Buffer.alloc(PIECE_BYTES, 'etcd'), randomBytes(PIECE_BYTES), randomBytes(32)]);
const STORED = (await Array.fromAsync(compressSnapshot(ReadableStream.from([CONTENT])))).map((part) =>
  Buffer.from(part),
);
const [FIRST, SECOND, LAST, TABLE] = STORED as [Buffer, Buffer, Buffer, Buffer];
const PIECES = piecesIn('data', TABLE, {
  sizeBytes: CONTENT.length,
  storedBytes: Buffer.concat(STORED).length,
});

async function read(frames: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(decompressSnapshot('data', frames, PIECES)));
}

test('a snapshot of several pieces is read whole', async () => {
  expect((await read(ReadableStream.from([FIRST, SECOND, LAST]))).equals(CONTENT)).toBe(true);
});

test.for([0, 1])(
  'a piece that an empty frame follows is read whole, with %i checksums',
  async (checksums) => {
    const params = { [constants.ZSTD_c_checksumFlag]: checksums };
    const padded = Buffer.concat([FIRST, zstdCompressSync(Buffer.alloc(0), { params })]);

    expect((await read(ReadableStream.from([padded, SECOND, LAST]))).equals(CONTENT)).toBe(true);
  },
);

test.for([
  ['altered', [FIRST, Buffer.from(SECOND).fill(0, 1000, 1016), LAST]],
  ['cut off', [FIRST, SECOND, LAST.subarray(0, 20)]],
  ['missing', [FIRST, SECOND]],
  ['larger than stated', [FIRST, SECOND, await compressPiece(Buffer.alloc(PIECE_BYTES))]],
] as const)('a piece that is %s is damage', async ([, frames]) => {
  await expect(read(ReadableStream.from<Buffer>(frames))).rejects.toMatchObject({
    code: 'corrupt',
    message: expect.stringContaining('data is damaged after byte'),
  });
});

test('an error of the store is not taken for damage', async () => {
  const failure = new Error('the store is away');
  async function* failing(): AsyncGenerator<Buffer> {
    yield FIRST;
    await Promise.reject(failure);
  }

  await expect(read(failing())).rejects.toBe(failure);
});
