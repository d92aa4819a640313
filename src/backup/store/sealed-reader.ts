import { ArchiveError } from '../errors.ts';
import { ContentReader } from './content-reader.ts';
import {
  type ArchiveKey,
  decodeMark,
  type FrameMark,
  frameAt,
  GROWING_OVERHEAD_BYTES,
  MARK_BYTES,
  openSeal,
  plainSizeOf,
  SEAL_FRAME_BYTES,
  SEAL_HEADER_BYTES,
  SEAL_TAG_BYTES,
  type Seal,
} from './sealing.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  assertWithin,
  type ReadOptions,
  readRange,
} from './store-port.ts';

/** The number of decrypted frames (1 MiB each) to cache. Successive range reads often need the same frames. */
const FRAMES_KEPT = 16;
const FRAMES_AT_ONCE = 8;
const OBJECTS_KEPT = 64;
const NOTHING = new Uint8Array();

interface SealedObject {
  readonly seal: Seal;
  /** The plaintext size. */
  readonly sizeBytes: number;
}

/** Reads encrypted objects. Every frame is authenticated before any byte of it is returned. */
export class SealedReader {
  readonly #store: ArchiveStore;
  readonly #key: ArchiveKey;
  readonly #objects = new Map<string, SealedObject>();
  readonly #frames = new Map<string, Uint8Array>();

  constructor(store: ArchiveStore, key: ArchiveKey) {
    this.#store = store;
    this.#key = key;
  }

  read(name: string, options: ReadOptions): AsyncIterable<Uint8Array> {
    const { range, signal } = options;
    return range === undefined ? this.#readAll(name, options) : this.#readRange(name, range, signal);
  }

