import type { KeyChange, RevisionChanges } from './changes.ts';
import type { Change } from './entry.ts';
import { objectKeyOf } from './kubernetes-keys.ts';
import { objectOf } from './kubernetes-objects.ts';

/** Keys that belong together: those of a Kubernetes namespace, or else those that start with `prefix`. */
export type Group =
  | { readonly kind: 'namespace'; readonly name: string; readonly etcdPrefix: string }
  | { readonly kind: 'prefix'; readonly prefix: Buffer };

export interface Tally extends Record<Change, number> {
  group: Group;
}

/** The changes in one interval, with the most deletions first. */
export interface Interval {
  readonly fromMs: number;
  readonly tallies: readonly Tally[];
}

/** Deletions in one group that followed each other closely. */
export interface Deletion {
  group: Group;
  keys: number;
  /** The revision just before the first deletion, or before the namespace began to terminate. */
  readonly before: bigint;
  last: bigint;
  readonly fromMs: number;
  toMs: number;
}

export interface Summary {
  /** Returns the interval that has ended with this revision, if any. */
  add(changes: RevisionChanges): Interval | null;
  /** Returns the last interval. Call this before a gap too, because nothing is known to have continued through it. */
  cut(): Interval | null;
  /** The largest deletions, largest first. */
  deletions(): readonly Deletion[];
}

/** A deletion has ended after this long without another deleted key, unless its namespace is still terminating. */
const QUIET_MS = 10_000;
/** A revision begins a deletion of its own if it deletes this many times more keys than the revisions before it. */
const JUMP = 10;
const DELETIONS_MAX = 5;
/** More groups than this in one interval, or with a deletion under way, are counted together. */
const GROUPS_MAX = 10_000;
const SEPARATORS = /[/:]/g;

interface OpenDeletion extends Deletion {
  revisions: number;
  isTerminating: boolean;
}

/** Groups changes by time and by prefix, in bounded memory. */
export function createSummary(intervalMs: number, etcdPrefixes: readonly string[]): Summary {
  let fromMs = 0;
  const tallies = new Map<string, Tally>();
  const open = new Map<string, OpenDeletion>();
  let largest: Deletion[] = [];

  const end = (id: string): void => {
    const deletion = open.get(id);
    open.delete(id);
    if (deletion !== undefined && deletion.keys > 0)
      largest = [...largest, deletion].sort((left, right) => right.keys - left.keys).slice(0, DELETIONS_MAX);
  };
  const endInterval = (): Interval | null => {
    const total = ({ created, changed, deleted }: Tally): number => created + changed + deleted;
    const sorted = [...tallies.values()].sort((a, b) => b.deleted - a.deleted || total(b) - total(a));
    tallies.clear();
    return sorted.length === 0 ? null : { fromMs, tallies: sorted };
  };
  const begin = (id: string, group: Group, { revision, atMs }: RevisionChanges): OpenDeletion => {
    end(id);
    const [oldest] = open.keys();
    if (oldest !== undefined && open.size >= GROUPS_MAX) end(oldest);
    const times = { before: revision - 1n, last: revision, fromMs: atMs, toMs: atMs };
    const deletion = { group, keys: 0, revisions: 0, isTerminating: false, ...times };
    open.set(id, deletion);
    return deletion;
  };
  const noteDeleted = ({ id, group }: Placed, keys: number, changes: RevisionChanges): void => {
    const known = open.get(id);
    const goesOn =
      known !== undefined &&
      (known.isTerminating ||
        (changes.atMs - known.toMs <= QUIET_MS && keys * known.revisions < JUMP * known.keys));
    const deletion = goesOn ? known : begin(id, group, changes);
    deletion.group = joined(deletion.group, group);
    deletion.keys += keys;
    deletion.revisions += 1;
    deletion.last = changes.revision;
    deletion.toMs = changes.atMs;
  };
  const count = (placed: Placed, change: Change, keys: number): void => {
    const id = tallies.size < GROUPS_MAX || tallies.has(placed.id) ? placed.id : '';
    const tally = tallies.get(id) ?? { group: placed.group, created: 0, changed: 0, deleted: 0 };
    tally.group = joined(tally.group, placed.group);
    tally[change] += keys;
    tallies.set(id, tally);
  };

  return {
    add(changes) {
      const startMs = changes.atMs - (changes.atMs % intervalMs);
      const ended = startMs === fromMs ? null : endInterval();
      fromMs = startMs;
      let [all, deleted]: [Placed | null, number] = [null, 0];
      for (const event of changes.events) {
        const placed = place(event, etcdPrefixes);
        if (event.change === 'deleted') [all, deleted] = [together(all ?? placed, placed), deleted + 1];
        else count(placed, event.change, 1);
        if (placed.isNamespace && event.change === 'changed' && open.get(placed.id)?.isTerminating !== true) {
          // An encrypted Namespace does not show why it changed, but Namespaces hardly change for another reason.
          const key = objectKeyOf(event.key, etcdPrefixes);
          const object = key && objectOf(key, event.value);
          if (object?.uid === null || object?.isTerminating === true)
            begin(placed.id, placed.group, changes).isTerminating = true;
        }
      }
      if (all === null) return ended;
      count(all, 'deleted', deleted);
      noteDeleted(all, deleted, changes);
      if (all.isNamespace) end(all.id);
      return ended;
    },
    cut() {
      for (const id of open.keys()) end(id);
      return endInterval();
    },
    deletions: () => largest,
  };
}

