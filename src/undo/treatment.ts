import type { ChangedKeys } from './history/changed-keys.ts';
import { changeOf, type Entry, type Pair } from './history/entry.ts';
import { isMarked } from './kubernetes/objects.ts';
import { storedObjectOf } from './kubernetes/stored-objects.ts';
import type { TracedKeys } from './reading/traced-keys.ts';

export const WRITES = ['bringBack', 'revert', 'prune'] as const;
export type WriteKind = (typeof WRITES)[number];

/** What an undo does with a key, or why it leaves the key alone. */
export type Treatment =
  | WriteKind
  /** The key is as it was. */
  | 'same'
  /** The key has another value now, and `overwrite` is not set. */
  | 'changed'
  /** The key was deleted and created again, and `overwrite` is not set. */
  | 'recreated'
  /** The key is newer, and `prune` is not set. */
  | 'newer'
  | 'leaseEnded'
  /** Kubernetes was already deleting the object at the chosen moment. */
  | 'terminating'
  /** The key is Helm's record of a release that it was changing at the chosen moment. */
  | 'helmUnfinished'
  /** Kubernetes is deleting the object now, and neither `overwrite` nor `deletions` is set. */
  | 'marked'
  /** Kubernetes is deleting the pod now. Its kubelet would stop it even without the mark. */
  | 'markedPod'
  /** The key was changed after the last change that is to be taken back. */
  | 'changedLater'
  /** The key would be reverted or pruned, but `isOnlyMissing` is set. */
  | 'notArchived'
  /** A controller makes the object: it is a pod, was made for one, or follows from an object that is reverted. */
  | 'controlled'
  /** `--except` names the key, or an object that it needs or that needs it. */
  | 'excepted'
  /** The write would do harm, or Kubernetes would delete the object again. */
  | 'unsafe';

/** The end of the period whose changes are taken back. */
export interface Until {
  readonly revision: bigint;
  readonly existed: ChangedKeys;
  /** Whether an object still asks for what it was changed to in the period, whatever its controller has written since. */
  readonly isStillDesired: (past: Entry | null, present: Entry) => boolean;
}

/** What decides over a key, apart from its two values. */
export interface Choices {
  readonly overwrite: boolean;
  readonly prune: boolean;
  /** Limits the undo to the keys that changed up to a revision, and have not changed since. */
  readonly until: Until | null;
  /** Set if the past values are those that the keys had when their deletion began. */
  readonly deletions: Pick<TracedKeys, 'find'> | null;
  /** The keys whose mark this undo has removed already. */
  readonly stopped: ReadonlySet<string>;
}

export function isWrite(treatment: Treatment): treatment is WriteKind {
  return WRITES.some((kind) => kind === treatment);
}

export function treatmentOf(pair: Pair, choices: Choices, etcdPrefixes: readonly string[]): Treatment {
  const { key, before, after } = pair;
  const { overwrite, prune, until, deletions, stopped } = choices;
  if (changeOf(pair) === null) return 'same';
  if (after === null) return until?.existed(key) === true ? 'changedLater' : 'bringBack';

  const isLater =
    until !== null && after.modRevision > until.revision && !until.isStillDesired(before, after);
  if (before === null) {
    if (isLater) return 'changedLater';
    return prune ? 'prune' : 'newer';
  }

  const then = storedObjectOf(before, etcdPrefixes);
  const now = storedObjectOf(after, etcdPrefixes);
  const hasStayed = after.createRevision === before.createRevision;
  // An object that an earlier undo has put back is the same one.
  const isSame = hasStayed || (Boolean(then?.uid) && then?.uid === now?.uid);
  const wasStopped = hasStayed && stopped.has(key.toString());
  const isGuessed = hasStayed && now?.isReadable === false && deletions?.find(key)?.doubtfulWrite != null;
  const isBeingDeleted = isSame && then !== null && now !== null && !isMarked(then) && isMarked(now);

  if (!wasStopped && (isGuessed || isBeingDeleted)) {
    if (now?.resource === 'pods') return 'markedPod';
    if (deletions !== null) return 'revert';
    if (!isLater && !overwrite) return 'marked';
  }

  if (overwrite && !isLater) return 'revert';
  // Of a key that was only marked, nothing but the mark is to be undone.
  if (wasStopped || (hasStayed && deletions !== null)) return 'same';
  if (isLater) return 'changedLater';
  return isSame ? 'changed' : 'recreated';
}
