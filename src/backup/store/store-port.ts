import { assert } from '../../base/assert.ts';
import { CodedError } from '../../base/errors.ts';
import type { StoreCapabilities } from '../../protocol/stores/capabilities.ts';

/**
 * Stores an archive's named, write-once objects. The store does not validate content, because readers verify the hashes
 * that are embedded in every object.
 *
 * All methods may be called concurrently. They reject with an {@link ArchiveStoreError} (`aborted` if cancelled).
 */
export interface ArchiveStore {
  /** The directory or URL to show in messages, without credentials. */
  readonly place: string;
  readonly capabilities: StoreCapabilities;
  /**
   * Stores an object atomically and durably. A failed call may still have stored the complete object, for example if
   * the response was lost. Errors thrown by `content` are propagated.
   *
   * If `ifAbsent` is set and the key is already taken, the call rejects with `exists`. If several calls race for the
   * same key with `ifAbsent`, only one succeeds.
   */
  put(key: string, content: ObjectContent, options: PutOptions): Promise<StoredObject>;
  /**
   * Streams an object or a byte range. The first iteration rejects with `not-found` if the object does not exist. An empty
   * part shows that bytes are arriving which cannot be passed on yet.
   */
  read(key: string, options: ReadOptions): AsyncIterable<Uint8Array>;
  /** `null` if there is no such object. */
  head(key: string, signal: AbortSignal): Promise<StoredObject | null>;
  /** Lists the objects whose keys start with `prefix`, in bytewise order. Skips keys up to and including `after`. */
  list(prefix: string, options: ListOptions): AsyncIterable<ListedObject>;
  /** Safe to call more than once. */
  remove(key: string, signal: AbortSignal): Promise<void>;
  /** Removes up to {@link PAGE_KEYS_MAX} objects in any order. Absent if that is no quicker than one by one. */
  readonly removeAll?: ((keys: readonly string[], signal: AbortSignal) => Promise<void>) | undefined;
  /** Only in a view from `passingOver`: the objects and folders that it could not read, with the reason. */
  readonly unread?: ReadonlyMap<string, string> | undefined;
  /** The API for appendable objects, or `null` if the store (such as S3) does not support appending. */
  readonly growing: GrowingObjects | null;
}

export type ObjectContent = Uint8Array | AsyncIterable<Uint8Array>;
export interface PutOptions {
  readonly ifAbsent: boolean;
  /** Called whenever some bytes have left. A slow store takes its content in parts that are far larger. */
  readonly onSent?: (() => void) | undefined;
  readonly signal: AbortSignal;
}
export interface ReadOptions {
  readonly range?: { readonly offset: number; readonly length: number };
  /** A small object's {@link ListedObject.version}. A store that has read this version may answer from memory. */
  readonly version?: string | undefined;
  readonly signal: AbortSignal;
}
export interface ListOptions {
  readonly after?: string;
  /** How many keys the caller expects to take. It only sets the size of the first request. */
  readonly expected?: number | undefined;
  /** Asks for {@link ListedObject.unreadable}. Otherwise a folder that cannot be read fails the listing. */
  readonly marksUnreadable?: boolean;
  readonly signal: AbortSignal;
}
/** The optional fields are present if the store lists them at no cost. */
export interface ListedObject {
  readonly key: string;
  readonly sizeBytes?: number | undefined;
  /** By the store's own clock. */
  readonly storedAtMs?: number | undefined;
  /** Of a small object. It changes whenever the object does. */
  readonly version?: string | undefined;
  /** Why a directory cannot read this file, or this folder, whose key ends with a slash. */
  readonly unreadable?: ArchiveStoreError;
}
export interface StoredObject extends ListedObject {
  readonly sizeBytes: number;
}

export interface GrowingObjects {
  /** Durably creates an object whose initial bytes are `first`. Rejects with `exists` if the key is taken. */
  create(key: string, first: Uint8Array, signal: AbortSignal): Promise<GrowingObject>;
}
/**
 * An appendable object. Readers see all durable bytes and may also see bytes that are not yet durable. After a crash,
 * the durable bytes may be followed by garbage.
 */
