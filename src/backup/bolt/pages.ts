import {
  BUCKET_ELEMENT,
  corrupt,
  ELEMENT_BYTES,
  KEY_BYTES_MAX,
  PAGE_HEADER_BYTES,
  pageIdAt,
} from './format.ts';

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
  readonly #page: Buffer;
  /** The index at which this leaf starts within the page. It is 0 unless {@link after} skipped some elements. */
  readonly #first: number;
  readonly count: number;

  private constructor(page: Buffer, first: number, count: number) {
    this.#page = page;
    this.#first = first;
    this.count = count;
  }

  /** Parses a page. Throws a `BoltError` (`corrupt`) that mentions `name` if the page is invalid. */
  static parse(page: Buffer, count: number, name: string): Leaf {
    const usedBytes = checkElements(page, count, LEAF, name);
    return new Leaf(page.subarray(0, usedBytes), 0, count);
  }

  /** The used bytes of the page, or `null` if {@link after} has skipped some of the page's elements. */
  get wholePage(): Buffer | null {
    return this.#first === 0 ? this.#page : null;
  }

  get hasBuckets(): boolean {
    for (let index = 0; index < this.count; index += 1) if (this.isBucket(index)) return true;
    return false;
  }

  key(index: number): Buffer {
    return keyAt(this.#page, this.#element(index), LEAF);
  }

  value(index: number): Buffer {
    const element = this.#element(index);
    const start = element + this.#page.readUInt32LE(element + 4) + this.#page.readUInt32LE(element + 8);
    return this.#page.subarray(start, start + this.#page.readUInt32LE(element + 12));
  }

  isBucket(index: number): boolean {
    return (this.#page.readUInt32LE(this.#element(index)) & BUCKET_ELEMENT) !== 0;
  }

  /** Returns the index of the first element whose key is at least `key`, or `count` if there is none. */
  indexFrom(key: Uint8Array): number {
    let [low, high] = [0, this.count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKey(this.#page, this.#element(middle), LEAF, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a view of this leaf that skips the first `count` elements. */
  after(count: number): Leaf {
    return count === 0 ? this : new Leaf(this.#page, this.#first + count, this.count - count);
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

  /** Parses a page. Throws a `BoltError` (`corrupt`) that mentions `name` if the page is invalid. */
  static parse(page: Buffer, count: number, name: string): Branch {
    if (count === 0) throw corrupt(`${name} has no children`);
    checkElements(page, count, BRANCH, name);
    return new Branch(page, count);
  }

  key(index: number): Buffer {
    return keyAt(this.#page, elementAt(index), BRANCH);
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

function keyAt(page: Buffer, element: number, layout: ElementLayout): Buffer {
  const start = element + page.readUInt32LE(element + layout.position);
  return page.subarray(start, start + page.readUInt32LE(element + layout.keyBytes));
}

function compareKey(page: Buffer, element: number, layout: ElementLayout, other: Uint8Array): number {
  const start = element + page.readUInt32LE(element + layout.position);
  return compareBytes(
    page,
    start,
    start + page.readUInt32LE(element + layout.keyBytes),
    other,
    0,
    other.length,
  );
}

/** Validates a page's elements and returns how many bytes of the page are used. */
function checkElements(page: Buffer, count: number, layout: ElementLayout, name: string): number {
  const dataStart = elementAt(count);
  if (dataStart > page.length)
    throw corrupt(`${name} is too small for the ${count} elements that its header declares`);
  let [lastStart, lastEnd, dataEnd] = [0, 0, dataStart];
  for (let index = 0; index < count; index += 1) {
    const element = elementAt(index);
    const start = element + page.readUInt32LE(element + layout.position);
    const end = start + page.readUInt32LE(element + layout.keyBytes);
    const valueBytes = layout.valueBytes === null ? 0 : page.readUInt32LE(element + layout.valueBytes);
    if (end === start || end - start > KEY_BYTES_MAX) {
      throw corrupt(`element ${index} of ${name} has an invalid key length of ${end - start} bytes`);
    }
    if (start < dataEnd || end + valueBytes > page.length) {
      throw corrupt(`element ${index} of ${name} is out of bounds`);
    }
    if (index > 0 && compareBytes(page, lastStart, lastEnd, page, start, end) >= 0) {
      throw corrupt(`the keys of ${name} are not in order at element ${index}`);
    }
    lastStart = start;
    lastEnd = end;
    dataEnd = end + valueBytes;
  }
  return dataEnd;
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
