/** A reader that is further behind another one has its pieces compressed again. The volume has no room for them. */
const BYTES_MAX = 48 * 1024 * 1024;

/**
 * Keeps the latest pieces of a transfer in a ring. A buffer for each would outlive the young generation, and the
 * allocator would keep their memory for the rest of the supervisor's life. A resized buffer returns it at once.
 */
export class RecentPieces {
  readonly #ring = new ArrayBuffer(0, { maxByteLength: BYTES_MAX });
  /** Oldest first. A position counts the bytes of all laps. */
  readonly #places = new Map<string, { readonly position: number; readonly length: number }>();
  #end = 0;

  add(name: string, piece: Uint8Array): void {
    const roomBytes = BYTES_MAX - (this.#end % BYTES_MAX);
    const position = piece.length <= roomBytes ? this.#end : this.#end + roomBytes;
    this.#end = position + piece.length;

    for (const [oldest, place] of this.#places) {
      if (place.position >= this.#end - BYTES_MAX) break;
      this.#places.delete(oldest);
    }

    this.#ring.resize(BYTES_MAX);
    new Uint8Array(this.#ring).set(piece, position % BYTES_MAX);
    this.#places.set(name, { position, length: piece.length });
  }

  /** Returns a copy, because a socket may hold it until its place has been written again. */
  get(name: string): Buffer | undefined {
    const place = this.#places.get(name);
    if (place === undefined) return undefined;

    return Buffer.copyBytesFrom(new Uint8Array(this.#ring, place.position % BYTES_MAX, place.length));
  }

  clear(): void {
    this.#places.clear();
    this.#ring.resize(0);
    this.#end = 0;
  }
}
