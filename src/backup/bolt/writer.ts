import { assert } from '../../base/assert.ts';
import type { WritableFile } from './file-port.ts';
import {
  BUCKET_ELEMENT,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  encodeMeta,
  KEY_BYTES_MAX,
  type Meta,
  PAGE_FLAG,
  PAGE_HEADER_BYTES,
  writePageHeader,
} from './format.ts';
import type { Leaf } from './pages.ts';

/** The page fill factor. etcd uses the same value for sequential writes. */
const FILL = 0.9;
/** How full a source page must be to be copied verbatim, as a fraction of {@link FILL}. */
const WHOLE_FROM = 0.75;
/** Pages are buffered and written in chunks of this size. */
const PIECE_BYTES = 1024 * 1024;
/** The ID of the first B+ tree page, which follows the two meta pages and the freelist page. */
const FIRST_TREE_PAGE = 3;
const FREELIST_PAGE = 2;

/**
 * Writes a bbolt database sequentially, keeping only a few pages in memory. Keys are written in sorted order, each
 * branch page follows its children, and the meta pages are written last. The file is not a valid database until
 * {@link BoltWriter.finish} resolves.
 */
export class BoltWriter {
  readonly #output: PageOutput;
  readonly #buckets: { readonly name: Buffer; readonly root: number; readonly sequence: bigint }[] = [];
  #open: TreeWriter | null = null;

  constructor(file: WritableFile, pageSizeBytes: number) {
    this.#output = new PageOutput(file, pageSizeBytes);
  }

  /** Starts a top-level bucket, which receives all subsequent appends. Buckets may be started in any order. */
  begin(name: Uint8Array, sequence = 0n): void {
    const bucket = Buffer.from(name);
    assert(
      bucket.length > 0 && this.#buckets.every((known) => !known.name.equals(bucket)),
      'a new bucket needs a unique, non-empty name',
    );
    this.#close();
    this.#open = new TreeWriter(this.#output, 0);
    this.#buckets.push({ name: bucket, root: 0, sequence });
  }

