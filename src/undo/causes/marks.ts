import { longestMs, shortestMs, type WriteTime } from '../../backup/format/write-time.ts';
import type { Moment } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { fullNameOf, fullNamesOf, isTarget } from '../kubernetes/object-index.ts';
import { hasOwner, type KubeObject } from '../kubernetes/objects.ts';
import { DEFINITIONS } from '../kubernetes/types.ts';
import { JUST_BEFORE_MS } from './hidden-marks.ts';
import type { GroupedKeys } from './key-groups.ts';
import type { Lifetime } from './lifetimes.ts';

/** The first step of a deletion. All that Kubernetes deletes as a result shares it. */
export interface Start extends Moment {
  /** What was deleted or marked first. */
  readonly keys: GroupedKeys;
  readonly count: number;
  readonly lifetime: Lifetime | null;
  /** Whether all of those keys had a lease. */
  readonly isLeased: boolean;
  /** Whether such keys expire, or are replaced by a controller. */
  readonly isExpected: boolean;
  /** Whether a command may name its object. An undo would take a controlled pod's name for the wish to get it back. */
  readonly isNameable: boolean;
  /** Whether it has taken objects with it that lie outside the group of its keys. */
  hasDependents: boolean;
}

/** An object that is marked for deletion, or was until a short time ago. */
export interface Mark {
  object: KubeObject;
  readonly start: Start;
  state: 'marked' | 'deleted' | 'stopped';
  /** When the state began. For `stopped`, when the deletion last reached an object. */
  since: WriteTime;
  /**
   * Any change of an encrypted Namespace or definition may be its mark. That is `suspected` at first, and `likely` once
   * something has happened that follows from a mark.
   */
  evidence: 'read' | 'likely' | 'suspected';
  /** Set for an encrypted definition until its next write. Kubernetes writes its status before it deletes any object. */
  awaitsStatus: boolean;
}

/** Kubernetes deletes a dependent within this time. The pods of a node take the longest. */
export const CASCADE_MS = 120_000;
/** A pass of the namespace controller goes on after its mark is removed. It has ended after this long without an effect. */
export const PASS_PAUSE_MS = 10_000;
/** The namespace controller begins 5 seconds after the mark, and writes the Namespace's status when it has to wait. */
const STATUS_MS = { min: 3_000, max: 15_000 } as const;
/** kube-apiserver admits new objects until its cache shows the mark. */
const ADMITTED_MS = 2_000;

/** The objects whose deletion can cause that of others. */
export class Marks {
  /** By full name, and then by resource. A mark must outlast any number of deletions that it causes. */
  readonly #living = new Map<string, Map<string, Mark>>();
  readonly #deleted = new RecentMap<Map<string, Mark>>();

  add(object: KubeObject, start: Start, now: Moment): Mark {
    const evidence = object.isReadable ? 'read' : 'suspected';
    const awaitsStatus = !object.isReadable && object.resource === DEFINITIONS;
    return this.#put({ object, start, state: 'marked', since: now, evidence, awaitsStatus });
  }

  /** Notes a write that shows a mark. Returns whether the object had it before. */
  continueMark(object: KubeObject): boolean {
    const mark = this.#ownMark(object);
    if (mark !== undefined) mark.object = object;
    return mark !== undefined;
  }

  /** Notes a write that cannot be read. Returns whether an earlier one remains the better guess for the mark. */
  continueGuess(object: KubeObject, now: Moment): boolean {
    const mark = this.#ownMark(object);
    if (mark === undefined) return false;

    // kube-apiserver never writes the same bytes twice. An undo does, to show that it has removed the mark.
    const isRepeated = mark.object.digest === object.digest;
    mark.object = object;
    mark.awaitsStatus = false;
    if (isRepeated) stop(mark, now);
    if (isRepeated || mark.evidence !== 'suspected') return true;

    const afterMs = shortestMs(mark.since, now);
    if (afterMs > STATUS_MS.max) return false;

    const isStatus = afterMs >= STATUS_MS.min && longestMs(mark.since, now) <= STATUS_MS.max;
    if (object.isNamespace && isStatus) mark.evidence = 'likely';
    return true;
  }

  noteUnmarked(object: KubeObject, now: Moment): void {
    const mark = this.#ownMark(object);
    if (mark !== undefined) stop(mark, now);
  }

  /** Nothing can be created in a terminating Namespace or under a terminating definition, so that refutes a guess. */
  noteCreated(object: KubeObject, now: Moment): void {
    this.forget(object);

    for (const mark of this.#targetsOf(object)) {
      if (mark.evidence === 'read' || longestMs(mark.since, now) <= ADMITTED_MS) continue;
      if (mark.evidence === 'suspected') this.forget(mark.object);
      else if (mark.state === 'marked') stop(mark, now);
    }
  }

