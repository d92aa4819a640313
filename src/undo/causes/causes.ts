import { shortestMs } from '../../backup/format/write-time.ts';
import { type Moment, momentAt, type RevisionChanges } from '../history/changes.ts';
import type { KeyChange } from '../history/key-changes.ts';
import { retentionOwners } from '../kubernetes/controlled-pods.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { isMarked, type KubeObject, objectOf } from '../kubernetes/objects.ts';
import { isContainer, VOLUMES } from '../kubernetes/types.ts';
import { HiddenMarks, isEstablishing, JUST_BEFORE_MS, type LastWrite } from './hidden-marks.ts';
import { type GroupedKeys, groupKey, mergeKeys } from './key-groups.ts';
import { type Birth, isSteady, type Lifetime, Lifetimes } from './lifetimes.ts';
import { type Mark, Marks, type Start } from './marks.ts';
import { Owners } from './owners.ts';

/** All that one revision deletes. Kubernetes itself deletes one key at a time. */
export interface Deleted {
  readonly keys: GroupedKeys;
  readonly count: number;
  readonly start: Start;
  /** How many of the keys an undo would bring back. */
  readonly returning: number;
  /** The keys in Latin-1 whose return shows an undo, because no controller makes them. Of very many, a sample. */
  readonly awaited: readonly string[];
  /** Set if the key cannot be read, and its last write may have been either a mark or an edit. */
  readonly doubt: LastWrite | null;
  /** Set if the key is a claim that a StatefulSet's retention policy has deleted. */
  readonly claim: KubeObject | null;
  /** The keys with a lease and a known age. Locks may be among them. */
  readonly leased: readonly { readonly key: Buffer; readonly lifetime: Lifetime }[];
}

export interface Findings {
  /** The objects that the revision has marked for deletion. */
  readonly marked: readonly Mark[];
  readonly deleted: Deleted | null;
}

/** @param object the value that was written, if it is a Kubernetes object that does not expire */
export type Visitor = (event: KeyChange, keys: GroupedKeys, object: KubeObject | null) => void;

/** The keys that a revision has deleted so far. */
interface Removal {
  keys: GroupedKeys;
  count: number;
  leasedCount: number;
  /** Of the first key. */
  readonly birth: Birth | null;
  readonly objects: KubeObject[];
  /** Those without a lease that are no objects, in Latin-1. An undo writes the last key last. */
  readonly plainKeys: string[];
  readonly leased: Deleted['leased'][number][];
}

const EXPIRING = ['events', 'masterleases'];
/** Of the keys that one revision deletes, only this many are remembered one by one. */
const REMEMBERED_MAX = 10_000;

/**
 * Reads a log in order, and finds out when each deletion began: with the key's own mark, or with the start of the
 * deletion that caused it, whichever is earlier (rule H10). Memory grows with the keys that exist, and not with the log.
 */
export class CauseFinder {
  readonly owners = new Owners();
  readonly marks = new Marks();
  readonly #lifetimes = new Lifetimes();
  readonly #hiddenMarks = new HiddenMarks();
  /** The log shows a key's lease only in its last write, and not in its deletion. */
  readonly #leased = new Set<string>();
  readonly #etcdPrefixes: readonly string[];

  constructor(etcdPrefixes: readonly string[]) {
    this.#etcdPrefixes = etcdPrefixes;
  }

