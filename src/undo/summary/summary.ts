import { earliestOf, longestMs, type WriteTime } from '../../backup/format/write-time.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { CauseFinder, type Visitor } from '../causes/causes.ts';
import { commonGroup, type Group, type GroupedKeys } from '../causes/key-groups.ts';
import type { Mark } from '../causes/marks.ts';
import type { HistoryItem, Moment, RevisionChanges } from '../history/changes.ts';
import type { Change } from '../history/entry.ts';
import type { KeyChange } from '../history/key-changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import { isEphemeralClaim } from '../kubernetes/controlled-pods.ts';
import { type KubeObject, readFrom } from '../kubernetes/objects.ts';
import { NODES } from '../kubernetes/types.ts';
import { findVolumesAtStake, isClaimOrVolume, type VolumesAtStake } from '../kubernetes/volumes-at-stake.ts';
import { type Accident, findAccidents, importance, rootObjects } from './accidents.ts';
import { type Deletion, DeletionList, type Return, shortlist, urgencyOf } from './deletions.ts';
import { type Edit, EditList } from './edits.ts';

export interface Tally extends Record<Change, number> {
  group: Group;
}

/** The changes in one interval, with the most deletions first. */
export interface Interval {
  readonly fromMs: number;
  /** Set for revisions that were read late. They form one interval, however long it is. */
  readonly unwatched?: UnwatchedSpan | undefined;
  readonly tallies: readonly Tally[];
}

export interface UnwatchedSpan {
  readonly first: bigint;
  readonly last: bigint;
  readonly toMs: number;
}

export interface ListedDeletion extends Deletion {
  readonly volumes: VolumesAtStake;
}

export interface ListedAccident extends Accident {
  /** Whether it is of nodes that had all been cordoned, as they are before somebody removes them on purpose. */
  readonly wasDrained: boolean;
  readonly volumes: VolumesAtStake;
}

/** What a summary has found in its period. */
export interface Conclusions {
  /** The deletions that are under way or most likely accidents. */
  readonly listed: readonly ListedDeletion[];
  /** The same with the bursts joined, and the number of those that are not listed. */
  readonly accidents: readonly ListedAccident[];
  readonly unlisted: number;
  /** Whether unusual deletions had to be forgotten, which may have been parts of the listed ones. */
  readonly isPartial: boolean;
  readonly edits: readonly Edit[];
}

/** More groups than this in one interval are counted together. */
const GROUPS_MAX = 10_000;

/** Groups changes by time and by prefix. Memory grows with the keys that exist, and not with the log. */
export class Summary {
  readonly #intervalMs: number;
  readonly #causes: CauseFinder;
  readonly #deletions = new DeletionList();
  readonly #edits = new EditList();
  readonly #tallies = new Map<string, Tally>();
  /** The claims and volumes that the log has shown. */
  readonly #storage = new Map<string, KubeObject>();
  /** The log has shown every claim of these namespaces, because it has shown their creation. */
  readonly #newNamespaces = new RecentMap<true>();
  readonly #cordonedNodes = new RecentMap<true>();
  #fromMs = 0;
  #unwatched: UnwatchedSpan | undefined;
  #lastMs = 0;

  constructor(intervalMs: number, etcdPrefixes: readonly string[]) {
    this.#intervalMs = intervalMs;
    this.#causes = new CauseFinder(etcdPrefixes);
  }

