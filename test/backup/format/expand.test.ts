import { zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { decodeBatch } from '../../../src/backup/format/batch.ts';
import { expand } from '../../../src/backup/format/expand.ts';
import { partsOf } from '../../../src/backup/store/store-port.ts';
import { unpacked } from '../../../src/backup/store/unpack.ts';
import { encodeBatch } from '../first-format/writers.ts';

const MIB = 1024 * 1024;

test('a frame that stands for 1,000 MiB of zeros is refused after its beginning', () => {
  // Each block repeats one byte for 128 KiB (RFC 8878).
  const stored = Buffer.from(`28b52ffd0058${'02001000'.repeat(8000)}`, 'hex');
  const sizes: number[] = [];
  const parse = (plain: Buffer): unknown => sizes.push(plain.length) && decodeBatch('segment', plain);
  expect(() => expand('segment', stored, 1024 * MIB, parse)).toThrow('invalid batch');
  expect(Math.max(...sizes)).toBeLessThanOrEqual(32 * MIB);
});

test('a revision of 70 MiB is still read', () => {
  const events = Array.from({ length: 70 }, (_, at) => Buffer.alloc(MIB, at));
  const stored = zstdCompressSync(
    encodeBatch({ atMs: 1, leases: [], revisions: [{ revision: 2n, events }] }),
  );
  const { revisions } = expand('segment', stored, 1024 * MIB, (plain) => decodeBatch('segment', plain));
  expect([...(revisions[0]?.events ?? [])].map((event) => event.at(-1))).toEqual([...events.keys()]);
});

const unpack = async (...parts: Buffer[]): Promise<string> =>
  String(Buffer.concat(await Array.fromAsync(unpacked(partsOf(Buffer.concat(parts))))));

test('a file of pzstd is unpacked, which has a skippable frame before each frame', async () => {
  const skippable = Buffer.from('502a4d180400000000000000', 'hex');
  expect(await unpack(skippable, zstdCompressSync('one '), skippable, zstdCompressSync('two'))).toBe(
    'one two',
  );
});

test('a file of zstd --long=31 is refused with the command that unpacks it', async () => {
  await expect(unpack(Buffer.from('28b52ffd00a803001000', 'hex'))).rejects.toThrow('zstd -d --long=31');
});
