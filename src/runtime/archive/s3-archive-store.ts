import { type ArchiveStore, ArchiveStoreError, assertKey } from '../../backup/store/store-port.ts';
import { describeError, hintOf } from '../../base/errors.ts';
import { BUCKET_CAPABILITIES } from '../../protocol/stores/capabilities.ts';
import { s3EndpointOf } from '../../protocol/stores/s3.ts';
import { readCaFile } from '../http/ca-file.ts';
import type { OpenStore } from './archive-place.ts';
import { S3Bucket } from './s3-bucket.ts';
import { connectS3, IDLE_MS_MAX, type S3Location } from './s3-client.ts';
import { readCredentialsFile, readNamedServer } from './s3-credentials-file.ts';
import { otherServerError } from './s3-errors.ts';
import { listBucket } from './s3-listing.ts';
import { proveS3, removeOldProbes } from './s3-proof.ts';
import { PART_BYTES, S3Uploads } from './s3-uploads.ts';

export const openS3: OpenStore = async (location, options, signal) => {
  const { s3Endpoint: given = null, s3Region, s3CaFile, s3CredentialsFile: file } = location;
  const [, bucket = '', prefix = ''] = /^s3:\/\/([^/]+)\/?(.*?)\/*$/.exec(location.archive) ?? [];
  const endpoint = given === null ? null : s3EndpointOf(given);
  if (given !== null && endpoint === null) {
    throw new ArchiveStoreError('unsuitable', `${given} is not an S3 endpoint`, {
      hint: 'Use a URL without a path, such as https://s3.example.com:9000.',
    });
  }
  const caCertificates = s3CaFile === undefined ? null : await certificatesIn(s3CaFile);
  const credentials = file === undefined ? null : async () => await readCredentialsFile(file);
  await credentials?.();

  const named = file === undefined ? null : await readNamedServer(file);
  if (file !== undefined && endpoint === null && named?.endpoint !== undefined)
    throw otherServerError(file, location.optionPrefix);
  const region = s3Region ?? named?.region ?? null;

  const pathStyle = location.s3PathStyle === true;
  const s3 = {
    bucket,
    prefix,
    endpoint,
    region,
    pathStyle,
    caCertificates,
    credentials,
    optionPrefix: location.optionPrefix,
  };
  return await openS3ArchiveStore(s3, signal, options);
};

async function certificatesIn(file: string): Promise<string> {
  try {
    return await readCaFile('CA for S3', file);
  } catch (cause) {
    throw new ArchiveStoreError('unsuitable', describeError(cause), { cause, hint: hintOf(cause, '') });
  }
}

export interface S3ArchiveStore extends ArchiveStore {
  close(): void;
}

/**
 * Opens an archive on an S3-compatible server. Unless `readOnly` is set, it first tests the server with
 * {@link proveS3}. Rejects with an {@link ArchiveStoreError}.
 */
export async function openS3ArchiveStore(
  location: S3Location,
  signal: AbortSignal,
  { readOnly = false, idleMsMax = IDLE_MS_MAX, partBytes = PART_BYTES } = {},
): Promise<S3ArchiveStore> {
  const connection = await connectS3(location, idleMsMax);
  const bucket = new S3Bucket(connection, location);
  const uploads = new S3Uploads(bucket, partBytes);
  const close = (): void => connection.client.destroy();
  try {
    const isConditional = readOnly ? false : await proveS3(connection, location, signal);
    if (!readOnly) await Promise.all([uploads.abortOld(signal), removeOldProbes(bucket, signal)]);
    return {
      place: bucket.name,
      capabilities: {
        ...BUCKET_CAPABILITIES,
        isConditional,
        // Versions and locks can be switched on while the store is open.
        get keepsVersions() {
          return uploads.keepsVersions;
        },
      },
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
