import { randomUUID } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { ListObjectsV2Command } from '@aws-sdk/client-s3';
import { ArchiveStoreError, throwIfAborted } from '../../backup/store/store-port.ts';
import { CLEANING_MS_MAX, S3Bucket } from './s3-bucket.ts';
import type { S3Connection, S3Location } from './s3-client.ts';
import { listBucket } from './s3-listing.ts';
import { LEFTOVER_AGE_MS, PART_BYTES, S3Uploads } from './s3-uploads.ts';

const PROBE = '.probe-';
/** In the order of writing, which is not that of a listing. An archive has folders too. */
const KEYS = ['b/1', 'c', 'a/1'] as const;
/** Readers start after keys that exist, and after keys that do not. */
const LISTINGS = [
  ['', ''],
  ['', 'a/~'],
  ['', 'b/1'],
  ['b/', 'b/0'],
] as const;
const OLD_PROBES_MAX = 20;
const CONTENT = Buffer.from('proof');
/** A server that has confirmed no write is probably away, and its error must not wait for the cleaning. */
const UNCONFIRMED_CLEANING_MS = 500;

/**
 * Tests what docs/s3.md requires of a server, with objects that it deletes again. Resolves with whether the server
 * honours `If-None-Match`. Rejects with an {@link ArchiveStoreError}, which is `unsuitable` if a restore could fail there.
 */
export async function proveS3(
  connection: S3Connection,
  location: S3Location,
  signal: AbortSignal,
): Promise<boolean> {
  const bucket = new S3Bucket(connection, location, `${PROBE}${randomUUID()}/`);
  const uploads = new S3Uploads(bucket, PART_BYTES, 'a test object');
  let confirmed = 0;
  try {
    for (const key of KEYS) {
      await uploads.put(key, CONTENT, { ifAbsent: false, signal });
      confirmed += 1;
    }
    await proveReading(bucket, signal);
    return await isConditional(uploads, signal);
  } finally {
    const cleaning = AbortSignal.timeout(confirmed === 0 ? UNCONFIRMED_CLEANING_MS : CLEANING_MS_MAX);
    // Credentials that cannot delete still make backups. Pruning reports them.
    await Promise.allSettled(KEYS.slice(0, confirmed + 1).map((key) => bucket.remove(key, cleaning)));
  }
}

/** Deletes some of the test objects that crashes and earlier releases have left. Does nothing if that fails. */
export async function removeOldProbes(bucket: S3Bucket, signal: AbortSignal): Promise<void> {
  const Prefix = bucket.prefix + PROBE;
  try {
    const command = new ListObjectsV2Command({ Bucket: bucket.bucket, Prefix, MaxKeys: OLD_PROBES_MAX });
    const { Contents = [] } = await bucket.client.send(command, { abortSignal: signal });
    for (const { Key = '', LastModified } of Contents) {
      if (Key.startsWith(Prefix) && Date.now() - Number(LastModified) > LEFTOVER_AGE_MS)
        await bucket.remove(Key.slice(bucket.prefix.length), signal);
    }
  } catch {
    throwIfAborted(signal);
  }
}

async function proveReading(bucket: S3Bucket, signal: AbortSignal): Promise<void> {
  const refusal = (why: string): ArchiveStoreError =>
    new ArchiveStoreError('unsuitable', `backups in ${bucket.name} could not be restored: ${why}`, {
      hint: 'Use a server that meets the requirements in docs/s3.md.',
    });
  // A reader's own objection would name keys that the operator does not know.
  const orNothing = (error: unknown): null => {
    if (error instanceof ArchiveStoreError && error.code === 'unsuitable' && error.cause === undefined)
      return null;
    throw error;
  };
  const part = await buffer(bucket.read(KEYS[0], { range: { offset: 1, length: 2 }, signal })).catch(
    orNothing,
  );
  if (!part?.equals(CONTENT.subarray(1, 3))) throw refusal('the server does not honour range requests');
  for (const [prefix, after] of LISTINGS) {
    // A first page of one key makes the server continue a listing.
    const listing = listBucket(bucket, prefix, { after, expected: 1, signal });
    const found = await Array.fromAsync(listing).catch(orNothing);
    const stored = KEYS.filter((key) => key.startsWith(prefix) && key > after).toSorted();
    if (found?.map(({ key }) => key).join() === stored.join()) continue;
    const which = after === '' ? 'the objects that it has just stored' : 'what follows a key (start-after)';
    throw refusal(`the server does not correctly list ${which}`);
  }
}

/** Writes an object again. A server may also ignore the header, or reject it. */
async function isConditional(uploads: S3Uploads, signal: AbortSignal): Promise<boolean> {
  try {
    await uploads.put(KEYS[0], CONTENT.subarray(1), { ifAbsent: true, signal });
    return false;
  } catch (error) {
    const code = error instanceof ArchiveStoreError ? error.code : null;
    if (code !== 'exists' && code !== 'unsuitable') throw error;
    return code === 'exists';
  }
}
