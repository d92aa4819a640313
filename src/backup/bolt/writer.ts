import { assert } from '../../base/assert.ts';
import type { EditableFile, WritableFile } from './file-port.ts';
import {
  BUCKET_ELEMENT,
  BUCKET_HEADER_BYTES,
  corrupt,
  encodeMeta,
  META_PAGES,
  type Meta,
  nameText,
} from './format.ts';
import type { FreePages } from './free-pages.ts';
import { PageOutput } from './page-output.ts';
import type { Leaf } from './pages.ts';
import { type BoltDatabase, openBolt } from './reader.ts';
import { TreeWriter } from './tree-writer.ts';

/** The page ID that means "no freelist", as in etcd's own files. bbolt then scans for free pages on opening. */
const NO_FREELIST = 2n ** 64n - 1n;

/** A database that is being edited in place. */
interface Original {
  readonly file: EditableFile;
  readonly database: BoltDatabase;
  readonly freePages: FreePages | undefined;
}

/**
 * Writes a bbolt database, keeping only a few pages in memory. Keys are written in sorted order, each branch page
 * follows its children, and the meta pages are written last. A new file is not a valid database until
 * {@link BoltWriter.finish} resolves.
 */
export class BoltWriter {
  readonly #file: WritableFile;
  readonly #original: Original | undefined;
  readonly #output: PageOutput;
  readonly #freelistPage: bigint;
  /** Maps the name of each finished bucket (in latin1) to its entry in the root bucket. */
  readonly #buckets = new Map<string, Buffer>();
  #open: { readonly name: string; readonly sequence: bigint; readonly tree: TreeWriter } | null = null;

  /** Starts a new database in an empty file. Only {@link edit} passes `original`. */
  constructor(file: WritableFile, pageSizeBytes: number, original?: Original) {
    this.#file = file;
    this.#original = original;
    const highWater = original === undefined ? META_PAGES : original.database.sizeBytes / pageSizeBytes;
    this.#output = new PageOutput(file, pageSizeBytes, highWater, original?.freePages);
    this.#freelistPage = original === undefined ? BigInt(this.#output.emptyFreelist()) : NO_FREELIST;
  }

  /**
   * Edits a database in place, and drops any bytes after its last page. Buckets are kept unless they are replaced with
   * {@link begin}. Pages in use are never overwritten, so an open reader continues to see the old content. The file is
   * not synced between writes, so a crash can corrupt it. Only edit a copy that can be discarded.
   * @param freePages the pages to fill before the file grows. Consecutive edits can share this object.
   */
  static async edit(file: EditableFile, freePages?: FreePages): Promise<BoltWriter> {
    const database = await openBolt(file);
    return new BoltWriter(file, database.pageSizeBytes, { file, database, freePages });
  }

  /** Starts an empty top-level bucket, which receives all subsequent appends. Buckets may be started in any order. */
  begin(name: Uint8Array, sequence = 0n): void {
    this.#close();
    const text = Buffer.from(name).toString('latin1');
    assert(text !== '' && !this.#buckets.has(text), 'a new bucket needs a unique, non-empty name');
    this.#open = { name: text, sequence, tree: new TreeWriter(this.#output, 0) };
  }

  /** Like {@link begin}, but keeps the bucket's existing entries. New keys must sort after the existing keys. */
  async extend(name: Uint8Array): Promise<void> {
    const bucket = (await this.#original?.database.root.bucket(name)) ?? null;
    this.begin(name, bucket?.sequence);
    if (bucket !== null) this.#open?.tree.resume(await bucket.rightEdge());
  }

  /** Keys must be ascending and 1 to 32768 bytes long. Do not modify `key` or `value` until the next {@link drain}. */
  append(key: Uint8Array, value: Uint8Array): void {
    assert(this.#open !== null, 'no bucket is open');
    this.#open.tree.append(key, value);
  }

  /**
   * Appends all elements of a leaf, which must not contain buckets. A mostly full page is copied verbatim for speed.
   * Other pages are copied element by element, to avoid nearly empty pages in the output.
   */
  appendLeaf(leaf: Leaf): void {
    assert(this.#open !== null, 'no bucket is open');
    assert(!leaf.hasBuckets, 'the leaf must not contain buckets');
    this.#open.tree.appendLeaf(leaf);
  }

  /** Flushes the completed chunks. Call this method regularly to keep memory use bounded. */
  async drain(): Promise<void> {
    await this.#output.drain();
  }

  /** Writes the remaining pages and the meta pages. The caller must sync the file. */
  async finish(): Promise<void> {
    this.#close();
    const rootPage = await this.#writeRoot();
    await this.#output.flush();
    const { pageSizeBytes, highWater } = this.#output;
    for (let index = 0; index < META_PAGES; index += 1) {
      const meta: Meta = {
        pageSizeBytes,
        rootPage,
        rootSequence: 0n,
        freelistPage: this.#freelistPage,
        highWater,
        transaction: BigInt(index),
      };
      await this.#file.writeAt(encodeMeta(meta, index), index * pageSizeBytes);
    }
    await this.#original?.file.truncate(highWater * pageSizeBytes);
  }

  async #writeRoot(): Promise<number> {
    for await (const leaf of this.#original?.database.root.leaves() ?? []) {
      for (let index = 0; index < leaf.count; index += 1) {
        if (!leaf.isBucket(index)) throw corrupt(`${nameText(leaf.key(index))} is not a bucket`);
        const name = leaf.key(index).toString('latin1');
        if (!this.#buckets.has(name)) this.#buckets.set(name, leaf.value(index));
      }
    }
    const root = new TreeWriter(this.#output, BUCKET_ELEMENT);
    for (const [name, entry] of [...this.#buckets].toSorted(([left], [right]) => (left < right ? -1 : 1))) {
      root.append(Buffer.from(name, 'latin1'), entry);
    }
    return root.close();
  }

  #close(): void {
    if (this.#open === null) return;
    const { name, sequence, tree } = this.#open;
    const header = Buffer.alloc(BUCKET_HEADER_BYTES);
    header.writeBigUInt64LE(BigInt(tree.close()), 0);
    header.writeBigUInt64LE(sequence, 8);
    this.#buckets.set(name, header);
    this.#open = null;
  }
}
