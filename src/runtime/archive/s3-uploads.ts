import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  type CompleteMultipartUploadCommandInput,
  CreateMultipartUploadCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
  type PutObjectCommandOutput,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { EPOCHS_PREFIX, fullPartOf } from '../../backup/format/object-keys.ts';
import { ContentReader } from '../../backup/store/content-reader.ts';
import {
  ArchiveStoreError,
  type ObjectContent,
  type PutOptions,
  throwIfAborted,
} from '../../backup/store/store-port.ts';
import { CLEANING_MS_MAX, type S3Bucket } from './s3-bucket.ts';
import { IDLE_MS_MAX, REQUEST_MS_MAX } from './s3-client.ts';
import { StallError } from './s3-errors.ts';

/** An unfinished upload or a test object that is older than this is assumed to be left over from a crash. */
export const LEFTOVER_AGE_MS = 24 * 60 * 60 * 1000;
/**
 * The part size for multipart uploads. It is fixed because Cloudflare R2 requires parts of equal size. S3 allows 10,000
 * parts per upload, which is enough for the largest etcd database.
 */
export const PART_BYTES = 8 * 1024 * 1024;
/** A body is sent in slices, because only the end of a write shows progress. */
const SLICE_BYTES = 64 * 1024;
/** 1 Mbit/s. Buffers and proxies may swallow a whole body, and pass it on unseen at this rate. */
const UNSEEN_BYTES_PER_MS = 125;

/** Stores objects in a bucket. Streams that are longer than one part use a multipart upload. */
export class S3Uploads {
  /** Whether the last small object has become a version of its key. */
  keepsVersions = false;
  readonly #bucket: S3Bucket;
  readonly #partBytes: number;
  readonly #subject: string | undefined;

  /** @param subject stands for a small object's key in errors, if that key would mean nothing to an operator */
  constructor(bucket: S3Bucket, partBytes: number = PART_BYTES, subject?: string) {
    this.#subject = subject;
    this.#bucket = bucket;
    this.#partBytes = partBytes;
  }

