import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import { type Content, recordedPiece, writeFull } from './backend-data.ts';
import type { Note } from './harness.ts';
import { RECORDING } from './recording.ts';

/* Snapshots that are as hard to recover as a real cluster's: they have leases, and compress no better. */

export interface StoreShape {
  readonly sizeMib: number;
  /** A page of 4 KiB holds three small values, or one large one. */
  readonly values?: keyof typeof VALUES;
  readonly isAged?: boolean;
}

const VALUES = { small: { bytes: 1000, perMib: 768 }, large: { bytes: 3900, perMib: 256 } } as const;
/** As encrypted secrets, and Helm's compressed releases. */
const RANDOM_EVERY = 5;
/** Real objects differ more than the recorded ones, by their names, IDs and digests. */
const UNIQUE_SHARE = 1 / 8;
/** Kubernetes attaches its events to leases, and up to 1,000 share one. */
const LEASED_EVERY = 10;
const KEYS_PER_LEASE = 1000;
const SAMPLES = 16;
const SAMPLE_BYTES = 4 * 1024 ** 2;

export const keysOf = ({ sizeMib, values = 'small' }: StoreShape): number =>
  Math.max(1, sizeMib * VALUES[values].perMib);

/** Returns the path of a snapshot, which later runs use again. Nobody may change the file. */
export async function cachedStore(shape: StoreShape, note: Note): Promise<string> {
  const { sizeMib, values = 'small', isAged = false } = shape;
  const name = `${sizeMib}-${values}${isAged ? '-aged' : ''}-${digestOfSources()}.db`;
  const path = join(dirname(RECORDING), 'stores', name);
  const content = contentOf(keysOf(shape), VALUES[values].bytes);

  if (!existsSync(path)) {
    note(`writing a store of ${sizeMib} MiB, once`);
    const partial = `${path}.partial`;
    await mkdir(dirname(path), { recursive: true });
    await rm(partial, { force: true });
    await writeFull(partial, keysOf(shape), { content, isAged });
    await rename(partial, path);
  }

  const ratio = await zstdRatioOf(path);
  note(
    `the store of ${sizeMib} MiB has ${keysOf(shape)} keys and ${content.leases} leases, and a zstd ratio of ${ratio.toFixed(1)}`,
  );
  return path;
}

function contentOf(keys: number, valueBytes: number): Content {
  const leaseAt = (index: number): number => 1 + Math.floor(index / (LEASED_EVERY * KEYS_PER_LEASE));
  const uniqueBytes = Math.round(valueBytes * UNIQUE_SHARE);

  return {
    leases: leaseAt(keys - 1),
    leaseOf: (index) => (index % LEASED_EVERY === 0 ? leaseAt(index) : 0),
    valueOf: (index) => {
      const value = randomBytes(valueBytes);
      if (index % RANDOM_EVERY === RANDOM_EVERY - 1) return value;

      value.write(value.toString('hex', 0, uniqueBytes), 0, uniqueBytes, 'latin1');
      recordedPiece(index, valueBytes - uniqueBytes).copy(value, uniqueBytes);
      return value;
    },
  };
}

/** Another recording, or a change of the code that writes a store, leads to a new file. */
function digestOfSources(): string {
  const hash = createHash('sha256');
  for (const path of [RECORDING, import.meta.filename, join(import.meta.dirname, 'backend-data.ts')])
    hash.update(readFileSync(path));
  return hash.digest('hex').slice(0, 8);
}

/** Compresses evenly spread parts of the file, at the default level. */
async function zstdRatioOf(path: string): Promise<number> {
  await using file = await open(path);
  const { size } = await file.stat();
  const buffer = Buffer.alloc(SAMPLE_BYTES);
  const bytes = { plain: 0, compressed: 0 };

  for (let position = 0; position < size; position += Math.max(SAMPLE_BYTES, Math.ceil(size / SAMPLES))) {
    const { bytesRead } = await file.read({ buffer, position });
    bytes.plain += bytesRead;
    bytes.compressed += zstdCompressSync(buffer.subarray(0, bytesRead)).byteLength;
  }
  return bytes.plain / bytes.compressed;
}
