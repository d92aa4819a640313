import { createHash, type Hash } from 'node:crypto';
import type { ReadableFile, WritableFile } from '../bolt/file-port.ts';
import { readAhead } from '../bolt/read-ahead.ts';
import { BackendError } from './backend-error.ts';

/** The size of the SHA-256 hash that follows the database in a snapshot file. */
export const HASH_BYTES = 32;
/** The size of a database is a multiple of 512 bytes. If 32 bytes are left over, the file ends with a hash. */
const SECTOR_BYTES = 512;

/** The end of a snapshot, and the SHA-256 of all bytes before it. */
export interface Trailer {
  readonly stored: Buffer;
  readonly found: Buffer;
}

/** Verifies a snapshot's trailing hash and returns the database without the hash. Throws like {@link checkTrailer}. */
export async function checkedDatabase(snapshot: ReadableFile): Promise<ReadableFile> {
  const database = databaseIn(snapshot);
  const stored = Buffer.alloc(HASH_BYTES);
  await snapshot.readAt(stored, database.sizeBytes);
  checkTrailer(snapshot.sizeBytes, { stored, found: (await hashOf(database)).digest() });
  return database;
}

/** Throws a {@link BackendError} with code `hash-missing` or `hash-mismatch`. */
export function checkTrailer(snapshotBytes: number, { stored, found }: Trailer): void {
  if (snapshotBytes % SECTOR_BYTES !== HASH_BYTES || snapshotBytes <= HASH_BYTES) {
    throw new BackendError(
      'hash-missing',
      `the ${snapshotBytes}-byte snapshot file does not end with an integrity hash`,
      {
        hint: 'Take a snapshot from a running etcd. A copy of etcd’s db file has no hash, so it cannot be verified.',
      },
    );
  }
  if (found.equals(stored)) return;
  throw new BackendError(
    'hash-mismatch',
    `the snapshot’s computed hash is ${found.toString('hex')}, but the hash stored in the file is ${stored.toString('hex')}`,
    { hint: 'The snapshot was modified or damaged. Use a different snapshot.' },
  );
}

/** Returns the database part of a snapshot. The caller must already have verified the hash. */
export function databaseIn(snapshot: ReadableFile): ReadableFile {
  const sizeBytes = Math.max(0, snapshot.sizeBytes - HASH_BYTES);
  return {
    sizeBytes,
    readAt: async (target, offset) => {
      const length = Math.max(0, Math.min(target.length, sizeBytes - offset));
      return await snapshot.readAt(target.subarray(0, length), offset);
    },
  };
}

/** Turns a database into a snapshot by appending its hash. Returns the SHA-256 of the entire snapshot in hex. */
export async function sealSnapshot(database: ReadableFile & WritableFile): Promise<string> {
  const hash = await hashOf(database);
  const trailer = hash.copy().digest();
  await database.writeAt(trailer, database.sizeBytes);
  return hash.update(trailer).digest('hex');
}

async function hashOf(file: ReadableFile): Promise<Hash> {
  const hash = createHash('sha256');
  let offset = 0;
  for await (const chunk of readAhead(file)) {
    hash.update(chunk);
    offset += chunk.length;
  }
  if (offset < file.sizeBytes)
    throw new BackendError('hash-mismatch', `the file ends unexpectedly at byte ${offset}`);
  return hash;
}
