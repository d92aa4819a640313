import { type RaftPosition, walDamage } from './format.ts';

/** Reconstructs the Raft log from a sequence of WAL records. Stores only the first position of each term. */
export class RaftLog {
  /** The position of the last entry. If a snapshot then replaced the log, this is the snapshot's position. */
  last: RaftPosition | null = null;
  commitIndex = 0;
  /** The index of the last snapshot that replaced the log, or 0. Earlier entries no longer count. */
  replacedAtIndex = 0;
  readonly #firstIndex: number;
  #termStarts: RaftPosition[] = [];
  /** Snapshots from the leader that are recorded but not committed yet. After a crash, etcd ignores such snapshots. */
  #uncommittedSnapshots: RaftPosition[] = [];

  /** @param firstIndex the index in the name of the first segment that is read */
  constructor(firstIndex: number) {
    this.#firstIndex = firstIndex;
  }

  /** Returns `null` if the index is outside the part of the log that was read. */
  termAt(index: number): number | null {
    if (this.last === null || index > this.last.index) return null;
    return this.#termStarts.findLast((start) => start.index <= index)?.term ?? null;
  }

  /** Adds an entry, which overwrites any entries at or after its index. */
  addEntry(entry: RaftPosition): void {
    for (const snapshot of this.#uncommittedSnapshots) {
      if (entry.index === snapshot.index + 1 && entry.term >= snapshot.term) this.#install(snapshot);
    }
    if (this.last !== null && entry.index > this.last.index + 1) {
      throw walDamage(`entry ${entry.index} follows entry ${this.last.index}`);
    }
    while ((this.#termStarts.at(-1)?.index ?? -1) >= entry.index) this.#termStarts.pop();
    if (this.#termStarts.at(-1)?.term !== entry.term) this.#termStarts.push(entry);
    this.last = entry;
  }

  addSnapshot(snapshot: RaftPosition): void {
    this.#uncommittedSnapshots.push(snapshot);
    this.commit(this.commitIndex);
  }

  commit(index: number): void {
    this.commitIndex = index;
    if (this.#uncommittedSnapshots.length === 0) return;
    for (const snapshot of this.#uncommittedSnapshots) if (snapshot.index <= index) this.#install(snapshot);
    this.#uncommittedSnapshots = this.#uncommittedSnapshots.filter((snapshot) => snapshot.index > index);
  }

  /**
   * A snapshot from the leader replaces the log. A snapshot that the member took itself matches a log entry and is
   * ignored.
   */
  #install(snapshot: RaftPosition): void {
    if (snapshot.index < (this.#termStarts[0]?.index ?? this.#firstIndex)) return;
    if (this.termAt(snapshot.index) === snapshot.term) return;
    this.#termStarts = [snapshot];
    this.last = snapshot;
    this.replacedAtIndex = snapshot.index;
  }
}
