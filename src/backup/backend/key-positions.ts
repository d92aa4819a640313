/** Marks a key that has no position assigned. */
export const NO_POSITION = 0xffff_ffff;

/** Maps etcd keys to their record positions in the database. Uses far less memory than a `Map` of strings. */
export class KeyPositions {
  /** The bytes of all keys, concatenated. */
  #bytes = Buffer.allocUnsafeSlow(64 * 1024);
  #count = 0;
  /** Parallel arrays with one entry per key: the end offset in `#bytes`, the hash and the record position. */
  #ends = new Uint32Array(1024);
  #hashes = new Uint32Array(1024);
  #positions = new Uint32Array(1024);
  /** A linear-probing hash table, at most half full. Each entry is a key's index plus 1, so 0 means empty. */
  #slots = new Uint32Array(2048);

  /** Keys get their indexes in the order in which they are added. */
  get count(): number {
    return this.#count;
  }

  /** The total size of all keys. */
  get sizeBytes(): number {
    return this.#end(this.#count - 1);
  }

  /**
   * Returns the key's index. A new key is added with {@link NO_POSITION}. Always pass the same `hash` for the same key.
   */
  add(key: Buffer, hash: number): number {
    const slot = this.#slotOf(key, hash);
    const known = this.#slots[slot] ?? 0;
    if (known !== 0) return known - 1;
    const number = this.#count;
    this.#makeRoom(key.length);
    const start = this.sizeBytes;
    key.copy(this.#bytes, start);
    this.#count += 1;
    this.#ends[number] = start + key.length;
    this.#hashes[number] = hash;
    this.#positions[number] = NO_POSITION;
    this.#slots[slot] = number + 1;
    if (this.#count * 2 > this.#slots.length) this.#rehash();
    return number;
  }

  /** Returns the key's index, or -1 if the key is not in the map. */
  find(key: Buffer, hash: number): number {
    return (this.#slots[this.#slotOf(key, hash)] ?? 0) - 1;
  }

  positionOf(number: number): number {
    return this.#positions[number] ?? NO_POSITION;
  }

  set(number: number, position: number): void {
    this.#positions[number] = position;
  }

  /** Returns the position of each key, by its index. */
  positions(): Uint32Array {
    return this.#positions.subarray(0, this.#count);
  }

  /** Returns the positions of the keys that have one, in the order of the keys. */
  sortedPositions(): Uint32Array {
    const numbers = new Uint32Array(this.#count).map((_, number) => number);
    const bytes = this.#bytes;
    numbers.sort((left, right) =>
      bytes.compare(bytes, this.#end(right - 1), this.#end(right), this.#end(left - 1), this.#end(left)),
    );
    return numbers.map((number) => this.positionOf(number)).filter((position) => position !== NO_POSITION);
  }

  /** Finds the hash table entry for the key. If the key is absent, finds the empty entry in which to insert it. */
  #slotOf(key: Buffer, hash: number): number {
    const last = this.#slots.length - 1;
    let slot = slotOfHash(hash, this.#slots.length);
    for (let known = this.#slots[slot] ?? 0; known !== 0; known = this.#slots[slot] ?? 0) {
      if (this.#hashes[known - 1] === hash && this.#isKey(known - 1, key)) return slot;
      slot = (slot + 1) & last;
    }
    return slot;
  }

  #isKey(number: number, key: Buffer): boolean {
    const [start, end] = [this.#end(number - 1), this.#end(number)];
    return end - start === key.length && this.#bytes.compare(key, 0, key.length, start, end) === 0;
  }

  #end(number: number): number {
    return number < 0 ? 0 : (this.#ends[number] ?? 0);
  }

  #makeRoom(keyBytes: number): void {
    const wanted = this.sizeBytes + keyBytes;
    if (wanted > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(wanted, this.#bytes.length * 2));
      this.#bytes.copy(larger, 0, 0, this.sizeBytes);
      this.#bytes = larger;
    }
    if (this.#count < this.#ends.length) return;
    [this.#ends, this.#hashes, this.#positions] = [
      doubled(this.#ends),
      doubled(this.#hashes),
      doubled(this.#positions),
    ];
  }

  #rehash(): void {
    const slots = new Uint32Array(this.#slots.length * 2);
    for (let number = 0; number < this.#count; number += 1) {
      let slot = slotOfHash(this.#hashes[number] ?? 0, slots.length);
      while (slots[slot] !== 0) slot = (slot + 1) & (slots.length - 1);
      slots[slot] = number + 1;
    }
    this.#slots = slots;
  }
}

/** Hashes a key with FNV-1a. A weak hash is enough, because it only has to spread keys evenly. */
export function hashOf(key: Buffer): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < key.length; index += 1) hash = Math.imul(hash ^ (key[index] ?? 0), 0x01000193);
  return hash >>> 0;
}

/** Uses multiplicative hashing because all keys in this table may share the same low hash bits. */
function slotOfHash(hash: number, slots: number): number {
  return Math.imul(hash, 0x9e3779b1) >>> (32 - Math.log2(slots));
}

function doubled(array: Uint32Array<ArrayBuffer>): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(array.length * 2);
  larger.set(array);
  return larger;
}
