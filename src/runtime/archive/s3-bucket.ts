import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  type GetObjectCommandOutput,
  HeadObjectCommand,
  InvalidObjectState,
  type S3Client,
} from '@aws-sdk/client-s3';
import pRetry from 'p-retry';
import { ArchiveError } from '../../backup/errors.ts';
import {
  ArchiveStoreError,
  assertWithin,
  isNotFound,
  type ReadOptions,
  type StoredObject,
  throwIfAborted,
} from '../../backup/store/store-port.ts';
import { assert } from '../../base/assert.ts';
import { mapAhead } from '../../base/map-ahead.ts';
import { keepNewest } from '../../base/newest-entries.ts';
import type { S3Connection, S3Location } from './s3-client.ts';
import { codeOf, StallError, storeError } from './s3-errors.ts';

/** The maximum number of retries per request. The backoff delays add up to several seconds. */
const RETRIES = 5;
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5_000;
/** Cleaning up has a limit of its own, because it also follows a cancellation. */
export const CLEANING_MS_MAX = 10_000;
/** A download that is silent for this long continues on another connection, before the scheduler gives it up. */
const DOWNLOAD_SILENCE_MS = 20_000;
const REMOVALS_AT_ONCE = 16;
/** A busy cluster has this many `full.json` after a year. */
const KNOWN_MAX = 4096;

/** Accesses the objects under one prefix of a bucket. Methods reject with an {@link ArchiveStoreError}. */
export class S3Bucket {
  readonly client: S3Client;
  /** The `s3://` URL to show in messages. */
  readonly name: string;
  readonly bucket: string;
  readonly prefix: string;
  /** Says in a failure's message where the request went. */
  readonly #where: string;
  readonly #optionPrefix: string | undefined;
  readonly #adapt: S3Connection['adapt'];
  /** Small objects by key and version. */
  readonly #known = new Map<string, Buffer>();
  #removesMany = true;

  /** @param folder comes before each key, and is not shown in messages */
  constructor(
    { client, proxy, adapt }: S3Connection,
    { bucket, prefix, optionPrefix }: S3Location,
    folder = '',
  ) {
    const root = prefix === '' ? '' : `${prefix}/`;
    this.client = client;
    this.#adapt = adapt;
    this.#optionPrefix = optionPrefix;
    this.bucket = bucket;
    this.prefix = root + folder;
    this.name = `s3://${bucket}/${root}`;
    this.#where = proxy === null ? this.name : `${this.name} through ${proxy}`;
  }