  /** Keys must be ascending and 1 to 32768 bytes long. Do not modify `key` or `value` until the next {@link drain}. */
  append(key: Uint8Array, value: Uint8Array): void {
    assert(this.#open !== null, 'no bucket is open');
    this.#open.append(key, value);
  }

  /**
   * Appends all elements of a leaf, which must not contain buckets. A mostly full page is copied verbatim for speed.
   * Other pages are copied element by element, to avoid nearly empty pages in the output.
   */
  appendLeaf(leaf: Leaf): void {
    assert(this.#open !== null, 'no bucket is open');
    assert(!leaf.hasBuckets, 'the leaf must not contain buckets');
    this.#open.appendLeaf(leaf);
  }

  /** Flushes the completed chunks. Call this method regularly to keep memory use bounded. */
  async drain(): Promise<void> {
    await this.#output.drain(PIECE_BYTES);
  }

  /** Writes the remaining pages and the meta pages. The caller must sync the file. */
  async finish(): Promise<void> {
    this.#close();
    const root = new TreeWriter(this.#output, BUCKET_ELEMENT);
    for (const bucket of this.#buckets.toSorted((left, right) => Buffer.compare(left.name, right.name))) {
      const header = Buffer.alloc(BUCKET_HEADER_BYTES);
      header.writeBigUInt64LE(BigInt(bucket.root), 0);
      header.writeBigUInt64LE(bucket.sequence, 8);
      root.append(bucket.name, header);
    }
    await this.#output.finish(root.close());
  }

  #close(): void {
    if (this.#open === null) return;
    const bucket = this.#buckets.pop();
    assert(bucket !== undefined, 'the open bucket must be in the bucket list');
    this.#buckets.push({ ...bucket, root: this.#open.close() });
    this.#open = null;
  }
}

/** An element waiting to be written. `value` is the data in a leaf, or the child's page ID in a branch. */
interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array | number;
}

/** Builds a B+ tree bottom-up. A new level is added when the top level grows to two pages. */
class TreeWriter {
  readonly #output: PageOutput;
  readonly #elementFlags: number;
  readonly #limitBytes: number;
  #leaf: Element[] = [];
  #leafBytes = PAGE_HEADER_BYTES;
  #lastKey: Uint8Array | null = null;
  /** The unwritten elements of each branch level, lowest level first. */
  readonly #levels: { elements: Element[]; bytes: number }[] = [];

  constructor(output: PageOutput, elementFlags: number) {
    this.#output = output;
    this.#elementFlags = elementFlags;
    this.#limitBytes = Math.floor(output.pageSizeBytes * FILL);
  }

  append(key: Uint8Array, value: Uint8Array): void {
    assert(key.length > 0 && key.length <= KEY_BYTES_MAX, `invalid key length: ${key.length} bytes`);
    assert(this.#lastKey === null || Buffer.compare(this.#lastKey, key) < 0, 'keys must be in order');
    const bytes = ELEMENT_BYTES + key.length + value.length;
    const isFull = this.#leafBytes + bytes > this.#limitBytes;
    if (isFull && this.#leaf.length > 0) this.#flushLeaf();
    this.#leaf.push({ key, value });
    this.#leafBytes += bytes;
    this.#lastKey = key;
  }

  appendLeaf(leaf: Leaf): void {
    const page = leaf.wholePage;
    if (page === null || page.length < this.#limitBytes * WHOLE_FROM) {
      for (let index = 0; index < leaf.count; index += 1) this.append(leaf.key(index), leaf.value(index));
      return;
    }
    const key = leaf.key(0);
    assert(this.#lastKey === null || Buffer.compare(this.#lastKey, key) < 0, 'keys must be in order');
    if (this.#leaf.length > 0) this.#flushLeaf();
    this.#addChild(0, key, this.#output.copy(page, leaf.count));
    this.#lastKey = leaf.key(leaf.count - 1);
  }

  /** Writes the pending pages at every level of the tree, and returns the root page ID. */
  close(): number {
    if (this.#levels.length === 0) return this.#output.leaf(this.#leaf, this.#elementFlags);
    if (this.#leaf.length > 0) this.#flushLeaf();
    for (let level = 0; ; level += 1) {
      const { elements } = this.#level(level);
      const [only] = elements;
      if (level === this.#levels.length - 1 && elements.length === 1 && typeof only?.value === 'number') {
        return only.value;
      }
      this.#levels[level] = { elements: [], bytes: PAGE_HEADER_BYTES };
      this.#add(level + 1, elements);
    }
  }

  #flushLeaf(): void {
    const [first] = this.#leaf;
    assert(first !== undefined, 'a leaf must not be empty');
    const page = this.#output.leaf(this.#leaf, this.#elementFlags);
    [this.#leaf, this.#leafBytes] = [[], PAGE_HEADER_BYTES];
    this.#addChild(0, first.key, page);
  }

  /**
   * When a page fills up, its last element is moved to the next page. This gives every branch page at least two
   * children, which bbolt needs for rebalancing.
   */
  #addChild(number: number, key: Uint8Array, page: number): void {
    const level = this.#level(number);
    const bytes = ELEMENT_BYTES + key.length;
    const isFull = level.bytes + bytes > this.#limitBytes;
    if (isFull && level.elements.length > 3) {
      const full = level.elements.splice(0, level.elements.length - 1);
      level.bytes =
        PAGE_HEADER_BYTES +
        level.elements.reduce((sum, { key: held }) => sum + ELEMENT_BYTES + held.length, 0);
      this.#add(number + 1, full);
    }
    // Copy the key, because a slice would keep the entire source buffer in memory.
    level.elements.push({ key: Buffer.from(key), value: page });
    level.bytes += bytes;
  }

  /** Writes a branch page, and adds it to the level above. */
  #add(number: number, children: readonly Element[]): void {
    const [first] = children;
    assert(first !== undefined && children.length > 1, 'a branch page needs at least two children');
    this.#addChild(number, first.key, this.#output.branch(children));
  }

  #level(number: number): { elements: Element[]; bytes: number } {
    const known = this.#levels[number];
    if (known !== undefined) return known;
    const level = { elements: [], bytes: PAGE_HEADER_BYTES };
    this.#levels[number] = level;
    return level;
  }
}

/** Writes pages in page ID order. */
class PageOutput {
  readonly pageSizeBytes: number;
  readonly #file: WritableFile;
  #nextPage = FIRST_TREE_PAGE;
  #writtenBytes: number;
  /** The filled buffers that are waiting to be written. */
  #full: { readonly piece: Buffer; readonly bytes: number }[] = [];
  #fullBytes = 0;
  /** The buffers that have been written and can be reused. */
  readonly #free: Buffer[] = [];
  /** The current buffer. All bytes from offset `#pieceBytes` onward are zero. */
  #piece: Buffer;
  #pieceBytes = 0;

  constructor(file: WritableFile, pageSizeBytes: number) {
    this.#file = file;
    this.pageSizeBytes = pageSizeBytes;
    this.#writtenBytes = FIRST_TREE_PAGE * pageSizeBytes;
    this.#piece = Buffer.alloc(PIECE_BYTES);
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

  async drain(atLeastBytes: number): Promise<void> {
    if (this.#fullBytes < atLeastBytes) return;
    const full = this.#full;
    [this.#full, this.#fullBytes] = [[], 0];
    for (const { piece, bytes } of full) {
      await this.#file.writeAt(piece.subarray(0, bytes), this.#writtenBytes);
      this.#writtenBytes += bytes;
      if (piece.length === PIECE_BYTES) this.#free.push(piece);
    }
  }

  async finish(rootPage: number): Promise<void> {
    this.#closePiece(0);
    await this.drain(0);
    const freelist = Buffer.alloc(this.pageSizeBytes);
    writePageHeader(freelist, { id: FREELIST_PAGE, flags: PAGE_FLAG.freelist, count: 0, overflow: 0 });
    await this.#file.writeAt(freelist, FREELIST_PAGE * this.pageSizeBytes);
    for (const index of [0, 1]) {
      const meta: Meta = {
        pageSizeBytes: this.pageSizeBytes,
        rootPage,
        rootSequence: 0n,
        freelistPage: BigInt(FREELIST_PAGE),
        highWater: this.#nextPage,
        transaction: BigInt(index),
      };
      await this.#file.writeAt(encodeMeta(meta, index), index * this.pageSizeBytes);
    }
  }

  #allocate(bytes: number, flags: number, count: number): { readonly id: number; readonly page: Buffer } {
    const pages = Math.ceil(bytes / this.pageSizeBytes);
    const pageBytes = pages * this.pageSizeBytes;
    if (this.#pieceBytes + pageBytes > this.#piece.length) this.#closePiece(pageBytes);
    const page = this.#piece.subarray(this.#pieceBytes, this.#pieceBytes + pageBytes);
    const id = this.#nextPage;
    writePageHeader(page, { id, flags, count, overflow: pages - 1 });
    this.#pieceBytes += pageBytes;
    this.#nextPage += pages;
    return { id, page };
  }

  /** Queues the current buffer and starts a new buffer with room for at least `bytes`. */
  #closePiece(bytes: number): void {
    if (this.#pieceBytes > 0) {
      this.#full.push({ piece: this.#piece, bytes: this.#pieceBytes });
      this.#fullBytes += this.#pieceBytes;
    }
    const free = bytes <= PIECE_BYTES ? this.#free.pop() : undefined;
    this.#piece = free?.fill(0) ?? Buffer.alloc(Math.max(PIECE_BYTES, bytes));
    this.#pieceBytes = 0;
  }
}
