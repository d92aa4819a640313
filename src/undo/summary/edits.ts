import { earliestOf } from '../../backup/format/write-time.ts';
import { type Moment, momentAt } from '../history/changes.ts';
import type { KeyChange } from '../history/key-changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import { type Authorship, isOlder, isRepeated, readAuthorship } from '../kubernetes/authorship.ts';
import type { ObjectChanges } from '../kubernetes/field-changes.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { findKind, hasStatus } from '../kubernetes/kinds.ts';
import { hasOwner, isMarked, type KubeObject, readFrom } from '../kubernetes/objects.ts';
import { helmReleaseOf, NODES, ROUTINE } from '../kubernetes/types.ts';

/** A write with which somebody has changed or created an object that has no owner. */
export interface Edit extends Moment {
  readonly object: ObjectKey;
  readonly change: 'changed' | 'created';
  /** What the write has left, or `null` if that cannot be read. */
  readonly authorship: Authorship | null;
  /** What it has replaced, or `null` if that is not known. */
  readonly earlier: Authorship | null;
  /** Set for an edit that was reverted, and for the write that did so. */
  readonly reversal: 'undone' | 'undo' | null;
  /** Set once the log has been read again for them. */
  readonly manager?: string | null;
  readonly changes?: ObjectChanges | null;
}

/** One object, from its creation or its first write in the log to its deletion. */
interface Life {
  /** `null` if the value cannot be read. */
  authorship: Authorship | null;
  /** The number of its latest edits that followed each other closely, and the time of the last. */
  streak: number;
  editedMs: number;
  /** The latest ones in the period. */
  edits: Edit[];
}

const LISTED_MAX = { changed: 10, created: 5 } as const;
/** An object is rewritten all the time once it has had more edits than this in a row, with at most this pause. */
const STEADY = { edits: 5, pauseMs: 360_000 } as const;
/** A time in a value belongs to its write if the two differ by no more than the clocks may. */
export const SKEW_MS = 60_000;
const KEPT_MAX = 1_000;

/** Finds the latest edits in a log. Memory is bounded. */
export class EditList {
  readonly #lives = new RecentMap<Life>();
  /** The objects with edits, the least recently edited first. */
  readonly #edited = new Set<Life>();

  /** @param isListed false for a write that only tells what the object is like */
  noteWrite({ change, value }: KeyChange, object: KubeObject, now: Moment, isListed: boolean): void {
    if (!isHandMade(object)) return;
    const authorship = object.isReadable ? readFrom(value, (stored) => readAuthorship(object, stored)) : null;
    const known = change === 'created' ? undefined : this.#lives.get(object.key);
    const earlier = known?.authorship ?? null;

    const life = known ?? { authorship, streak: 0, editedMs: 0, edits: [] };
    life.authorship = authorship;
    this.#lives.set(object.key, life);

    if (change === 'created') {
      if (isListed && !isMadeBySystem(object, authorship))
        this.#add(life, { object, change, earlier, reversal: null }, now);
    } else if (isEdit(object, earlier, authorship, now)) {
      life.streak = now.atMs - life.editedMs <= STEADY.pauseMs ? life.streak + 1 : 1;
      life.editedMs = earliestOf(now);
      const undone = earlier && authorship && afterUndo(life.edits, earlier, authorship);
      life.edits = undone ?? life.edits;
      if (isListed) this.#add(life, { object, change: 'changed', earlier, reversal: undone && 'undo' }, now);
    }
  }

  noteDeleted({ key }: ObjectKey): void {
    const life = this.#lives.get(key);
    if (life === undefined) return;

    this.#lives.delete(key);
    this.#edited.delete(life);
  }

  /** Call this at a gap in the log, which may hide any write. */
  cut(): void {
    for (const life of this.#lives.values()) life.authorship = null;
  }

  /** The latest edits, and then the latest creations, each with the newest first. */
  finish(): Edit[] {
    const all = [...this.#edited].flatMap(({ edits }) => edits);
    // Nodes are cordoned and labelled all day, often because an accident has emptied them.
    const isOfNode = ({ object }: Edit): number => Number(object.resource === NODES);
    all.sort((left, right) => isOfNode(left) - isOfNode(right) || Number(right.revision - left.revision));

    const latest = (change: Edit['change']): Edit[] =>
      all.filter((edit) => edit.change === change).slice(0, LISTED_MAX[change]);
    return [...latest('changed'), ...latest('created')];
  }

  #add(life: Life, write: Pick<Edit, 'object' | 'change' | 'earlier' | 'reversal'>, now: Moment): void {
    this.#edited.delete(life);
    if (life.streak > STEADY.edits) {
      life.edits = [];
      return;
    }

    const edit = { ...write, authorship: life.authorship, ...momentAt(now) };
    life.edits = [...life.edits.slice(1 - STEADY.edits), edit];
    this.#edited.add(life);
    if (this.#edited.size <= 2 * KEPT_MAX) return;

    // Many creations must not push out an edit.
    const byChange = Map.groupBy(this.#edited, ({ edits }) => edits.at(-1)?.change);
    for (const lives of byChange.values())
      for (const old of lives.slice(0, -KEPT_MAX / 2)) this.#edited.delete(old);
  }
}

/** Marks the edits that a write takes back. Returns `null` if the write is no undo. */
function afterUndo(edits: readonly Edit[], present: Authorship, written: Authorship): Edit[] | null {
  // An undo raises the generation, and the times miss an edit that removes a field or comes within the same second.
  const first = edits.findLastIndex(
    ({ earlier, reversal }) => reversal === null && earlier !== null && isRepeated(written, earlier),
  );
  if (first < 0 && !isOlder(written, present)) return null;

  return edits.map((edit, index) => {
    const isUndone =
      first < 0 ? edit.authorship !== null && isOlder(written, edit.authorship) : index >= first;
    return isUndone && edit.change === 'changed' ? { ...edit, reversal: 'undone' } : edit;
  });
}

/** Judges by the key alone. */
export function isEditable(object: ObjectKey): boolean {
  const { resource } = object;
  if (ROUTINE.has(resource) && resource !== 'jobs') return false;
  return findKind(resource) !== null && helmReleaseOf(object) === null;
}

/** Kubernetes binds a pod without a trace in its `managedFields`, and hardly anything else in a pod can be changed. */
function isHandMade(object: KubeObject): boolean {
  if (object.resource === 'pods' || hasOwner(object)) return false;
  return object.encryptionKey !== null && !isMarked(object) && isEditable(object);
}

export function isMadeBySystem({ resource, name }: ObjectKey, authorship: Authorship | null): boolean {
  // These two are in every namespace, and may not show who has made them.
  if (`${resource}/${name}` === 'serviceaccounts/default' || name === 'kube-root-ca.crt') return true;
  if (authorship === null) return false;
  return authorship.byClients === 0 && authorship.bySystem !== 0;
}

export function isEdit(
  object: ObjectKey,
  earlier: Authorship | null,
  later: Authorship | null,
  now: Moment,
): boolean {
  if (later === null) return !hasStatus(object);
  if (earlier === null)
    return later.systemWrittenMs < later.writtenMs || earliestOf(now) - later.systemWrittenMs > SKEW_MS;

  // An autoscaler's first write takes the replicas out of a client's entry, and its later ones change no entry.
  const isBySystem =
    later.byClients === earlier.byClients
      ? later.bySystem !== earlier.bySystem || later.isAutoscaled
      : later.isAutoscaled && !earlier.isAutoscaled;
  return later.content !== earlier.content && !isBySystem;
}