export interface GrowingObject {
  /**
   * Resolves once the bytes are durable. After a failure, the object's length is unknown, so all later calls also
   * reject. Calls must not overlap.
   */
  append(bytes: Uint8Array): Promise<void>;
  /** Safe to call more than once. */
  close(): Promise<void>;
}

/** A request to the archive storage failed. */
export class ArchiveStoreError extends CodedError<
  | 'not-found'
  /** An object with this key already exists. */
  | 'exists'
  /** No space is left. */
  | 'full'
  /** The store denied access. */
  | 'denied'
  /** The store is unreachable or returned an error. A retry may succeed. */
  | 'unavailable'
  /** The location does not exist or cannot hold an archive. */
  | 'unsuitable'
  /** The caller has cancelled the call. */
  | 'aborted'
> {}

export function throwIfAborted(signal: AbortSignal): void {
  if (signal.aborted) throw new ArchiveStoreError('aborted', 'the archive request was aborted');
}

/** The number of keys that S3 lists or deletes in one request. */
export const PAGE_KEYS_MAX = 1000;

/** Where objects cannot grow, the segments are many, small and final. Readers then fetch several ahead, into memory. */
export const readsAhead = ({ growing, capabilities }: ArchiveStore): boolean =>
  growing === null && capabilities.callsAtOnce > 1;

export const isNotFound = (error: unknown): error is ArchiveStoreError =>
  error instanceof ArchiveStoreError && error.code === 'not-found';

/** Removes objects with as few requests as the store allows, and yields how many each has removed. */
export async function* removeObjects(
  store: ArchiveStore,
  keys: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<number, void, undefined> {
  const size = store.removeAll === undefined ? 1 : PAGE_KEYS_MAX;
  for (let at = 0; at < keys.length; at += size) {
    const some = keys.slice(at, at + size);
    if (some.length > 1) await store.removeAll?.(some, signal);
    else for (const key of some) await store.remove(key, signal);
    yield some.length;
  }
}

const KEY_CHARACTERS_MAX = 512;
const KEY = /^[a-z0-9][a-z0-9._-]*(\/[a-z0-9][a-z0-9._-]*)*$/;

export const isKey = (text: string): boolean => text.length <= KEY_CHARACTERS_MAX && KEY.test(text);

/** Asserts that an object key is valid, which prevents path traversal. Keys never come from user input. */
export function assertKey(key: string): void {
  assert(isKey(key), `invalid object key: ${JSON.stringify(key)}`);
}

/** @throws {@link ArchiveStoreError} `not-found` if the range extends past the end of the object */
export function assertWithin(key: string, range: ReadOptions['range'], sizeBytes: number): void {
  if (range === undefined) return;
  assert(
    range.offset >= 0 && range.length >= 0,
    `invalid range of ${range.length} bytes at offset ${range.offset}`,
  );
  if (range.offset + range.length <= sizeBytes) return;
  const end = range.offset + range.length;
  throw new ArchiveStoreError(
    'not-found',
    `${key} has ${sizeBytes} bytes, but the requested range ends at byte ${end}`,
  );
}

/**
 * Reads an entire object. Rejects with `not-found` if the object is missing, and with `unsuitable` if the object is
 * larger than `bytesMax`.
 */
export async function readWhole(
  store: ArchiveStore,
  key: string,
  { bytesMax, ...options }: ReadOptions & { readonly bytesMax: number },
): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of store.read(key, options)) {
    sizeBytes += part.byteLength;
    if (sizeBytes > bytesMax) {
      throw new ArchiveStoreError(
        'unsuitable',
        `${key} in ${store.place} exceeds the limit of ${bytesMax} bytes`,
      );
    }
    parts.push(part);
  }
  return Buffer.concat(parts, sizeBytes);
}

/** Rejects with `not-found` if the object is missing, or ends too early. */
export async function readRange(
  store: ArchiveStore,
  key: string,
  { offset, length }: NonNullable<ReadOptions['range']>,
  signal: AbortSignal,
): Promise<Buffer> {
  return await readWhole(store, key, { range: { offset, length }, bytesMax: length, signal });
}

/** Returns the content as a stream, even if it was passed as a buffer. */
export async function* partsOf(content: ObjectContent): AsyncGenerator<Uint8Array, void, undefined> {
  if (content instanceof Uint8Array) yield content;
  else yield* content;
}