  /** Returns the request parameters that identify an object. */
  at(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.bucket, Key: this.prefix + key };
  }

  /** Sends a request, and retries it on transient errors. */
  async request<T>(failure: string, signal: AbortSignal, send: (tries: number) => Promise<T>): Promise<T> {
    throwIfAborted(signal);
    let [tries, isAdapted] = [0, false];
    // A server that returns for the last retry may name another region, so adapting uses up none.
    const attempt = async (): Promise<T> => {
      tries += 1;
      try {
        return await send(tries);
      } catch (error) {
        if (signal.aborted || isAdapted || !(await this.#adapt(error))) throw error;

        isAdapted = true;
        return await attempt();
      }
    };

    try {
      return await pRetry(attempt, {
        retries: RETRIES,
        minTimeout: RETRY_FIRST_MS,
        maxTimeout: RETRY_MAX_MS,
        randomize: true,
        signal,
        shouldRetry: ({ error }) => !signal.aborted && codeOf(error) === 'unavailable',
      });
    } catch (error) {
      throwIfAborted(signal);
      if (!(error instanceof InvalidObjectState))
        throw storeError(`${failure} in ${this.#where}`, error, this.#optionPrefix);
      // Readers work round a damaged object, and so they must round this one.
      const where = `the storage class ${error.StorageClass ?? 'of a cold tier'}`;
      throw new ArchiveError('corrupt', `${failure} in ${this.name}: it is frozen in ${where}`, {
        cause: error,
        hint: 'Restore the object from that class, and check the bucket’s lifecycle rules against docs/s3.md.',
      });
    }
  }

  async head(key: string, signal: AbortSignal): Promise<StoredObject | null> {
    try {
      return await this.request(`${key} cannot be checked`, signal, async () => {
        const found = await this.client.send(new HeadObjectCommand(this.at(key)), { abortSignal: signal });
        return { key, sizeBytes: found.ContentLength ?? 0 };
      });
    } catch (error) {
      if (isNotFound(error)) return null;
      throw error;
    }
  }

  async remove(key: string, signal: AbortSignal): Promise<void> {
    try {
      await this.request(`${key} could not be removed`, signal, async () => {
        await this.client.send(new DeleteObjectCommand(this.at(key)), { abortSignal: signal });
      });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Not every server deletes many objects in one request. Whatever it has not deleted is removed one by one. */
  async removeAll(keys: readonly string[], signal: AbortSignal): Promise<void> {
    if (this.#removesMany && (await this.#removeAtOnce(keys, signal))) return;
    for await (const _ of mapAhead(keys, REMOVALS_AT_ONCE, (key) => this.remove(key, signal)));
  }

  async #removeAtOnce(keys: readonly string[], signal: AbortSignal): Promise<boolean> {
    const Delete = { Objects: keys.map((key) => ({ Key: this.prefix + key })), Quiet: true };
    try {
      const { Errors = [] } = await this.request('objects could not be removed', signal, async () => {
        const command = withContentMd5(new DeleteObjectsCommand({ Bucket: this.bucket, Delete }));
        return await this.client.send(command, { abortSignal: signal });
      });
      // A server that does not know the request may take it for another, and answer with 200.
      return Errors.length === 0 && (await this.head(keys.at(-1) ?? '', signal)) === null;
    } catch (error) {
      throwIfAborted(signal);
      if (error instanceof ArchiveStoreError && error.code === 'unsuitable') this.#removesMany = false;
      return false;
    }
  }

  async *read(key: string, options: ReadOptions): AsyncGenerator<Uint8Array> {
    if (options.version === undefined) return yield* this.#download(key, options);
    const name = `${key} ${options.version}`;
    const bytes = this.#known.get(name) ?? Buffer.concat(await Array.fromAsync(this.#download(key, options)));
    keepNewest(this.#known.set(name, bytes), KNOWN_MAX);
    yield bytes;
  }

  /** Streams an object. If the connection breaks, the download resumes at the current offset. */
  async *#download(key: string, { range, signal }: ReadOptions): AsyncGenerator<Uint8Array> {
    const failure = `${key} cannot be read`;
    if (range?.length === 0) {
      const found = await this.head(key, signal);
      if (found === null) {
        throw new ArchiveStoreError('not-found', `${failure} in ${this.name}: it does not exist`);
      }
      assertWithin(key, range, found.sizeBytes);
      return;
    }
    let offset = range?.offset ?? 0;
    let end = range === undefined ? null : offset + range.length;
    let etag: string | undefined;
    /** The number of connection failures since data last arrived. */
    let breaks = 0;
    while (end === null || offset < end) {
      const isPart = range !== undefined || offset > 0;
      const wanted = isPart ? `bytes=${offset}-${end === null ? '' : end - 1}` : undefined;
      const response = await this.request(failure, signal, async () => {
        // `IfMatch` ensures that a resumed download reads the same version of the object.
        const command = new GetObjectCommand({ ...this.at(key), Range: wanted, IfMatch: etag });
        return await this.client.send(command, { abortSignal: signal });
      });
      if (isPart && Number(/(\d+)-/.exec(response.ContentRange ?? '')?.[1]) !== offset) {
        throw new ArchiveStoreError(
          'unsuitable',
          `${failure} in ${this.name}: the server ignores range requests`,
        );
      }
      etag = response.ETag;
      const sizeBytes = totalSizeOf(response);
      assertWithin(key, range, sizeBytes);
      end ??= sizeBytes;
      try {
        for await (const part of bodyOf(response)) {
          offset += part.byteLength;
          breaks = 0;
          yield part;
        }
        if (offset < end) throw new Error(`the download stopped at byte ${offset} of ${end}`);
      } catch (error) {
        throwIfAborted(signal);
        breaks += 1;
        if (breaks > RETRIES) throw storeError(`${failure} in ${this.#where}`, error, this.#optionPrefix);
      }
    }
  }
}

/** Many servers insist on this header for a deletion, and do not know the checksum that the client sends instead. */
function withContentMd5(command: DeleteObjectsCommand): DeleteObjectsCommand {
  command.middlewareStack.add(
    (next) => (call) => {
      const { headers, body } = call.request as { headers: Record<string, string>; body: string };
      headers['content-md5'] = createHash('md5').update(body).digest('base64');
      return next(call);
    },
    { step: 'build' },
  );
  return command;
}

function totalSizeOf({ ContentRange, ContentLength }: GetObjectCommandOutput): number {
  const total = /\/(\d+)$/.exec(ContentRange ?? '')?.[1];
  return total === undefined ? (ContentLength ?? 0) : Number(total);
}

/** The time that the reader takes does not count as silence. */
async function* bodyOf({ Body }: GetObjectCommandOutput): AsyncGenerator<Uint8Array, void, undefined> {
  assert(Body instanceof Readable, 'the response body must be a stream on Node.js');
  let isWaiting = true;
  const onSilence = (): void => void (isWaiting && Body.destroy(new StallError(DOWNLOAD_SILENCE_MS)));
  const timer = setTimeout(onSilence, DOWNLOAD_SILENCE_MS).unref();
  try {
    for await (const part of Body as AsyncIterable<Uint8Array>) {
      isWaiting = false;
      yield part;
      isWaiting = true;
      timer.refresh();
    }
  } finally {
    clearTimeout(timer);
  }
}
