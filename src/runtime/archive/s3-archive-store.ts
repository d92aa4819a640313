import { randomUUID } from 'node:crypto';
import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { type ArchiveStore, ArchiveStoreError, assertKey } from '../../backup/store/store-port.ts';
import { S3Bucket } from './s3-bucket.ts';
import { connectS3, IDLE_MS_MAX, type S3Location } from './s3-client.ts';
import { listBucket } from './s3-listing.ts';
import { S3Uploads } from './s3-uploads.ts';

export interface S3ArchiveStore extends ArchiveStore {
  /**
   * Whether the server supports `If-None-Match`, which atomically prevents overwriting an object. Without this support,
   * the store checks for the key in a separate request, so two concurrent writers may both succeed.
   */
  readonly isConditional: boolean;
  close(): void;
}

/**
 * The part size for multipart uploads. It is fixed because Cloudflare R2 requires parts of equal size. S3 allows 10,000
 * parts per upload, which is enough for the largest etcd database.
 */
const PART_BYTES = 8 * 1024 * 1024;

/**
 * Opens an archive on an S3-compatible server. Unless `readOnly` is set, it tests the bucket by writing and deleting an
 * object. Rejects with an {@link ArchiveStoreError}.
 */
export async function openS3ArchiveStore(
  place: S3Location,
  signal: AbortSignal,
  { readOnly = false, idleMsMax = IDLE_MS_MAX, partBytes = PART_BYTES } = {},
): Promise<S3ArchiveStore> {
  const connection = await connectS3(place, idleMsMax);
  const bucket = new S3Bucket(connection, place);
  const uploads = new S3Uploads(bucket, partBytes);
  const close = (): void => connection.client.destroy();
  try {
    const isConditional = readOnly ? false : await supportsConditionalWrites(bucket, uploads, signal);
    if (!readOnly) await uploads.abortOld(signal);
    return {
      place: bucket.name,
      isConditional,
      put: async (key, content, options) => {
        assertKey(key);
        if (options.ifAbsent && !isConditional && (await bucket.head(key, options.signal)) !== null) {
          throw new ArchiveStoreError('exists', `${key} already exists in ${bucket.name}`);
        }
        const ifAbsent = options.ifAbsent && isConditional;
        return { key, sizeBytes: await uploads.put(key, content, { ...options, ifAbsent }) };
      },
      read: (key, options) => {
        assertKey(key);
        return bucket.read(key, options);
      },
      head: async (key, callSignal) => {
        assertKey(key);
        return await bucket.head(key, callSignal);
      },
      list: (prefix, options) => listBucket(bucket, prefix, options),
      removeAll: async (keys, callSignal) => {
        for (const key of keys) assertKey(key);
        await bucket.removeAll(keys, callSignal);
      },
      remove: async (key, callSignal) => {
        assertKey(key);
        await bucket.remove(key, callSignal);
      },
      growing: null,
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/** Writes an object twice, and returns whether the second write was rejected because the key already existed. */
async function supportsConditionalWrites(
  bucket: S3Bucket,
  uploads: S3Uploads,
  signal: AbortSignal,
): Promise<boolean> {
  const key = `.probe-${randomUUID()}`;
  const options = { ifAbsent: true, signal };
  try {
    await uploads.put(key, new Uint8Array([1]), options);
    await uploads.put(key, new Uint8Array([2]), options);
    return false;
  } catch (error) {
    const code = error instanceof ArchiveStoreError ? error.code : null;
    if (code === 'exists') return true;
    if (code !== 'unsuitable') throw error;
    // The error may mean that `If-None-Match` is unsupported. To confirm this, retry without the header.
    await uploads.put(key, new Uint8Array([3]), { ...options, ifAbsent: false });
    return false;
  } finally {
    await bucket.client.send(new DeleteObjectCommand(bucket.at(key))).catch(() => undefined);
  }
}
