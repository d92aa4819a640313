import { assert } from '../../base/assert.ts';
import { corrupt, ELEMENT_BYTES, KEY_BYTES_MAX, PAGE_HEADER_BYTES } from './format.ts';
import type { Element, PageOutput } from './page-output.ts';
import type { Leaf } from './pages.ts';
import type { RightEdge } from './reader.ts';

/** The page fill factor. etcd uses the same value for sequential writes. */
const FILL = 0.9;
/** How full a source page must be to be copied verbatim, as a fraction of {@link FILL}. */
const WHOLE_FROM = 0.75;

/** Builds a B+ tree bottom-up. A new level is added when the top level grows to two pages. */
export class TreeWriter {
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

  /** Continues an existing tree. Only the last page of each level is rewritten. Call this method first. */
  resume({ branches, leaf }: RightEdge): void {
    if (leaf.hasBuckets) throw corrupt('found an unexpected nested bucket');
    for (const [number, branch] of branches.toReversed().entries()) {
      if (branch.count < 2) throw corrupt('a branch page has only one child');
      const level = this.#level(number);
      // Skip the last child. It will be rewritten, and the new page is added then.
      for (let index = 0; index < branch.count - 1; index += 1) {
        const key = branch.key(index);
        level.elements.push({ key, value: branch.child(index) });
        level.bytes += ELEMENT_BYTES + key.length;
      }
    }
    for (let index = 0; index < leaf.count; index += 1) this.append(leaf.key(index), leaf.value(index));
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
