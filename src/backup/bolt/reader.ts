import { BoltError } from './bolt-error.ts';
import { ChildPages } from './child-pages.ts';
import type { ReadableFile } from './file-port.ts';
import {
  BUCKET_HEADER_BYTES,
  corrupt,
  decodeMeta,
  META_BYTES,
  type Meta,
  nameOf,
  nameText,
  PAGE_FLAG,
  PAGE_HEADER_BYTES,
  PAGE_SIZES,
  pageIdAt,
  readPageHeader,
} from './format.ts';
import type { FreePages } from './free-pages.ts';
import { PageCache, type TreePage } from './page-cache.ts';
import { Branch, Leaf } from './pages.ts';

/** The maximum tree depth. Each level at least doubles the page count, so no real database is this deep. */
const DEPTH_MAX = 48;

/** A bbolt database. The reader takes no lock, so the file must not be written concurrently. */
export interface BoltDatabase {
  readonly pageSizeBytes: number;
  /** The total size of all used and free pages. The file may be larger. */
  readonly sizeBytes: number;
  /** The ID of the newest transaction with a complete meta page. */
  readonly transaction: bigint;
  /** The root bucket, which contains the top-level buckets. */
  readonly root: BoltBucket;
}

/** A sorted map of keys to values. */
export interface BoltBucket {
  readonly sequence: bigint;
  /**
   * Yields the non-empty leaf pages in key order, starting at the key `from`. Even if the file is corrupt, the yielded
   * keys are strictly increasing and the iteration terminates. Throws a {@link BoltError} on corruption.
   */
  leaves(from?: Uint8Array): AsyncGenerator<Leaf, void, undefined>;
  /** Returns `null` if the key does not exist or refers to a nested bucket. */
  get(key: Uint8Array): Promise<Buffer | null>;
  /** Returns the last key and its value, or `null` if the bucket is empty. */
  last(): Promise<{ readonly key: Buffer; readonly value: Buffer } | null>;
  rightEdge(): Promise<RightEdge>;
  /**
   * Like {@link leaves}, but much faster for many leaves. Each leaf is valid only until the next one is requested.
   * @param how.freePages if given, the branch keys are checked too, and each page of the tree is marked as used. Nested
   * buckets are not entered.
   */
  scan(how?: { readonly from: Uint8Array } | { readonly freePages: FreePages }): AsyncIterable<Leaf>;
  /** Returns a nested bucket, or `null` if it does not exist. Throws `corrupt` if `name` refers to a plain value. */
  bucket(name: Uint8Array): Promise<BoltBucket | null>;
}

/** The pages on the path to a tree's last key. */
export interface RightEdge {
  /** The branch pages, starting at the root. */
  readonly branches: readonly Branch[];
  readonly leaf: Leaf;
}

/** Throws a {@link BoltError} if the file is not a complete bbolt database. */
export async function openBolt(file: ReadableFile): Promise<BoltDatabase> {
  const meta = await readMeta(file);
  const sizeBytes = meta.highWater * meta.pageSizeBytes;
  if (!(sizeBytes <= file.sizeBytes)) {
    throw new BoltError('truncated', `the file has only ${file.sizeBytes} of ${sizeBytes} bytes`, {
      hint: 'The file is truncated. Download it again.',
    });
  }
  const pages = new PageCache(file, meta);
  return {
    pageSizeBytes: meta.pageSizeBytes,
    sizeBytes,
    transaction: meta.transaction,
    root: createBucket(pages, meta.rootPage, meta.rootSequence),
  };
}

/** Reads the newest valid meta page. One of the two meta pages may be partially written. */
async function readMeta(file: ReadableFile): Promise<Meta> {
  const head = Buffer.alloc(Math.min(file.sizeBytes, PAGE_HEADER_BYTES + META_BYTES));
  await file.readAt(head, 0);
  const first = decodeMeta(head);
  const found = first === null ? [] : [first];
  for (const pageSizeBytes of first === null ? PAGE_SIZES : [first.pageSizeBytes]) {
    if (pageSizeBytes + head.length > file.sizeBytes) break;
    await file.readAt(head, pageSizeBytes);
    const second = decodeMeta(head);
    if (second?.pageSizeBytes === pageSizeBytes) found.push(second);
  }
  const [newest] = found.toSorted((left, right) => (left.transaction > right.transaction ? -1 : 1));
  if (newest !== undefined) return newest;
  throw new BoltError('not-a-database', 'the file has no valid bbolt meta page', {
    hint: 'Specify an etcd backend file or snapshot. Decompress or decrypt the file first if necessary.',
  });
}

function createBucket(pages: PageCache, root: number | TreePage, sequence: bigint): BoltBucket {
  const leaves: BoltBucket['leaves'] = (from) => walk(pages, root, { from });
  const find = async (key: Uint8Array): Promise<{ readonly leaf: Leaf } | null> => {
    for await (const leaf of leaves(key)) return leaf.key(0).equals(key) ? { leaf } : null;
    return null;
  };
  return {
    sequence,
    leaves,
    scan: (how) => walk(pages, root, { ...how, levels: [] }),
    rightEdge: async () => await rightEdgeOf(pages, root),
    get: async (key) => {
      const found = await find(key);
      return found === null || found.leaf.isBucket(0) ? null : found.leaf.value(0);
    },
    last: async () => {
      const { leaf } = await rightEdgeOf(pages, root);
      if (leaf.count === 0) return null;
      return { key: leaf.key(leaf.count - 1), value: leaf.value(leaf.count - 1) };
    },
    bucket: async (name) => {
      const found = await find(name);
      if (found === null) return null;
      if (!found.leaf.isBucket(0)) throw corrupt(`${nameText(name)} is a plain value, not a bucket`);
      return parseBucket(pages, found.leaf.value(0), nameText(name));
    },
  };
}