  /** Returns `null` if the object does not exist. */
  async open(name: string, signal: AbortSignal): Promise<SealedObject | null> {
    const stored = await this.#store.head(name, signal);
    if (stored === null) return null;
    const sealedBytes = stored.sizeBytes;
    const header = await this.#bytesAt(name, 0, Math.min(SEAL_HEADER_BYTES, sealedBytes), signal);
    const seal = openSeal(this.#key, name, header, this.#describe(name));
    const sizeBytes =
      seal.shape === 'whole' ? plainSizeOf(sealedBytes) : await this.#grownSize(name, sealedBytes, signal);
    if (sizeBytes === null)
      throw this.#corrupt(name, `${sealedBytes} bytes is not a valid size for an encrypted object`);
    return { seal, sizeBytes };
  }

  /** Evicts an object from the cache. Must be called whenever the object changes. */
  forget(name: string): void {
    this.#objects.delete(name);
    for (const frame of this.#frames.keys()) if (frame.startsWith(`${name}#`)) this.#frames.delete(frame);
  }

  /** Computes an appendable object's plaintext size from its last frame. If that frame is partial, scans all frames. */
  async #grownSize(name: string, sealedBytes: number, signal: AbortSignal): Promise<number> {
    const markAt = async (offset: number): Promise<FrameMark | null> =>
      offset < SEAL_HEADER_BYTES || offset + MARK_BYTES > sealedBytes
        ? null
        : decodeMark(await this.#bytesAt(name, offset, MARK_BYTES, signal));
    const last = await markAt(sealedBytes - MARK_BYTES);
    if (last !== null) {
      const first = await markAt(sealedBytes - last.lengthBytes - GROWING_OVERHEAD_BYTES);
      if (first !== null && isSame(first, last)) {
        return sealedBytes - SEAL_HEADER_BYTES - (last.number + 1) * GROWING_OVERHEAD_BYTES;
      }
    }
    let sizeBytes = 0;
    let offset = SEAL_HEADER_BYTES;
    for (let number = 0; ; number += 1) {
      const mark = await markAt(offset);
      if (mark?.number !== number) return sizeBytes;
      offset += mark.lengthBytes + GROWING_OVERHEAD_BYTES;
      if (offset > sealedBytes) return sizeBytes;
      sizeBytes += mark.lengthBytes;
    }
  }

  async *#readAll(name: string, options: ReadOptions): AsyncGenerator<Uint8Array> {
    const sealed = new ContentReader(this.#store.read(name, options));
    try {
      const header = await sealed.read(SEAL_HEADER_BYTES);
      const seal = openSeal(this.#key, name, header, this.#describe(name));
      const frames = seal.shape === 'whole' ? openWhole(seal, sealed) : openGrown(seal, sealed);
      for await (const { number, plain } of frames) {
        if (plain === null) throw this.#altered(name, number);
        yield plain;
      }
    } finally {
      await sealed.close();
    }
  }

  async *#readRange(
    name: string,
    range: NonNullable<ReadOptions['range']>,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const object = this.#objects.get(name) ?? (await this.open(name, signal));
    if (object === null) throw new ArchiveStoreError('not-found', `${this.#describe(name)} does not exist`);
    assertWithin(name, range, object.sizeBytes);
    const end = range.offset + range.length;
    if (object.seal.shape === 'growing') {
      yield* cutOut(this.#readAll(name, { signal }), range.offset, end);
      return;
    }
    keep(this.#objects, name, object, OBJECTS_KEPT);
    for (let offset = range.offset; offset < end; ) {
      const number = Math.floor(offset / SEAL_FRAME_BYTES);
      const count = Math.min(FRAMES_AT_ONCE, Math.ceil(end / SEAL_FRAME_BYTES) - number);
      for await (const frame of this.#framesFrom(name, object, { number, count }, signal)) {
        const part = frame.subarray(offset % SEAL_FRAME_BYTES).subarray(0, end - offset);
        offset += part.byteLength;
        yield part;
      }
    }
  }

  /** Yields the plaintext of up to `count` frames of a non-appendable object, with at most one request. */
  async *#framesFrom(
    name: string,
    { seal, sizeBytes }: SealedObject,
    { number: first, count }: { readonly number: number; readonly count: number },
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const kept = this.#frames.get(`${name}#${first}`);
    if (kept !== undefined) return yield kept;
    const plainBytes = Math.min(sizeBytes - first * SEAL_FRAME_BYTES, count * SEAL_FRAME_BYTES);
    const offset = frameAt(first);
    const range = { offset, length: plainBytes + count * SEAL_TAG_BYTES };
    const sealed = yield* gather(this.#store.read(name, { range, signal }), NOTHING);
    for (let number = first; number < first + count; number += 1) {
      const frame = sealed.subarray(frameAt(number) - offset, frameAt(number + 1) - offset);
      const plain = seal.open(number, frame, sizeBytes <= (number + 1) * SEAL_FRAME_BYTES);
      if (plain === null) {
        this.forget(name);
        throw this.#altered(name, number);
      }
      keep(this.#frames, `${name}#${number}`, plain, FRAMES_KEPT);
      yield plain;
    }
  }

  async #bytesAt(name: string, offset: number, length: number, signal: AbortSignal): Promise<Uint8Array> {
    return await readRange(this.#store, name, { offset, length }, signal);
  }

  #describe(name: string): string {
    return `${name} in ${this.#store.place}`;
  }

  #corrupt(name: string, problem: string): ArchiveError {
    return new ArchiveError('corrupt', `${this.#describe(name)} is damaged: ${problem}`);
  }

  #altered(name: string, number: number): ArchiveError {
    return this.#corrupt(name, `frame ${number} failed authentication (it was modified or moved)`);
  }
}

/** A decrypted frame. `plain` is `null` if the frame failed authentication. */
interface OpenedFrame {
  readonly number: number;
  readonly plain: Uint8Array | null;
}

async function* openWhole(seal: Seal, sealed: ContentReader): AsyncGenerator<OpenedFrame> {
  for (let [number, isLast] = [0, false]; !isLast; number += 1) {
    const bytes = yield* gather(sealed.parts(SEAL_FRAME_BYTES + SEAL_TAG_BYTES), { number, plain: NOTHING });
    isLast = await sealed.isAtEnd();
    yield { number, plain: seal.open(number, bytes, isLast) };
  }
}

/** Joins the parts, and yields `sign` meanwhile, so that no time limit takes a slow link for a dead one. */
async function* gather<T>(content: AsyncIterable<Uint8Array>, sign: T): AsyncGenerator<T, Buffer, undefined> {
  const parts: Uint8Array[] = [];
  for await (const part of content) if (parts.push(part) > 1) yield sign;
  return Buffer.concat(parts);
}

/** Decrypts an appendable object. Ignores a partially written final frame, which a crash can leave behind. */
async function* openGrown(seal: Seal, sealed: ContentReader): AsyncGenerator<OpenedFrame> {
  for (let number = 0; ; number += 1) {
    const begin = await sealed.read(MARK_BYTES);
    const mark = decodeMark(begin);
    const restBytes = (mark?.lengthBytes ?? 0) + SEAL_TAG_BYTES + MARK_BYTES;
    const rest = mark === null ? new Uint8Array() : await sealed.read(restBytes);
    const isTorn = begin.byteLength < MARK_BYTES || (mark !== null && rest.byteLength < restBytes);
    // Ignore an incomplete final frame. The first frame must be complete, though, because it authenticates the header.
    if (isTorn && number > 0) return;
    const end = decodeMark(rest.subarray(restBytes - MARK_BYTES));
    const isMarked = mark?.number === number && end !== null && isSame(mark, end);
    const bytes = rest.subarray(0, restBytes - MARK_BYTES);
    yield { number, plain: isMarked ? seal.open(number, bytes, false) : null };
  }
}

const isSame = (left: FrameMark, right: FrameMark): boolean =>
  left.lengthBytes === right.lengthBytes && left.number === right.number;

/** Yields the bytes of `content` from `offset` up to `end`. */
async function* cutOut(
  content: AsyncIterable<Uint8Array>,
  offset: number,
  end: number,
): AsyncGenerator<Uint8Array> {
  let at = 0;
  for await (const part of content) {
    const wanted = part.subarray(Math.max(0, offset - at), Math.max(0, end - at));
    at += part.byteLength;
    if (wanted.byteLength > 0) yield wanted;
    if (at >= end) return;
  }
}

/** Sets an entry. If the map then has more than `max` entries, removes the oldest. */
function keep<T>(entries: Map<string, T>, name: string, value: T, max: number): void {
  entries.delete(name);
  entries.set(name, value);
  const [oldest] = entries.keys();
  if (entries.size > max && oldest !== undefined) entries.delete(oldest);
}