  /** Returns the size of the object in bytes. */
  async put(key: string, content: ObjectContent, options: PutOptions): Promise<number> {
    throwIfAborted(options.signal);
    // Send a buffer in one request, because some servers do not support `If-None-Match` for multipart uploads.
    if (content instanceof Uint8Array) return await this.#putWhole(key, content, options);
    const reader = new ContentReader(content);
    try {
      const first = Buffer.allocUnsafeSlow(this.#partBytes);
      const sizeBytes = await reader.readInto(first);
      throwIfAborted(options.signal);
      if (sizeBytes === this.#partBytes) return await this.#putInParts(key, first, reader, options);
      return await this.#putWhole(key, first.subarray(0, sizeBytes), options);
    } finally {
      await reader.close();
    }
  }

  async #putWhole(key: string, bytes: Uint8Array, options: PutOptions): Promise<number> {
    const { ifAbsent, signal } = options;
    const input = { ...this.#bucket.at(key), ...withChecksum(bytes), ...conditionOf(ifAbsent) };
    let tries = 0;
    try {
      await this.#bucket.request(`${this.#subject ?? key} could not be stored`, signal, async () => {
        tries += 1;
        const { VersionId = 'null' } = await this.#send(new PutObjectCommand(input), bytes, tries, options);
        this.keepsVersions = VersionId !== 'null' && VersionId !== '';
      });
    } catch (error) {
      const exists = error instanceof ArchiveStoreError && error.code === 'exists';
      // An earlier attempt may have stored the object even though its response was lost, so compare the content.
      if (!exists || tries === 1 || !(await this.#holds(key, bytes, signal))) throw error;
    }
    return bytes.byteLength;
  }

  /** Takes any time, and fails only after a silence. Each try allows a longer one, since the link may be slower. */
  async #send(
    command: PutObjectCommand | UploadPartCommand,
    bytes: Uint8Array,
    tries: number,
    { signal, onSent }: PutOptions,
  ): Promise<Pick<PutObjectCommandOutput, 'ETag' | 'VersionId'>> {
    const [{ client }, upload] = [this.#bucket, command as PutObjectCommand];
    if (bytes.byteLength <= SLICE_BYTES) return await client.send(upload, { abortSignal: signal });
    const silentMs = Math.min(IDLE_MS_MAX, tries * (REQUEST_MS_MAX + bytes.byteLength / UNSEEN_BYTES_PER_MS));
    const stalled = new AbortController();
    const timer = setTimeout(() => stalled.abort(), silentMs).unref();
    const slices = function* (): Generator<Uint8Array, void, undefined> {
      for (let at = 0; at < bytes.byteLength; at += SLICE_BYTES) {
        timer.refresh();
        // A server that fails would otherwise look alive, because each try fills the socket's buffers again.
        if (tries === 1) onSent?.();
        yield bytes.subarray(at, at + SLICE_BYTES);
      }
    };
    // This step follows the signing, which needs the body in one piece.
    upload.middlewareStack.add(
      (next) => (call) =>
        next({ ...call, request: { ...(call.request as object), body: Readable.from(slices()) } }),
      { step: 'deserialize', priority: 'low' },
    );
    try {
      return await client.send(upload, {
        abortSignal: AbortSignal.any([signal, stalled.signal]),
        requestTimeout: 0,
      });
    } catch (error) {
      throw stalled.signal.aborted ? new StallError(silentMs) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  async #holds(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<boolean> {
    let offset = 0;
    for await (const part of this.#bucket.read(key, { signal })) {
      if (Buffer.compare(part, bytes.subarray(offset, offset + part.byteLength)) !== 0) return false;
      offset += part.byteLength;
    }
    return offset === bytes.byteLength;
  }

  /** @param part the first part. Its buffer is reused for the remaining parts. */
  async #putInParts(
    key: string,
    part: Uint8Array,
    rest: ContentReader,
    options: PutOptions,
  ): Promise<number> {
    const { client } = this.#bucket;
    const { ifAbsent, signal } = options;
    const request = async <T>(send: (tries: number) => Promise<T>): Promise<T> =>
      await this.#bucket.request(`${key} could not be stored`, signal, send);
    const { UploadId } = await request(
      async () =>
        await client.send(new CreateMultipartUploadCommand(this.#bucket.at(key)), { abortSignal: signal }),
    );
    const upload = { ...this.#bucket.at(key), UploadId };
    const done: CompletedPart[] = [];
    let sizeBytes = 0;
    try {
      for (let filled = part.byteLength; filled > 0; ) {
        const PartNumber = done.length + 1;
        const input = { ...upload, PartNumber, ...withChecksum(part.subarray(0, filled)) };
        const { ETag } = await request((tries) =>
          this.#send(new UploadPartCommand(input), input.Body, tries, options),
        );
        done.push({ PartNumber, ETag });
        sizeBytes += filled;
        filled = filled === part.byteLength ? await rest.readInto(part) : 0;
      }
      const input = { ...upload, MultipartUpload: { Parts: done }, ...conditionOf(ifAbsent) };
      await this.#complete(key, sizeBytes, input, signal);
      return sizeBytes;
    } catch (error) {
      // If the abort fails too, the uploaded parts remain until `abortOld` or a bucket lifecycle rule removes them.
      const abortSignal = AbortSignal.timeout(CLEANING_MS_MAX);
      const abort = (): Promise<unknown> =>
        client.send(new AbortMultipartUploadCommand(upload), { abortSignal });
      await this.#bucket.request(`${key} could not be aborted`, abortSignal, abort).catch(() => undefined);
      throw error;
    }
  }

  /** Completes the upload. If a retry fails, checks whether an earlier attempt already succeeded. */
  async #complete(
    key: string,
    sizeBytes: number,
    input: CompleteMultipartUploadCommandInput,
    signal: AbortSignal,
  ): Promise<void> {
    let tries = 0;
    try {
      await this.#bucket.request(`${key} could not be stored`, signal, async () => {
        tries += 1;
        const command = new CompleteMultipartUploadCommand(input);
        await this.#bucket.client.send(command, { abortSignal: signal, requestTimeout: IDLE_MS_MAX });
      });
    } catch (error) {
      if (signal.aborted || tries === 1) throw error;
      const stored = await this.#bucket.head(key, signal).catch(() => null);
      if (stored?.sizeBytes !== sizeBytes) throw error;
    }
  }

  /**
   * Aborts unfinished uploads of full backups. A crash can leave such uploads behind, and their parts cost money to
   * store. Checks only the first page of ListMultipartUploads results, and does nothing if that request fails.
   */
  async abortOld(signal: AbortSignal): Promise<void> {
    const { client, bucket: Bucket, prefix } = this.#bucket;
    const sinceMs = Date.now() - LEFTOVER_AGE_MS;
    try {
      const command = new ListMultipartUploadsCommand({ Bucket, Prefix: prefix + EPOCHS_PREFIX });
      const { Uploads = [] } = await client.send(command, { abortSignal: signal });
      for (const { Key = '', UploadId, Initiated } of Uploads) {
        // Abort only uploads of full backups, because other programs may use the same bucket.
        const isOurs = fullPartOf(Key) !== null;
        if (!isOurs || Initiated === undefined || Initiated.getTime() > sinceMs) continue;
        const abort = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        await client.send(abort, { abortSignal: signal });
      }
    } catch {
      throwIfAborted(signal);
    }
  }
}

/** Adds the checksum that buckets with Object Lock require. Uses Content-MD5, which all S3 servers support. */
function withChecksum(Body: Uint8Array) {
  const ContentMD5 = createHash('md5').update(Body).digest('base64');
  return { Body, ContentLength: Body.byteLength, ContentMD5 };
}

const conditionOf = (ifAbsent: boolean) => (ifAbsent ? { IfNoneMatch: '*' } : {});