/** A small bucket is stored inline, directly after its header, instead of in a separate page. */
function parseBucket(pages: PageCache, value: Buffer, name: string): BoltBucket {
  if (value.length < BUCKET_HEADER_BYTES) throw corrupt(`bucket ${name} has no header`);
  const sequence = value.readBigUInt64LE(8);
  const root = pageIdAt(value, 0);
  if (root !== 0) return createBucket(pages, root, sequence);
  const bytes = value.subarray(BUCKET_HEADER_BYTES);
  if (bytes.length < PAGE_HEADER_BYTES) throw corrupt(`bucket ${name} has no inline page`);
  const header = readPageHeader(bytes);
  if (header.flags !== PAGE_FLAG.leaf) throw corrupt(`the inline page of bucket ${name} is not a leaf`);
  return createBucket(pages, { header: { ...header, id: 0 }, bytes }, sequence);
}

/** A branch page and the index of the child that is being read. */
interface Step {
  readonly branch: Branch;
  index: number;
}

interface Walk {
  readonly from?: Uint8Array | undefined;
  /** The readers of a scan, by depth. Without them, pages come from the cache. */
  readonly levels?: ChildPages[];
  readonly freePages?: FreePages | undefined;
}

/**
 * Yields a tree's leaves in key order. The tree's depth and its number of leaf pages are limited, so that a corrupt
 * file cannot cause an endless loop. Throws if keys are out of order or a non-root leaf is empty.
 */
async function* walk(
  pages: PageCache,
  root: number | TreePage,
  { from, levels, freePages }: Walk,
): AsyncGenerator<Leaf, void, undefined> {
  const path: Step[] = [];
  const load = ({ branch, index }: Step): TreePage | Promise<TreePage> => {
    if (levels === undefined) return pages.page(branch.child(index));
    const level = levels[path.length] ?? new ChildPages(pages);
    levels[path.length] = level;
    return level.page(branch, index);
  };
  let next = typeof root === 'number' ? pages.page(root) : root;
  let seek = from;
  const previous = new LastKey();
  let pagesLeft = pages.pages;
  for (;;) {
    const page = next instanceof Promise ? await next : next;
    const { header } = page;
    if (page !== root) freePages?.markUsed(header.id, 1 + header.overflow);
    if (header.flags === PAGE_FLAG.branch) {
      if (path.length === DEPTH_MAX)
        throw corrupt(`the B+tree is more than ${DEPTH_MAX} levels deep at ${nameOf(header)}`);
      const branch = Branch.parse(page);
      const step = { branch, index: seek === undefined ? 0 : branch.indexOf(seek) };
      path.push(step);
      next = load(step);
      continue;
    }
    pagesLeft -= 1 + header.overflow;
    if (pagesLeft < 0) throw corrupt('the B+tree’s leaves span more pages than the file contains');
    const leaf = Leaf.parse(page);
    if (leaf.count === 0 && path.length > 0) throw corrupt(`${nameOf(header)} is empty`);
    if (leaf.count > 0) {
      if (previous.key !== null && leaf.compareKey(0, previous.key) <= 0)
        throw corrupt(`the keys of ${nameOf(header)} do not sort after the keys of the previous leaf`);
      if (freePages !== undefined && !areSeparated(path, previous.key, leaf.key(0)))
        throw corrupt(`a branch page has the wrong key for ${nameOf(header)}`);
      previous.copyFrom(leaf);
      const wanted = seek === undefined ? leaf : leaf.after(leaf.indexFrom(seek));
      if (wanted.count > 0) {
        seek = undefined;
        yield wanted;
      }
    }
    while ((path.at(-1)?.index ?? 0) + 1 === path.at(-1)?.branch.count) path.pop();
    const above = path.at(-1);
    if (above === undefined) return;
    above.index += 1;
    next = load(above);
  }
}

/** A copy of a leaf's last key, because a scan reuses the leaf's memory. */
class LastKey {
  key: Uint8Array | null = null;

  copyFrom(leaf: Leaf): void {
    const start = leaf.keyStart(leaf.count - 1);
    const length = leaf.valueStart(leaf.count - 1) - start;
    if (this.key?.length !== length) this.key = new Uint8Array(length);
    for (let index = 0; index < length; index += 1) this.key[index] = leaf.bytes[start + index] ?? 0;
  }
}

/**
 * Whether the branch keys above a leaf separate it from the previous leaf. A wrong branch key would send lookups to the
 * wrong leaf.
 */
function areSeparated(path: readonly Step[], previous: Uint8Array | null, first: Buffer): boolean {
  for (const { branch, index } of path.toReversed()) {
    if (branch.compareKey(index, first) > 0) return false;
    if (previous !== null && branch.compareKey(index, previous) <= 0) return false;
    if (index > 0) break;
  }
  return true;
}

async function rightEdgeOf(pages: PageCache, root: number | TreePage): Promise<RightEdge> {
  const branches: Branch[] = [];
  let next = root;
  for (let depth = 0; depth <= DEPTH_MAX; depth += 1) {
    const page: TreePage = typeof next === 'number' ? await pages.page(next) : next;
    if (page.header.flags === PAGE_FLAG.leaf) {
      const leaf = Leaf.parse(page);
      if (leaf.count === 0 && depth > 0) throw corrupt(`${nameOf(page.header)} is empty`);
      return { branches, leaf };
    }
    const branch = Branch.parse(page);
    branches.push(branch);
    next = branch.child(branch.count - 1);
  }
  throw corrupt(`the B+tree is more than ${DEPTH_MAX} levels deep`);
}