  read(changes: RevisionChanges, visit?: Visitor): Findings {
    const now = momentAt(changes);
    const marked: Mark[] = [];
    let removal: Removal | null = null;

    for (const event of changes.events) {
      const keys = groupKey(event.key, this.#etcdPrefixes);
      if (event.change === 'deleted') {
        removal = this.#addToRemoval(removal, event.key, keys, now);
        visit?.(event, keys, null);
        continue;
      }

      const object = this.#noteWrite(event, keys, now);
      const mark = object && this.#findMark(event, object, keys, now);
      if (mark) marked.push(mark);
      visit?.(event, keys, object);
    }

    return { marked, deleted: removal && this.#explain(removal, now) };
  }

  /** Call this at a gap in the log, because nothing is known to have continued through it. */
  cut(): void {
    this.marks.clear();
    this.#hiddenMarks.clear();
  }

  #noteWrite({ key, value, lease, change }: KeyChange, keys: GroupedKeys, now: Moment): KubeObject | null {
    if (expires(keys)) return null;

    if (change === 'created') this.#lifetimes.noteCreated(key.toString('latin1'), now);
    if (lease !== 0n) this.#leased.add(key.toString('latin1'));
    else if (this.#leased.size > 0) this.#leased.delete(key.toString('latin1'));

    if (keys.object === null || keys.object.resource === 'leases') return null;
    const object = objectOf(keys.object, value);
    this.owners.note(object);
    return object;
  }

  /** Returns the mark that this write has set, or may have set. */
  #findMark(event: KeyChange, object: KubeObject, keys: GroupedKeys, now: Moment): Mark | null {
    if (event.change === 'created') this.marks.noteCreated(object, now);
    const findBirth = (): Birth | null => this.#lifetimes.birthOf(event.key.toString('latin1'));

    if (!object.isReadable && event.change === 'changed') {
      if (!isContainer(object)) {
        this.#hiddenMarks.noteChanged(object, findBirth(), event.version, now);
        return null;
      }
      if (isEstablishing(object, findBirth(), event.version, now)) return null;
      if (this.marks.continueGuess(object, now)) return null;
      return this.marks.add(object, this.marks.attribute(object, now) ?? newStart(keys, now), now);
    }

    if (!isMarked(object)) {
      this.marks.noteUnmarked(object, now);
      return null;
    }
    if (this.marks.continueMark(object)) return null;

    const start = this.marks.attribute(object, now) ?? {
      ...newStart(keys, now),
      isExpected: this.owners.isReplaceable(object, now),
      isNameable: !this.owners.isMadeAnew(object),
      lifetime: this.#lifetimes.count(findBirth(), keys, now),
    };
    return this.marks.add(object, start, now);
  }

  #addToRemoval(earlier: Removal | null, key: Buffer, keys: GroupedKeys, now: Moment): Removal {
    const text = key.toString('latin1');
    const birth = this.#lifetimes.birthOf(text);
    const removal = earlier ?? {
      keys,
      count: 0,
      leasedCount: 0,
      birth,
      objects: [],
      plainKeys: [],
      leased: [],
    };
    if (earlier !== null) removal.keys = mergeKeys(removal.keys, keys);
    removal.count += 1;

    const isLeased = expires(keys) || this.#leased.delete(text);
    if (isLeased) removal.leasedCount += 1;
    if (!isLeased && keys.object === null)
      removal.plainKeys[Math.min(removal.plainKeys.length, REMEMBERED_MAX)] = text;
    if (expires(keys)) return removal;
    if (removal.count > REMEMBERED_MAX) {
      if (keys.object !== null) this.#forget(keys.object, now);
      return removal;
    }

    this.#lifetimes.noteDeleted(text);
    const lifetime = isLeased ? this.#lifetimes.measure(birth, keys, now) : null;
    if (lifetime !== null) removal.leased.push({ key: Buffer.from(key), lifetime });
    if (!isLeased && keys.object !== null) removal.objects.push(this.owners.recall(keys.object));
    return removal;
  }

  #forget(object: ObjectKey, now: Moment): void {
    this.marks.forget(object);
    this.owners.noteDeleted(object, now);
  }

  #explain(removal: Removal, now: Moment): Deleted {
    const { keys, count, objects, leased } = removal;
    const object = keys.object && (objects[0] ?? this.owners.recall(keys.object));
    const lastWrite = object && this.#hiddenMarks.take(object, now, !this.owners.isMadeAnew(object));
    const start = this.#findStart(removal, object, lastWrite, now);

    // A volume that went with its claim has been erased.
    const isErased = object?.resource === VOLUMES && start.keys.object?.key !== object.key;
    const wanted = isErased ? [] : objects.filter((each) => !this.owners.isMadeAnew(each));
    const returning = count - removal.leasedCount - (objects.length - wanted.length);
    const handMade = wanted.filter((each) => !this.owners.isReplaceable(each, now));
    const awaited = [...removal.plainKeys, ...handMade.map(({ key }) => Buffer.from(key).toString('latin1'))];

    for (const each of objects) {
      this.marks.noteDeleted(each, start, now);
      this.owners.noteDeleted(each, now);
    }

    // A write after the start of the deletion is left out in any case, and an old one is hardly a mark.
    const isInDoubt =
      lastWrite !== null &&
      lastWrite.revision <= start.revision &&
      shortestMs(lastWrite, start) <= JUST_BEFORE_MS;
    const claim = object !== null && retentionOwners(object).length > 0 ? object : null;
    return { keys, count, start, returning, awaited, doubt: isInDoubt ? lastWrite : null, claim, leased };
  }

  /** @param object set if the revision has deleted just one Kubernetes object */
  #findStart(removal: Removal, object: KubeObject | null, lastWrite: LastWrite | null, now: Moment): Start {
    const { keys, count, leasedCount, birth } = removal;
    const marked = object && this.marks.startOf(object, now);
    if (marked) return marked;

    const lifetime = count === 1 ? this.#lifetimes.count(birth, keys, now) : null;
    const cause = object && this.marks.attribute(object, now, isSteady(lifetime));
    const wasMarkedFirst = cause && lastWrite?.isMark === 'certain' && lastWrite.revision < cause.revision;
    if (cause && !wasMarkedFirst) return cause;

    const began = lastWrite === null || lastWrite.isMark === 'unlikely' ? now : lastWrite;
    const isExpected = leasedCount === count || (object !== null && this.owners.isReplaceable(object, now));
    return { ...newStart(keys, began), count, lifetime, isExpected, isLeased: leasedCount === count };
  }
}

function expires({ object }: GroupedKeys): boolean {
  return object !== null && EXPIRING.includes(object.resource);
}

function newStart(keys: GroupedKeys, { revision, atMs, earliestMs }: Moment): Start {
  return {
    revision,
    atMs,
    earliestMs,
    keys,
    count: 1,
    lifetime: null,
    isLeased: false,
    isExpected: false,
    isNameable: keys.object !== null && keys.object.resource !== 'pods',
    hasDependents: false,
  };
}
