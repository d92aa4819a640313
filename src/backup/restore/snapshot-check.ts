import { HASH_BYTES } from '../backend/snapshot-file.ts';
import { BoltError } from '../bolt/bolt-error.ts';
import { META_PAGES, PAGE_SIZES } from '../bolt/format.ts';
import { openBolt } from '../bolt/reader.ts';
import { ArchiveError } from '../errors.ts';
import { createHashCheck } from '../log/full-data.ts';
import { checkSize } from '../recovery/suitability.ts';
import { UnusableSourceError } from '../recovery/unusable-source.ts';
import { ContentReader } from '../store/content-reader.ts';
import { unpacked } from '../store/unpack.ts';

/* Reads the file of `--initial-snapshot` as a stream, because the scheduler may have no room to store it. */

/** Identifies the unpacked content of a file. */
export interface CheckedSnapshot {
  readonly sizeBytes: number;
  readonly sha256: string;
}

const HEAD_BYTES = META_PAGES * Math.max(...PAGE_SIZES);
/** bbolt grows its file by 16 MiB and a page at a time, so a member's db file is larger than the database in it. */
const SPARE_BYTES_MAX = 17 * 2 ** 20;

/** Whether a file of this size consists of whole pages, as a member's db file does. A snapshot ends with a hash. */
export const lacksHash = (sizeBytes: number): boolean => sizeBytes % Math.min(...PAGE_SIZES) === 0;

export const NO_HASH_NOTE =
  'The snapshot has no checksum, like any copy of member/snap/db. Its structure is sound, but altered keys and values ' +
  'cannot be detected, and writes that were only in the member’s write-ahead log are missing.';

/** Rejects a file that is too large to hold a database within the quota. */
export function checkFileSize(sizeBytes: number, quotaBytes: number): void {
  if (sizeBytes > quotaBytes + SPARE_BYTES_MAX) checkSize(sizeBytes, quotaBytes);
}

/** Checks all that can be checked without random access. The member that builds the data file checks the structure. */
export async function checkSnapshotFile(
  file: AsyncIterable<Uint8Array>,
  quotaBytes: number,
): Promise<CheckedSnapshot> {
  const parts = checkedContent(file, quotaBytes);
  for (;;) {
    const { done, value } = await parts.next();
    if (done === true) return value;
  }
}

/**
 * Yields the unpacked content of a file, without a long tail after its database, as a preallocated file has. Throws
 * before it ends if {@link checkSnapshotFile} would.
 */
export async function* checkedContent(
  file: AsyncIterable<Uint8Array>,
  quotaBytes: number,
): AsyncGenerator<Uint8Array, CheckedSnapshot, undefined> {
  const content = new ContentReader(unpacked(file));
  try {
    const databaseBytes = await databaseBytesOf(await content.peek(HEAD_BYTES));
    checkSize(databaseBytes, quotaBytes);
    const hashes = createHashCheck('the file');
    for await (const part of content.parts()) {
      const roomBytes = databaseBytes + SPARE_BYTES_MAX - hashes.sizeBytes;
      hashes.update(part);
      checkFileSize(hashes.sizeBytes, quotaBytes);
      if (roomBytes > 0) yield part.subarray(0, roomBytes);
    }
    const { sizeBytes } = hashes;
    const neededBytes = databaseBytes + (lacksHash(sizeBytes) ? 0 : HASH_BYTES);
    if (sizeBytes < neededBytes)
      throw unsuitable(`is truncated: it has ${sizeBytes} of ${neededBytes} bytes`);
    if (!lacksHash(sizeBytes)) hashes.assertSealed();
    return { sizeBytes, sha256: hashes.sha256() };
  } finally {
    await content.close();
  }
}

/** Yields the unpacked content of a file. Throws before it ends unless the content is the one that was checked. */
export async function* readSnapshotFile(
  file: AsyncIterable<Uint8Array>,
  checked: CheckedSnapshot,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hashes = createHashCheck('the file');
  try {
    for await (const part of unpacked(file)) {
      hashes.update(part);
      if (hashes.sizeBytes > checked.sizeBytes) break;
      yield part;
    }
    if (hashes.sha256() === checked.sha256) return;
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
  }
  throw unsuitable(
    'of --initial-snapshot has changed since the scheduler checked it; put the checked file back, ' +
      'or restart the scheduler to use the new one',
  );
}

/** Returns the size that the database has according to its meta pages. */
async function databaseBytesOf(head: Buffer): Promise<number> {
  if (head.length === 0) throw unsuitable('is empty');
  const readAt = (target: Uint8Array, offset: number): Promise<number> =>
    Promise.resolve(head.subarray(offset).copy(target));
  try {
    return (await openBolt({ sizeBytes: Number.MAX_SAFE_INTEGER, readAt })).sizeBytes;
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    throw unsuitable(
      'is not an etcd snapshot, neither plain nor in gzip, zstd or zip; unpack or decrypt it first',
    );
  }
}

const unsuitable = (problem: string): UnusableSourceError =>
  new UnusableSourceError('unsuitable', `the file ${problem}`);
