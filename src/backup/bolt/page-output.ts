import { assert } from '../../base/assert.ts';
import type { WritableFile } from './file-port.ts';
import { ELEMENT_BYTES, PAGE_FLAG, PAGE_HEADER_BYTES, writePageHeader } from './format.ts';
import type { FreePages } from './free-pages.ts';

/** Pages are buffered and written in chunks of this size. */
const PIECE_BYTES = 1024 * 1024;

/** An element waiting to be written. In a leaf, `value` is the data. In a branch, it is the child's page ID. */
export interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array | number;
}

/** A run of consecutive pages in the file. */
interface Extent {
  readonly offset: number;
  bytes: number;
}

/** Allocates, encodes and writes pages. The file grows only if the content does not fit into free pages. */
export class PageOutput {
  readonly pageSizeBytes: number;
  readonly #file: WritableFile;
  readonly #freePages: FreePages | undefined;
  #highWater: number;
  /** The filled buffers that are waiting to be written. */
  readonly #full: { readonly piece: Buffer; readonly extents: readonly Extent[] }[] = [];
  /** The buffers that have been written and can be reused. */
  readonly #spare: Buffer[] = [];
  /** The current buffer. All bytes from offset `#pieceBytes` onward are zero. */
  #piece: Buffer = Buffer.alloc(0);
  #pieceBytes = 0;
  /** Where the pages in the current buffer belong in the file. */
  #extents: Extent[] = [];

  constructor(file: WritableFile, pageSizeBytes: number, highWater: number, freePages?: FreePages) {
    this.#file = file;
    this.pageSizeBytes = pageSizeBytes;
    this.#highWater = highWater;
    this.#freePages = freePages;
  }

  /** The highest allocated page ID plus one. */
  get highWater(): number {
    return this.#highWater;
  }

  emptyFreelist(): number {
    return this.#allocate(PAGE_HEADER_BYTES, PAGE_FLAG.freelist, 0).id;
  }

  leaf(elements: readonly Element[], elementFlags: number): number {
    const bytes = elements.reduce((sum, { key, value }) => {
      assert(typeof value !== 'number', 'a leaf element must hold a value');
      return sum + ELEMENT_BYTES + key.length + value.length;
    }, PAGE_HEADER_BYTES);
    const { id, page } = this.#allocate(bytes, PAGE_FLAG.leaf, elements.length);
    let end = PAGE_HEADER_BYTES + elements.length * ELEMENT_BYTES;
    for (const [index, { key, value }] of elements.entries()) {
      assert(typeof value !== 'number', 'a leaf element must hold a value');
      const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
      page.writeUInt32LE(elementFlags, element);
      page.writeUInt32LE(end - element, element + 4);
      page.writeUInt32LE(key.length, element + 8);
      page.writeUInt32LE(value.length, element + 12);
      page.set(key, end);
      page.set(value, end + key.length);
      end += key.length + value.length;
    }
    return id;
  }

  /** Copies a leaf page of another database. */
  copy(used: Buffer, count: number): number {
    const { id, page } = this.#allocate(used.length, PAGE_FLAG.leaf, count);
    used.copy(page, PAGE_HEADER_BYTES, PAGE_HEADER_BYTES);
    return id;
  }

  branch(children: readonly Element[]): number {
    const bytes = children.reduce((sum, { key }) => sum + ELEMENT_BYTES + key.length, PAGE_HEADER_BYTES);
    const { id, page } = this.#allocate(bytes, PAGE_FLAG.branch, children.length);
    let end = PAGE_HEADER_BYTES + children.length * ELEMENT_BYTES;
    for (const [index, { key, value }] of children.entries()) {
      assert(typeof value === 'number', 'a branch element must hold a page ID');
      const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
      page.writeUInt32LE(end - element, element);
      page.writeUInt32LE(key.length, element + 4);
      page.writeBigUInt64LE(BigInt(value), element + 8);
      page.set(key, end);
      end += key.length;
    }
    return id;
  }

  /** Writes the filled buffers. */
  async drain(): Promise<void> {
    for (const { piece, extents } of this.#full.splice(0)) {
      let start = 0;
      for (const { offset, bytes } of extents) {
        await this.#file.writeAt(piece.subarray(start, start + bytes), offset);
        start += bytes;
      }
      if (piece.length === PIECE_BYTES) this.#spare.push(piece);
    }
  }

  /** Writes all remaining pages. */
  async flush(): Promise<void> {
    this.#replacePiece(Buffer.alloc(0));
    await this.drain();
  }

  #allocate(bytes: number, flags: number, count: number): { readonly id: number; readonly page: Buffer } {
    const pages = Math.ceil(bytes / this.pageSizeBytes);
    const pageBytes = pages * this.pageSizeBytes;
    if (this.#pieceBytes + pageBytes > this.#piece.length) {
      const spare = pageBytes <= PIECE_BYTES ? this.#spare.pop() : undefined;
      this.#replacePiece(spare?.fill(0) ?? Buffer.alloc(Math.max(PIECE_BYTES, pageBytes)));
    }
    const page = this.#piece.subarray(this.#pieceBytes, this.#pieceBytes + pageBytes);
    const id = this.#freePages?.take(pages) ?? this.#highWater;
    writePageHeader(page, { id, flags, count, overflow: pages - 1 });
    this.#pieceBytes += pageBytes;
    this.#highWater = Math.max(this.#highWater, id + pages);
    const [last, offset] = [this.#extents.at(-1), id * this.pageSizeBytes];
    if (last !== undefined && last.offset + last.bytes === offset) last.bytes += pageBytes;
    else this.#extents.push({ offset, bytes: pageBytes });
    return { id, page };
  }

  /** Queues the current buffer and continues with `next`. */
  #replacePiece(next: Buffer): void {
    if (this.#pieceBytes > 0) this.#full.push({ piece: this.#piece, extents: this.#extents });
    [this.#piece, this.#pieceBytes, this.#extents] = [next, 0, []];
  }
}
