import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { CauseFinder, type Visitor } from '../causes/causes.ts';
import { commonGroup, type Group, type GroupedKeys } from '../causes/key-groups.ts';
import type { Mark } from '../causes/marks.ts';
import type { HistoryItem, RevisionChanges } from '../history/changes.ts';
import type { Change } from '../history/entry.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { KubeObject } from '../kubernetes/objects.ts';
import { findVolumesAtStake, isClaimOrVolume, type VolumesAtStake } from '../kubernetes/volumes-at-stake.ts';
import { type Deletion, DeletionList } from './deletions.ts';

export interface Tally extends Record<Change, number> {
  group: Group;
}

/** The changes in one interval, with the most deletions first. */
export interface Interval {
  readonly fromMs: number;
  readonly tallies: readonly Tally[];
}

export interface ListedDeletion extends Deletion {
  readonly volumes: VolumesAtStake;
}

/** More groups than this in one interval are counted together. */
const GROUPS_MAX = 10_000;

/** Groups changes by time and by prefix, in bounded memory. */
export class Summary {
  readonly #intervalMs: number;
  readonly #causes: CauseFinder;
  readonly #deletions = new DeletionList();
  readonly #tallies = new Map<string, Tally>();
  /** The claims and volumes that the log has shown. */
  readonly #storage = new RecentMap<KubeObject>();
  /** The log has shown every claim of these namespaces, because it has shown their creation. */
  readonly #newNamespaces = new RecentMap<true>();
  #fromMs = 0;
  #lastMs = 0;

  constructor(intervalMs: number, etcdPrefixes: readonly string[]) {
    this.#intervalMs = intervalMs;
    this.#causes = new CauseFinder(etcdPrefixes);
  }

  /** Learns leases, owners, ages and marks from what came before the period, as far as that can be read. */
  async recall(earlier: AsyncIterable<HistoryItem> | Iterable<HistoryItem>): Promise<void> {
    try {
      for await (const item of earlier) {
        if (item.kind === 'changes') this.#read(item, this.#noteStorage);
        else this.cut();
      }
    } catch (error) {
      if (!isDataError(error)) throw error;
      this.cut();
    }
  }

  /** Returns the interval that has ended with this revision, if any. */
  add(changes: RevisionChanges): Interval | null {
    const startMs = changes.atMs - (changes.atMs % this.#intervalMs);
    const ended = startMs === this.#fromMs ? null : this.endInterval();
    this.#fromMs = startMs;

    const { marked, deleted } = this.#read(changes, (event, keys, object) => {
      if (event.change !== 'deleted') this.#count(keys, event.change, 1);
      this.#noteStorage(event, keys, object);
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
    this.#newNamespaces.clear();
  }

  /** Returns the changes since the last interval that was returned. */
  endInterval(): Interval | null {
    const total = ({ created, changed, deleted }: Tally): number => created + changed + deleted;
    const tallies = [...this.#tallies.values()].sort((a, b) => b.deleted - a.deleted || total(b) - total(a));

    this.#tallies.clear();
    return tallies.length === 0 ? null : { fromMs: this.#fromMs, tallies };
  }

  /**
   * The deletions that are under way or most likely accidents, and the number of the others. Call it only once.
   * @param hasSeenClaims whether the selection of keys has included the claims of its namespaces
   */
  finish(hasSeenClaims = true): { readonly listed: readonly ListedDeletion[]; readonly unlisted: number } {
    const underWay = this.#causes.marks.standing({ atMs: this.#lastMs }).filter(canBeStopped);
    const { listed, unlisted } = this.#deletions.finish(underWay);

    const storage = this.#storage.values();
    const isKnown = (name: string | null): boolean =>
      hasSeenClaims && name !== null && this.#newNamespaces.get(name) === true;
    const withVolumes = listed.map((deletion) => {
      const marked = deletion.underWay.map(({ object }) => object);
      return { ...deletion, volumes: findVolumesAtStake(marked, storage, isKnown) };
    });
    return { listed: withVolumes, unlisted };
  }

  #read(changes: RevisionChanges, visit: Visitor): ReturnType<CauseFinder['read']> {
    this.#lastMs = changes.atMs;
    return this.#causes.read(changes, visit);
  }

  readonly #noteStorage: Visitor = ({ change }, { object: key }, object) => {
    if (key === null) return;
    if (key.isNamespace && change === 'created') this.#newNamespaces.set(key.name, true);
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
function canBeStopped({ object }: Mark): boolean {
  return object.resource !== 'pods' && object.helmStatus !== 'uninstalled';
}