  /** Learns leases, owners, ages and marks from what came before the period, as far as that can be read. */
  async recall(earlier: AsyncIterable<HistoryItem> | Iterable<HistoryItem>): Promise<void> {
    try {
      for await (const item of earlier) {
        if (item.kind !== 'changes') {
          this.cut();
          continue;
        }
        this.#read(item, (event, keys, object) => {
          this.#noteObject(event, keys, object);
          this.#noteEdit(event, keys, object, item, false);
        });
      }
    } catch (error) {
      if (!isDataError(error)) throw error;
      this.cut();
    }
  }

  /** Returns the interval that has ended with this revision, if any. */
  add(changes: RevisionChanges): Interval | null {
    const ended = this.#enterInterval(changes);

    const { marked, deleted } = this.#read(changes, (event, keys, object) => {
      if (event.change !== 'deleted') this.#count(keys, event.change, 1);
      this.#noteObject(event, keys, object);

      const judge = (deleted: WriteTime): Return => judgeReturn(event, object, deleted, changes);
      const how = event.change === 'created' ? this.#deletions.noteCreated(event.key, judge) : null;
      this.#noteEdit(event, keys, object, changes, how === null);
    });

    for (const mark of marked) this.#deletions.noteMarked(mark);
    if (deleted !== null) {
      this.#count(deleted.keys, 'deleted', deleted.count);
      this.#deletions.noteDeleted(deleted, changes);
    }
    return ended;
  }

  /** Call this before a gap, because nothing is known to have continued through it. */
  cut(): void {
    this.#causes.cut();
    this.#deletions.cut();
    this.#edits.cut();
    this.#newNamespaces.clear();
  }

  /** Returns the changes since the last interval that was returned. */
  endInterval(): Interval | null {
    const total = ({ created, changed, deleted }: Tally): number => created + changed + deleted;
    const tallies = [...this.#tallies.values()].sort((a, b) => b.deleted - a.deleted || total(b) - total(a));

    const interval = { fromMs: this.#fromMs, unwatched: this.#unwatched, tallies };

    this.#tallies.clear();
    this.#unwatched = undefined;
    return tallies.length === 0 ? null : interval;
  }

  /**
   * Call it only once.
   * @param hasSeenClaims whether the selection of keys has included the claims of its namespaces
   */
  finish(hasSeenClaims = true): Conclusions {
    const underWay = this.#causes.marks.standing({ atMs: this.#lastMs }).filter(canBeStopped);
    const { ranked, dropped, isPartial } = this.#deletions.finish(underWay);
    const all = findAccidents(ranked);

    const storage = [...this.#storage.values()];
    const isKnown = (name: string | null): boolean =>
      hasSeenClaims && name !== null && this.#newNamespaces.get(name) === true;
    const withVolumes = <T extends Pick<Deletion, 'underWay'>>(
      deletion: T,
    ): T & { volumes: VolumesAtStake } => {
      const marked = deletion.underWay.map(({ object }) => object);
      return { ...deletion, volumes: findVolumesAtStake(marked, storage, isKnown) };
    };

    const listed = shortlist(ranked).sort(
      (left, right) => urgencyOf(left) - urgencyOf(right) || right.keys - left.keys,
    );
    const accidents = shortlist(all).sort(
      (left, right) => importance(left) - importance(right) || right.keys - left.keys,
    );
    return {
      listed: listed.map(withVolumes),
      accidents: accidents.map((each) => ({ ...withVolumes(each), wasDrained: this.#wasDrained(each) })),
      unlisted: dropped + all.length - accidents.length,
      isPartial,
      edits: this.#edits.finish(),
    };
  }

  /** Returns the interval that has ended before this revision, if any. */
  #enterInterval({ revision, atMs, earliestMs }: Moment): Interval | null {
    const startMs = earliestMs ?? atMs - (atMs % this.#intervalMs);
    const isLate = earliestMs !== undefined;
    const goesOn =
      this.#unwatched === undefined
        ? !isLate && startMs === this.#fromMs
        : isLate && startMs < this.#unwatched.toMs;

    const ended = goesOn ? null : this.endInterval();
    if (!goesOn) this.#fromMs = startMs;
    if (isLate) this.#unwatched = { first: this.#unwatched?.first ?? revision, last: revision, toMs: atMs };
    return ended;
  }

  #wasDrained({ isOfNodes, deletions }: Accident): boolean {
    const nodes = isOfNodes ? deletions.flatMap(rootObjects) : [];
    return nodes.length > 0 && nodes.every(({ name }) => this.#cordonedNodes.get(name));
  }

  #read(changes: RevisionChanges, visit: Visitor): ReturnType<CauseFinder['read']> {
    this.#lastMs = changes.atMs;
    return this.#causes.read(changes, visit);
  }

  #noteEdit(
    event: KeyChange,
    keys: GroupedKeys,
    object: KubeObject | null,
    now: Moment,
    isListed: boolean,
  ): void {
    if (object !== null && event.lease === 0n) this.#edits.noteWrite(event, object, now, isListed);
    else if (event.change === 'deleted' && keys.object !== null) this.#edits.noteDeleted(keys.object);
  }

  readonly #noteObject: Visitor = ({ change, value }, { object: key }, object) => {
    if (key === null) return;
    if (key.isNamespace && change === 'created') this.#newNamespaces.set(key.name, true);
    if (object?.resource === NODES) {
      if (readFrom(value, (node) => node.isTrue('spec.unschedulable')))
        this.#cordonedNodes.set(key.name, true);
      else this.#cordonedNodes.delete(key.name);
    }
    if (!isClaimOrVolume(key)) return;

    if (object === null) this.#storage.delete(key.key);
    else this.#storage.set(key.key, object);
  };

  #count({ groupId, group }: GroupedKeys, change: Change, keys: number): void {
    const id = this.#tallies.size < GROUPS_MAX || this.#tallies.has(groupId) ? groupId : '';
    const tally = this.#tallies.get(id) ?? { group, created: 0, changed: 0, deleted: 0 };
    tally.group = commonGroup(tally.group, group);
    tally[change] += keys;
    this.#tallies.set(id, tally);
  }
}

/** A kubelet stops a marked pod whatever becomes of the mark. Helm keeps a finished release on request. */
export function canBeStopped({ object }: Mark): boolean {
  return object.resource !== 'pods' && !isEphemeralClaim(object) && object.helmStatus !== 'uninstalled';
}

/** kube-apiserver gives a new object the present time, in whole seconds. An undo gives it its old one. */
function judgeReturn(
  { value }: KeyChange,
  object: KubeObject | null,
  deleted: WriteTime,
  now: Moment,
): Return {
  const createdMs = object && readFrom(value, (stored) => stored.timeMs('metadata.creationTimestamp'));
  if (createdMs === null) return 'unknown';
  if (createdMs > deleted.atMs || longestMs(deleted, now) < 1000) return 'recreated';
  return createdMs <= earliestOf(deleted) ? 'putBack' : 'unknown';
}
