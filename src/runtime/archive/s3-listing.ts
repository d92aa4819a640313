import { type _Object, ListObjectsV2Command } from '@aws-sdk/client-s3';
import {
  ArchiveStoreError,
  isKey,
  type ListedObject,
  type ListOptions,
} from '../../backup/store/store-port.ts';
import type { S3Bucket } from './s3-bucket.ts';

const FAILURE = 'the archive cannot be listed';
/** A bucket with versions may answer with empty pages while it passes over deleted keys. */
const EMPTY_PAGES_MAX = 10_000;
/** Only a small object gets a version, because that lets a reader keep it in memory. */
const SMALL_BYTES = 4096;

/** Lists a bucket. It rejects with `unsuitable` rather than repeat itself, or end before the server's last key. */
export async function* listBucket(
  bucket: S3Bucket,
  prefix: string,
  { after = '', expected, signal }: ListOptions,
): AsyncGenerator<ListedObject, void, undefined> {
  const unsuitable = (why: string): ArchiveStoreError =>
    new ArchiveStoreError('unsuitable', `${FAILURE} in ${bucket.name}: the server ${why}`, {
      hint: 'The server must support ListObjectsV2 with start-after. See docs/s3.md.',
    });
  let [last, MaxKeys] = [after, expected];
  let token: string | undefined;
  for (let emptyPages = 0; ; ) {
    const before = last;
    const StartAfter = last === '' || token !== undefined ? undefined : bucket.prefix + last;
    const input = {
      Bucket: bucket.bucket,
      Prefix: bucket.prefix + prefix,
      StartAfter,
      MaxKeys,
      ContinuationToken: token,
    };
    const page = await bucket.request(FAILURE, signal, () =>
      bucket.client.send(new ListObjectsV2Command(input), { abortSignal: signal }),
    );
    for (const object of page.Contents ?? []) {
      const key = object.Key?.slice(bucket.prefix.length) ?? '';
      if (!isKey(key) || key === last) continue;
      if (key < last) throw unsuitable(`has listed ${key} when it was asked for what follows ${last}`);
      last = key;
      yield listed(key, object);
    }
    const next = page.NextContinuationToken || undefined;
    if (!(page.IsTruncated ?? next !== undefined)) return;
    emptyPages = last === before ? emptyPages + 1 : 0;
    const isStuck = last === before && next === token && MaxKeys === undefined;
    if (isStuck || emptyPages > EMPTY_PAGES_MAX)
      throw unsuitable('announces more keys, but does not send them');
    [token, MaxKeys] = [next, undefined];
  }
}

function listed(key: string, { Size: sizeBytes, LastModified, ETag, StorageClass }: _Object): ListedObject {
  const storedAtMs = LastModified?.getTime();
  const isSmall = sizeBytes !== undefined && sizeBytes <= SMALL_BYTES && ETag !== undefined;
  const version = isSmall ? [ETag, sizeBytes, storedAtMs, StorageClass].join() : undefined;
  return { key, sizeBytes, storedAtMs, version };
}