  noteDeleted(object: KubeObject, start: Start, now: Moment): void {
    this.#put({ object, start, state: 'deleted', since: now, evidence: 'read', awaitsStatus: false });
  }

  /** The start of the deletion for which this object itself is marked. */
  startOf(object: ObjectKey, now: Moment): Start | null {
    const mark = this.#ownMark(object);
    return mark !== undefined && isRecent(mark, shortestMs(mark.since, now)) ? mark.start : null;
  }

  /** The earliest deletion of something that the object needs. */
  findCause(object: KubeObject, now: Moment): Mark | undefined {
    const causes = this.#targetsOf(object).filter((mark) => canCause(mark, now));
    return causes.sort((left, right) => Number(left.start.revision - right.start.revision))[0];
  }

  /**
   * Counts the object's mark or deletion as the result of its cause, if it has one.
   * @param isRoutine whether it would have happened anyway, so that only a certain cause counts
   */
  attribute(object: KubeObject, now: Moment, isRoutine = false): Start | null {
    const cause = this.findCause(object, now);
    if (cause === undefined) return null;
    if (isRoutine && (cause.evidence === 'suspected' || cause.state === 'stopped')) return null;

    if (cause.evidence === 'suspected') cause.evidence = 'likely';
    if (cause.state === 'stopped') cause.since = now;
    if (cause.state === 'deleted') this.#deleted.renew(fullNameOf(cause.object));

    const { group } = cause.start.keys;
    const isOutside = group.kind === 'prefix' || (group.name !== object.namespace && hasOwner(object));
    if (isOutside) cause.start.hasDependents = true;
    return cause.start;
  }

  /** The objects whose deletion is under way, or for a Namespace that cannot be read, may be. */
  standing(now: WriteTime): Mark[] {
    return [...this.#living.values()]
      .flatMap((byResource) => [...byResource.values()])
      .filter((mark) => mark.state === 'marked' && isRecent(mark, shortestMs(mark.since, now)))
      .filter(({ object, evidence }) => evidence !== 'suspected' || object.isNamespace);
  }

  clear(): void {
    this.#living.clear();
    this.#deleted.clear();
  }

  /** The marks of what the object refers to. A claim outlives its volume. */
  #targetsOf(object: KubeObject): Mark[] {
    const marks: Mark[] = [];
    for (const reference of object.references) {
      if (reference.role === 'volume') continue;

      for (const name of fullNamesOf(object, reference)) {
        for (const byResource of [this.#living.get(name), this.#deleted.get(name)]) {
          for (const mark of byResource?.values() ?? [])
            if (isTarget({ resource: mark.object.resource, uid: null }, reference)) marks.push(mark);
        }
      }
    }
    return marks;
  }

  #ownMark(object: ObjectKey): Mark | undefined {
    const mark = this.#living.get(fullNameOf(object))?.get(object.resource);
    return mark?.state === 'marked' ? mark : undefined;
  }

  #put(mark: Mark): Mark {
    this.forget(mark.object);

    const name = fullNameOf(mark.object);
    const marks = mark.state === 'deleted' ? this.#deleted : this.#living;
    const byResource = marks.get(name) ?? new Map<string, Mark>();
    marks.set(name, byResource.set(mark.object.resource, mark));
    return mark;
  }

  forget(object: ObjectKey): void {
    const name = fullNameOf(object);
    this.#deleted.get(name)?.delete(object.resource);

    const living = this.#living.get(name);
    if (living?.delete(object.resource) && living.size === 0) this.#living.delete(name);
  }
}

function stop(mark: Mark, now: Moment): void {
  mark.state = 'stopped';
  mark.since = now;
}

/** What follows the deletion of an owner needs no exact times. A guess, or a deletion that was stopped, does. */
function canCause(mark: Mark, now: WriteTime): boolean {
  const elapsedMs = mark.state === 'deleted' ? shortestMs : longestMs;
  return !mark.awaitsStatus && isRecent(mark, elapsedMs(mark.since, now));
}

/** Whether a mark of that age can still cause deletions. */
function isRecent({ state, evidence }: Mark, ageMs: number): boolean {
  if (state === 'deleted') return ageMs <= CASCADE_MS;
  if (state === 'stopped') return ageMs <= PASS_PAUSE_MS;
  return evidence !== 'suspected' || ageMs <= JUST_BEFORE_MS;
}
