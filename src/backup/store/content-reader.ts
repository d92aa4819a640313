import { type ObjectContent, partsOf } from './store-port.ts';

/** Reads a stream in chunks of any requested size, regardless of the stream's own chunk boundaries. */
export class ContentReader {
  readonly #parts: AsyncGenerator<Uint8Array, void, undefined>;
  #rest: Uint8Array = new Uint8Array();

  constructor(content: ObjectContent) {
    this.#parts = partsOf(content);
  }

  /** Reads the next `bytesMax` bytes. Returns fewer bytes only at the end of the stream. */
  async read(bytesMax: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    for await (const part of this.parts(bytesMax)) parts.push(part);
    return parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts);
  }

  /** Fills `target` and returns the number of bytes read. Short reads occur only at the end of the stream. */
  async readInto(target: Uint8Array): Promise<number> {
    let filled = 0;
    while (filled < target.byteLength) {
      const part = await this.#next(target.byteLength - filled);
      if (part === null) break;
      target.set(part, filled);
      filled += part.byteLength;
    }
    return filled;
  }

  /** Returns the next `bytesMax` bytes without consuming them. */
  async peek(bytesMax: number): Promise<Buffer> {
    const bytes = Buffer.from(await this.read(bytesMax));
    this.unread(bytes);
    return bytes;
  }

  /** Puts bytes back, so that they are read next. */
  unread(bytes: Uint8Array): void {
    this.#rest = Buffer.concat([bytes, this.#rest]);
  }

  /** Yields the next `bytesMax` bytes, in the stream's own chunks. */
  async *parts(bytesMax = Number.POSITIVE_INFINITY): AsyncGenerator<Uint8Array, void, undefined> {
    for (let left = bytesMax; left > 0; ) {
      const part = await this.#next(left);
      if (part === null) return;
      left -= part.byteLength;
      yield part;
    }
  }

  /**
   * Yields the unread data in fixed-size frames. The last frame may be shorter. An empty stream yields one empty frame.
   */
  async *frames(frameBytes: number) {
    let bytes = await this.read(frameBytes);
    for (let number = 0; ; number += 1) {
      const next = bytes.byteLength === frameBytes ? await this.read(frameBytes) : new Uint8Array();
      const isLast = next.byteLength === 0;
      yield { number, bytes, isLast };
      if (isLast) return;
      bytes = next;
    }
  }

  /** Closes the stream and discards any unread data. Safe to call more than once. */
  async close(): Promise<void> {
    await this.#parts.return();
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#rest.byteLength === 0) {
      const { done, value } = await this.#parts.next();
      if (done === true) return true;
      this.#rest = value;
    }
    return false;
  }

  /** Returns up to `bytesMax` bytes, or `null` at the end of the stream. */
  async #next(bytesMax: number): Promise<Uint8Array | null> {
    if (this.#rest.byteLength === 0 && (await this.isAtEnd())) return null;
    const part = this.#rest.subarray(0, bytesMax);
    this.#rest = this.#rest.subarray(part.byteLength);
    return part;
  }
}
