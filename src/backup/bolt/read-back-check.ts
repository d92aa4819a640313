import { crc32 } from 'node:zlib';

/**
 * Tells whether a work file still holds the bytes that this process has just checked by their SHA-256. Without SHA
 * instructions, that takes an eighth of the time of a second SHA-256. It finds a wrong write and a changed file, but says
 * nothing about where the bytes came from, so it is never stored or sent.
 */
export class ReadBackCheck {
  #crc = 0;
  #sizeBytes = 0;

  /** Takes the file's next bytes. */
  update(bytes: Uint8Array): void {
    // zlib starts anew if it is given no memory.
    if (bytes.length > 0) this.#crc = crc32(bytes, this.#crc);
    this.#sizeBytes += bytes.length;
  }

  /** Takes the file's bytes as they pass. */
  async *following(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of chunks) {
      this.update(chunk);
      yield chunk;
    }
  }

  async matches(content: AsyncIterable<Uint8Array>): Promise<boolean> {
    const found = new ReadBackCheck();
    for await (const chunk of content) found.update(chunk);
    return found.#sizeBytes === this.#sizeBytes && found.#crc === this.#crc;
  }
}
