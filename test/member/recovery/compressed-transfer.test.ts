import { createHash, randomBytes } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import {
  decompressPieces,
  FRAME_BYTES_MAX,
  PieceCompressor,
} from '../../../src/member/recovery/compressed-transfer.ts';
import { downloadDataFile } from '../../../src/protocol/recovery/download.ts';
import { never } from '../../backup/sample-log.ts';
import { clock } from '../../wait.ts';

const MIB = 1024 * 1024;
const CHUNKS: readonly Buffer[] = [
  Buffer.alloc(MIB, 'etcd'),
  randomBytes(MIB),
  Buffer.alloc(MIB),
  randomBytes(32),
];
const CONTENT = Buffer.concat(CHUNKS);
const SHA256 = createHash('sha256').update(CONTENT).digest('hex');

function read(compressor: PieceCompressor, chunks = CHUNKS): AsyncGenerator<Buffer, void, undefined> {
  return compressor.piecesOf(SHA256, ReadableStream.from(chunks));
}

const WIRE = Buffer.concat(await Array.fromAsync(read(new PieceCompressor())));

function pieceOf(frame: Buffer, length = frame.length): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt32LE(length);
  return Buffer.concat([header, frame]);
}

async function download(parts: Iterable<Uint8Array>): Promise<Buffer> {
  const members = { dataFile: (url: string) => decompressPieces(url, ReadableStream.from(parts)) };
  const file = { from: 'http://builder', ticket: '', sha256: SHA256, sizeBytes: CONTENT.length };

  return Buffer.concat(await Array.fromAsync(downloadDataFile({ members, clock }, file, never)));
}

test.for([1001, 16 * 1024, WIRE.length])('the file arrives whole in parts of %i bytes', async (partBytes) => {
  const parts = Array.from({ length: Math.ceil(WIRE.length / partBytes) }, (_, index) =>
    WIRE.subarray(index * partBytes, (index + 1) * partBytes),
  );

  expect((await download(parts)).equals(CONTENT)).toBe(true);
  expect(WIRE.length).toBeLessThan(1.01 * MIB);
});

test.for([
  ['cut off in a piece', 'an incomplete piece', WIRE.subarray(0, -1)],
  ['cut off between pieces', `${MIB} bytes instead of`, WIRE.subarray(0, 4 + WIRE.readUInt32LE())],
  ['altered', 'a file with SHA-256', Buffer.from(WIRE).fill(0, MIB / 2, MIB / 2 + 16)],
  ['not zstd', 'a damaged piece', pieceOf(Buffer.from('no frame'))],
  ['too long a piece', 'announced a piece', pieceOf(Buffer.alloc(0), FRAME_BYTES_MAX + 1)],
  ['greedy for memory', 'a damaged piece', pieceOf(Buffer.from('28b52ffd0088010000', 'hex'))],
] as const)('a transfer that is %s is refused', async ([, reason, wire]) => {
  await expect(download([wire])).rejects.toMatchObject({
    code: 'malformed',
    message: expect.stringContaining(reason),
  });
});

test('a transfer that expands beyond its size is refused, and is read no further', async () => {
  const piece = pieceOf(zstdCompressSync(Buffer.alloc(MIB)));
  function* endless(): Generator<Buffer> {
    for (;;) yield piece;
  }

  await expect(download(endless())).rejects.toThrow(`instead of ${CONTENT.length}`);
});

test('a file arrives whole if a piece exactly fills the compressor’s buffer', async () => {
  // Random bytes are stored as they are, behind two headers. So one of these sizes gives a frame of 128 KiB.
  for (let spare = 9; spare < 14; spare += 1) {
    const chunks = [randomBytes(128 * 1024 - spare), randomBytes(32)];
    const file = await Array.fromAsync(decompressPieces('', read(new PieceCompressor(), chunks)));

    expect(Buffer.concat(file).equals(Buffer.concat(chunks))).toBe(true);
  }
});

/** Another content under the same name shows whether a piece was compressed again. */
const OTHER = [Buffer.alloc(MIB, 'other')];

test('readers share a piece, until the last of them has ended', async () => {
  const compressor = new PieceCompressor();
  const [first, second] = [read(compressor), read(compressor, OTHER)];
  const [{ value: piece }, { value: simultaneous }] = await Promise.all([first.next(), second.next()]);

  const [shared] = await Array.fromAsync(read(compressor, OTHER));
  await first.return();
  await second.return();
  const [later] = await Array.fromAsync(read(compressor, OTHER));

  expect(simultaneous).toEqual(piece);
  expect(shared).toEqual(piece);
  expect(later).not.toEqual(piece);
});

test('a reader that stalls keeps only the latest pieces in memory', async () => {
  const compressor = new PieceCompressor();
  const chunks = Array.from<Buffer>({ length: 50 }).fill(randomBytes(MIB));
  await read(compressor, chunks).next();

  await Array.fromAsync(read(compressor, chunks));
  const { value: again } = await read(compressor, OTHER).next();

  expect(again?.length).toBeLessThan(MIB / 2);
});
