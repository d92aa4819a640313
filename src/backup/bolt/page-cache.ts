import { BoltError } from './bolt-error.ts';
import type { ReadableFile } from './file-port.ts';
import { corrupt, type Meta, PAGE_FLAG, type PageHeader, readPageHeader } from './format.ts';

/** The number of bytes read at a time, a multiple of every page size. Large reads speed up sequential scans. */
const BLOCK_BYTES = 64 * 1024;
/** The maximum number of cached blocks, which amounts to 8 MiB. */
const BLOCKS_MAX = 128;
/** How many blocks are read at once while the file is being read in order. */
const RUN_BLOCKS = 4;
/**
 * The size limit for a page, including its overflow pages. The limit is generous because one page can hold two values.
 * Each value can be as large as etcd's request limit (1.5 MiB by default).
 */
export const PAGE_BYTES_MAX = 128 * 1024 * 1024;

/** A branch or leaf page, including its overflow pages. */
export interface TreePage {
  readonly header: PageHeader;
  readonly bytes: Buffer;
}

export class PageCache {
  readonly #file: ReadableFile;
  readonly #meta: Meta;
  /** The cached blocks, keyed by block number, oldest first. */
  readonly #blocks = new Map<number, Buffer>();
  /**
   * The latest blocks of a scan. They bypass the cache, because a buffer that is kept for long can be freed only by a
   * full garbage collection. Those collections would take a third of the scan's time.
   */
  #run: { readonly first: number; readonly blocks: readonly Buffer[] } = { first: -1, blocks: [] };
  /** The block that was added to the cache last. */
  #newestBlock = -2;

  constructor(file: ReadableFile, meta: Meta) {
    this.#file = file;
    this.#meta = meta;
  }

  get pages(): number {
    return this.#meta.highWater;
  }

  get pageSizeBytes(): number {
    return this.#meta.pageSizeBytes;
  }

  /**
   * Returns a branch or leaf page. Cached pages are returned synchronously, because a promise per page would make scans
   * much slower. Fails with a {@link BoltError} if the page does not exist.
   */
  page(id: number): TreePage | Promise<TreePage> {
    if (!(id >= 2 && id < this.#meta.highWater)) {
      throw corrupt(
        `page ${id} is referenced but is out of range (the file has ${this.#meta.highWater} pages)`,
      );
    }
    const number = this.#blockOf(id);
    const block = this.#run.blocks[number - this.#run.first] ?? this.#blocks.get(number);
    return block === undefined ? this.#load(id) : this.#inBlock(id, block);
  }

  async #load(id: number): Promise<TreePage> {
    const number = this.#blockOf(id);
    const isScan = number === this.#newestBlock + 1 || number === this.#run.first + this.#run.blocks.length;
    const offset = number * BLOCK_BYTES;
    const sizeBytes = Math.min((isScan ? RUN_BLOCKS : 1) * BLOCK_BYTES, this.#endBytes - offset);
    const bytes = await this.#read(offset, sizeBytes);
    if (isScan) this.#run = { first: number, blocks: blocksOf(bytes) };
    else this.#remember(number, bytes);
    return await this.#inBlock(id, bytes.subarray(0, BLOCK_BYTES));
  }

  #remember(number: number, block: Buffer): void {
    this.#blocks.set(number, block);
    this.#newestBlock = number;
    const [oldest] = this.#blocks.keys();
    if (this.#blocks.size > BLOCKS_MAX && oldest !== undefined) this.#blocks.delete(oldest);
  }

  #inBlock(id: number, block: Buffer): TreePage | Promise<TreePage> {
    return this.pageAt(id, block, (id * this.pageSizeBytes) % BLOCK_BYTES);
  }

  /** Returns the page that begins at `start` in `block`. If the block ends before the page does, it is read again. */
  pageAt(id: number, block: Buffer, start: number): TreePage | Promise<TreePage> {
    const { pageSizeBytes, highWater } = this.#meta;
    const header = readPageHeader(block, start);
    if (header.id !== id) throw corrupt(`page ${id} has the wrong ID (${header.id}) in its header`);
    if (header.flags !== PAGE_FLAG.branch && header.flags !== PAGE_FLAG.leaf) {
      throw corrupt(`page ${id} is neither a branch nor a leaf (flags ${header.flags})`);
    }
    if (id + header.overflow >= highWater) {
      throw corrupt(`page ${id} has ${header.overflow} overflow pages, which extend past the last page`);
    }
    const sizeBytes = (header.overflow + 1) * pageSizeBytes;
    if (sizeBytes > PAGE_BYTES_MAX) {
      throw new BoltError(
        'page-too-large',
        `page ${id} has ${sizeBytes} bytes, but the limit is ${PAGE_BYTES_MAX} bytes`,
      );
    }
    if (start + sizeBytes <= block.length) {
      return { header, bytes: block.subarray(start, start + sizeBytes) };
    }
    return this.#read(id * pageSizeBytes, sizeBytes).then((bytes) => ({ header, bytes }));
  }

  get #endBytes(): number {
    return this.#meta.highWater * this.#meta.pageSizeBytes;
  }

  #blockOf(id: number): number {
    return Math.floor((id * this.#meta.pageSizeBytes) / BLOCK_BYTES);
  }

  #read(offset: number, sizeBytes: number): Promise<Buffer> {
    return this.fill(Buffer.allocUnsafeSlow(sizeBytes), offset);
  }

  /** Reads from the file, bypassing the cache. */
  async fill(bytes: Buffer, offset: number): Promise<Buffer> {
    const count = await this.#file.readAt(bytes, offset);
    if (count === bytes.length) return bytes;
    throw new BoltError('truncated', `the database ends unexpectedly at byte ${offset + count}`);
  }
}

function blocksOf(bytes: Buffer): readonly Buffer[] {
  return Array.from({ length: Math.ceil(bytes.length / BLOCK_BYTES) }, (_, index) =>
    bytes.subarray(index * BLOCK_BYTES, (index + 1) * BLOCK_BYTES),
  );
}