interface Placed {
  /** Identifies the group, whose prefix may still become shorter. */
  readonly id: string;
  readonly group: Group;
  readonly isNamespace: boolean;
}

/** A key outside a namespace belongs with the keys that share its first two segments, such as `/app/users/`. */
function place({ key }: KeyChange, etcdPrefixes: readonly string[]): Placed {
  const object = objectKeyOf(key, etcdPrefixes);
  if (object?.namespace != null) {
    const { namespace: name, etcdPrefix, isNamespace } = object;
    return { id: `n${etcdPrefix}/${name}`, group: { kind: 'namespace', name, etcdPrefix }, isNamespace };
  }
  const text = key.toString('latin1');
  const ends = segmentEnds(text);
  const id =
    object === null ? text.slice(0, ends[1] ?? ends[0] ?? 0) : `${object.etcdPrefix}/${object.resource}`;
  return { id: `p${id}`, group: { kind: 'prefix', prefix: Buffer.from(key) }, isNamespace: false };
}

/** What one revision deletes is one deletion, even if it spans several groups. */
function together(left: Placed, right: Placed): Placed {
  const group = joined(left.group, right.group);
  if (left.id === right.id) return { id: left.id, group, isNamespace: left.isNamespace || right.isNamespace };
  return { id: `p${prefixOf(group).toString('latin1')}`, group, isNamespace: false };
}

function joined(left: Group, right: Group): Group {
  if (left.kind === 'namespace' && right.kind === 'namespace') {
    if (left.name === right.name && left.etcdPrefix === right.etcdPrefix) return left;
  }
  const [one, other] = [bytesOf(left), bytesOf(right)];
  const length = one.findIndex((byte, at) => byte !== other[at]);
  return { kind: 'prefix', prefix: length < 0 ? one : one.subarray(0, length) };
}

const bytesOf = (group: Group): Buffer =>
  group.kind === 'prefix' ? group.prefix : Buffer.from(`${group.etcdPrefix}/`);

/** The prefix to show for a group. It ends with a separator if it has one. */
export function prefixOf(group: Group): Buffer {
  const bytes = bytesOf(group);
  return bytes.subarray(0, segmentEnds(bytes.toString('latin1')).at(-1));
}

const segmentEnds = (text: string): number[] =>
  Array.from(text.matchAll(SEPARATORS), ({ index }) => index + 1).filter((end) => end > 1);
