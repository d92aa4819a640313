import {
  BUCKET_ELEMENT,
  corrupt,
  ELEMENT_BYTES,
  KEY_BYTES_MAX,
  nameOf,
  PAGE_HEADER_BYTES,
  pageIdAt,
} from './format.ts';
import type { TreePage } from './page-cache.ts';

/** Where an element header stores the key's position, the key's length and the value's length. */
interface ElementLayout {
  readonly position: number;
  readonly keyBytes: number;
  /** `null` for branch pages, which store no values. */
  readonly valueBytes: number | null;
}
const LEAF: ElementLayout = { position: 4, keyBytes: 8, valueBytes: 12 };
const BRANCH: ElementLayout = { position: 0, keyBytes: 4, valueBytes: null };

/**
 * The elements of a leaf page in key order. The page is validated when it is parsed, so the accessors need no checks.
 * Keys and values share memory with the page buffer. Copy a key or value before storing it long-term.
 */
export class Leaf {
  /** The page. Scans work on ranges of it, because a `Buffer` for each key and value would take most of their time. */
  readonly bytes: Buffer;
  /** The index at which this leaf starts within the page. It is 0 unless {@link after} skipped some elements. */
  readonly #first: number;
  readonly count: number;

  private constructor(bytes: Buffer, first: number, count: number) {
    this.bytes = bytes;
    this.#first = first;
    this.count = count;
  }

  /** Parses a page. Throws a `BoltError` (`corrupt`) if the page is invalid. */
  static parse(page: TreePage): Leaf {
    checkElements(page, LEAF);
    return new Leaf(page.bytes, 0, page.header.count);
  }

  /** The used bytes of the page, or `null` if {@link after} has skipped some of the page's elements. */
  get wholePage(): Buffer | null {
    if (this.#first > 0) return null;
    return this.bytes.subarray(0, this.count === 0 ? PAGE_HEADER_BYTES : this.valueEnd(this.count - 1));
  }

  get hasBuckets(): boolean {
    for (let index = 0; index < this.count; index += 1) if (this.isBucket(index)) return true;
    return false;
  }

  key(index: number): Buffer {
    return this.bytes.subarray(this.keyStart(index), this.valueStart(index));
  }

  value(index: number): Buffer {
    return this.bytes.subarray(this.valueStart(index), this.valueEnd(index));
  }

  keyStart(index: number): number {
    const element = this.#element(index);
    return element + uint32At(this.bytes, element + 4);
  }

  /** The value begins where the key ends. */
  valueStart(index: number): number {
    return this.keyStart(index) + uint32At(this.bytes, this.#element(index) + 8);
  }

  valueEnd(index: number): number {
    return this.valueStart(index) + uint32At(this.bytes, this.#element(index) + 12);
  }

  isBucket(index: number): boolean {
    return (uint32At(this.bytes, this.#element(index)) & BUCKET_ELEMENT) !== 0;
  }

  /** Like `this.key(index).compare(other)`, but faster. */
  compareKey(index: number, other: Uint8Array): number {
    return compareKey(this.bytes, this.#element(index), LEAF, other);
  }

  /** Returns the index of the first element whose key is at least `key`, or `count` if there is none. */
  indexFrom(key: Uint8Array): number {
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.compareKey(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a view of this leaf that skips the first `count` elements. */
  after(count: number): Leaf {
    return count === 0 ? this : new Leaf(this.bytes, this.#first + count, this.count - count);
  }

  #element(index: number): number {
    if (index < 0 || index >= this.count) throw new RangeError(`element ${index} of ${this.count}`);
    return elementAt(this.#first + index);
  }
}

/** A branch page, which stores the page ID and first key of each child. */
export class Branch {
  readonly #page: Buffer;
  readonly count: number;

  private constructor(page: Buffer, count: number) {
    this.#page = page;
    this.count = count;
  }

  /** Parses a page. Throws a `BoltError` (`corrupt`) if the page is invalid. */
  static parse(page: TreePage): Branch {
    if (page.header.count === 0) throw corrupt(`${nameOf(page.header)} has no children`);
    checkElements(page, BRANCH);
    return new Branch(page.bytes, page.header.count);
  }

  key(index: number): Buffer {
    const element = elementAt(index);
    const start = element + uint32At(this.#page, element + BRANCH.position);
    return this.#page.subarray(start, start + uint32At(this.#page, element + BRANCH.keyBytes));
  }

  /** Like `this.key(index).compare(other)`, but faster. */
  compareKey(index: number, other: Uint8Array): number {
    return compareKey(this.#page, elementAt(index), BRANCH, other);
  }

  child(index: number): number {
    return pageIdAt(this.#page, elementAt(index) + 8);
  }

  /** Returns the index of the only child that can contain `key`. */
  indexOf(key: Uint8Array): number {
    let [low, high] = [0, this.count - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.compareKey(middle, key) <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

const elementAt = (index: number): number => PAGE_HEADER_BYTES + index * ELEMENT_BYTES;

/** Faster than `readUInt32LE`, which validates its argument. */
const uint32At = (bytes: Buffer, at: number): number =>
  ((bytes[at] ?? 0) |
    ((bytes[at + 1] ?? 0) << 8) |
    ((bytes[at + 2] ?? 0) << 16) |
    ((bytes[at + 3] ?? 0) << 24)) >>>
  0;

function compareKey(page: Buffer, element: number, layout: ElementLayout, other: Uint8Array): number {
  const start = element + uint32At(page, element + layout.position);
  return compareBytes(page, start, start + uint32At(page, element + layout.keyBytes), other, 0, other.length);
}

function checkElements({ bytes: page, header }: TreePage, layout: ElementLayout): void {
  const { count } = header;
  const dataStart = elementAt(count);
  if (dataStart > page.length)
    throw corrupt(`${nameOf(header)} is too small for the ${count} elements that its header declares`);
  let lastStart = 0;
  let lastEnd = 0;
  let dataEnd = dataStart;
  for (let index = 0; index < count; index += 1) {
    const element = elementAt(index);
    const start = element + uint32At(page, element + layout.position);
    const end = start + uint32At(page, element + layout.keyBytes);
    const valueBytes = layout.valueBytes === null ? 0 : uint32At(page, element + layout.valueBytes);
    if (end === start || end - start > KEY_BYTES_MAX) {
      throw corrupt(
        `element ${index} of ${nameOf(header)} has an invalid key length of ${end - start} bytes`,
      );
    }
    if (start < dataEnd || end + valueBytes > page.length) {
      throw corrupt(`element ${index} of ${nameOf(header)} is out of bounds`);
    }
    if (index > 0 && compareBytes(page, lastStart, lastEnd, page, start, end) >= 0) {
      throw corrupt(`the keys of ${nameOf(header)} are not in order at element ${index}`);
    }
    lastStart = start;
    lastEnd = end;
    dataEnd = end + valueBytes;
  }
}

/** Compares two ranges of bytes. For short keys, a loop is faster than `Buffer.compare` and creates no garbage. */
function compareBytes(
  bytes: Uint8Array,
  start: number,
  end: number,
  other: Uint8Array,
  otherStart: number,
  otherEnd: number,
): number {
  const length = Math.min(end - start, otherEnd - otherStart);
  for (let index = 0; index < length; index += 1) {
    const difference = (bytes[start + index] ?? 0) - (other[otherStart + index] ?? 0);
    if (difference !== 0) return difference;
  }
  return end - start - (otherEnd - otherStart);
}
