import type { ArchivedRevision } from '../format/batch.ts';
import { type EtcdEvent, readEvent } from '../format/events.ts';
import {
  type IndexContent,
  type KeyIndex,
  NAME_KINDS,
  NAMES_MAX,
  segmentsOf,
  type TimedRevision,
  visitWrites,
  WriteList,
} from './index-format.ts';
import type { Border } from './index-objects.ts';

/** What an index needs to know about the keys. Whoever changes an answer raises `INDEX_VERSION`. */
export interface IndexRules {
  /** Whether the key is one of many that are written all day, so that only its folder is worth a name. */
  readonly isRoutine: (key: string) => boolean;
  /** Returns a whole number that lets a reader pass over the write without reading it, or 0. */
  readonly markOf: (event: EtcdEvent) => number;
}

const KEY = String.fromCharCode(NAME_KINDS.key);
const FOLDER = String.fromCharCode(NAME_KINDS.folder);
const ANY = String.fromCharCode(NAME_KINDS.any);

/** Collects an index, from the log or from other indexes. Everything is added in the order of the log. */
export class IndexDraft implements IndexContent {
  readonly start: Border;
  readonly after: number;
  readonly counts: number[] = [];
  readonly times: TimedRevision[] = [];
  readonly lists = new Map<string, WriteList>();
  #newest: TimedRevision | null = null;

  constructor(start: Border) {
    this.start = start;
    this.after = start.revision;
  }

  get isFull(): boolean {
    return this.lists.size >= NAMES_MAX.key;
  }

  get lastRevision(): number {
    return this.#newest?.revision ?? this.after;
  }

  addRevision(sequence: number, logged: ArchivedRevision, atMs: number, rules: IndexRules): void {
    const revision = Number(logged.revision);
    const place = sequence - this.start.sequence;
    while (this.counts.length < place) this.counts.push(0);
    this.counts[place] = (this.counts[place] ?? 0) + 1;

    this.#noteTime({ revision, atMs, earliestMs: logged.earliestMs });

    for (const bytes of logged.events) {
      const event = readEvent(bytes);
      const key = Buffer.from(event.key.buffer, event.key.byteOffset, event.key.byteLength).toString(
        'latin1',
      );
      const list = rules.isRoutine(key) ? null : this.#listOfKey(key);

      if (list === null) this.#listOfFolder(key).add(revision - this.after, 0);
      else list.add(revision - this.after, rules.markOf(event));
    }
  }

  /** Leaves out what lies before the start. */
  addIndex(index: KeyIndex): void {
    const { after } = this;

    for (const segment of segmentsOf(index))
      if (segment.sequence >= this.start.sequence) this.counts.push(segment.last - segment.after);
    for (const time of index.times) if (time.revision > after) this.times.push(time);

    for (const { kind, name, writes } of index.names) {
      let list: WriteList | undefined;

      visitWrites(index.object, writes, (revision, mark) => {
        if (revision <= after) return;
        list ??= this.#listOf(String.fromCharCode(kind) + name.toString('latin1'));
        list.add(revision - after, mark);
      });
    }
  }

  /** Call it after the last revision. */
  close(end: Border): void {
    while (this.counts.length < end.sequence - this.start.sequence) this.counts.push(0);
    if (this.#newest !== null) this.#keepTime(this.#newest);
  }

  #noteTime(time: TimedRevision): void {
    const before = this.#newest;
    this.#newest = time;

    const isSteady =
      before !== null &&
      before.atMs <= time.atMs &&
      before.earliestMs === undefined &&
      time.earliestMs === undefined;
    if (isSteady) return;

    if (before !== null) this.#keepTime(before);
    this.#keepTime(time);
  }

  #keepTime(time: TimedRevision): void {
    if (this.times.at(-1) !== time) this.times.push(time);
  }

  #listOfKey(key: string): WriteList | null {
    const name = KEY + key;
    return this.lists.get(name) ?? (this.isFull ? null : this.#listOf(name));
  }

  #listOfFolder(key: string): WriteList {
    const name = FOLDER + key.slice(0, key.lastIndexOf('/') + 1);
    return this.lists.get(name) ?? this.#listOf(this.lists.size < NAMES_MAX.folder ? name : ANY);
  }

  #listOf(name: string): WriteList {
    const list = this.lists.get(name) ?? new WriteList();
    this.lists.set(name, list);
    return list;
  }
}
