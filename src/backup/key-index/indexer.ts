import { isDamage } from '../errors.ts';
import { epochWithin, INDEX_PREFIX, type LogBounds, packRangeOf } from '../format/object-keys.ts';
import { type Archive, type Epoch, scanEpochs } from '../log/archive.ts';
import { findBounds, firstReadable } from '../log/log-search.ts';
import { headerOf } from '../log/log-segments.ts';
import { remembering } from '../log/segment-bytes.ts';
import { isNotFound, removeObjects } from '../store/store-port.ts';
import type { Rest } from '../upkeep/pace.ts';
import { IndexDraft, type IndexRules } from './index-draft.ts';
import { encodeIndex, type KeyIndex, loadIndex, segmentsOf } from './index-format.ts';
import { type Drafted, draftIndexes, type IndexSource, isStretch } from './index-log.ts';
import {
  borderBefore,
  type IndexObject,
  indexKey,
  indexObjectOf,
  isFollowedBy,
  isIndexKey,
  selectFitting,
} from './index-objects.ts';

export interface IndexLimits {
  readonly stretchRevisions: number;
  /** How many indexes are joined into one. */
  readonly joined: number;
}

/** At 20 writes a second, a stretch has eight minutes. Joined once it has 100, and joined twice almost a day. */
export const INDEX_LIMITS: IndexLimits = { stretchRevisions: 10_000, joined: 12 };
const LEVEL_MAX = 2;
const JOINED_REVISIONS_MAX = 2_500_000;
/** The packer has this many segments' time, so that the log is read with one request for each pack. */
const UNPACKED_SEGMENTS = 64;

/** An epoch's log, and the indexes that fit it, in order. */
interface IndexedLog {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly bounds: LogBounds;
  objects: readonly IndexObject[];
}

/** Removes what the index says of a log that is gone, or has been written again. Safe to interrupt and to repeat. */
export async function pruneIndex(archive: Archive, signal: AbortSignal): Promise<void> {
  const keys = await listIndex(archive, signal);
  if (keys.length > 0) await pruneListed(archive, keys, signal);
}

/**
 * Keeps a location's index. It needs no state that survives a crash, and no fence: a name determines its content, and
 * readers cope with whatever is missing. Calls must not overlap.
 */
export class Indexer {
  readonly #rules: IndexRules;
  readonly #rest: Rest;
  readonly #limits: IndexLimits;
  /** By the epoch and the segment at which a read has begun that led to damage, where to go on. */
  readonly #detours = new Map<string, number>();
  /** The objects that have too many names together. */
  readonly #unjoinable = new Set<string>();
  #checks = 0;

  constructor(rules: IndexRules, rest: Rest, limits = INDEX_LIMITS) {
    this.#rules = rules;
    this.#rest = rest;
    this.#limits = limits;
  }

  /** Prunes the index, checks one of its objects, and adds what is missing, in the newest epoch first. */
  async update(archive: Archive, signal: AbortSignal): Promise<void> {
    const logs = await pruneListed(archive, await listIndex(archive, signal), signal);

    this.#checks += 1;
    for (const log of logs.toReversed()) {
      const checked = log.objects[this.#checks % log.objects.length];
      if (checked !== undefined) await loadOrRemove(log, checked, signal);

      await this.#fill(log, signal);
      await this.#joinAll(log, signal);
    }
  }

  async #fill(log: IndexedLog, signal: AbortSignal): Promise<void> {
    const { archive, epoch, bounds } = log;
    const { stretchRevisions } = this.#limits;
    const source = { archive, epoch, rules: this.#rules, stretchRevisions, rest: this.#rest, signal };

    let { first } = bounds;
    for (const { start, end } of log.objects) {
      await this.#fillBetween(log, first, start.sequence, source);
      first = end.sequence;
    }

    const { usesPacks } = archive.store.capabilities;
    const next = usesPacks ? packRangeOf(Math.max(0, bounds.last - UNPACKED_SEGMENTS)).first : bounds.last;
    if (await isDue(first, next, source)) await this.#fillBetween(log, first, next, source);
  }

  async #fillBetween(log: IndexedLog, from: number, next: number, source: IndexSource): Promise<void> {
    const { archive, epoch, signal } = source;
    const nameOf = (sequence: number): string => `${epoch.document.epoch} ${sequence}`;

    for (let first = from; first < next; ) {
      const detour = this.#detours.get(nameOf(first));
      if (detour !== undefined) {
        first = detour;
        continue;
      }

      const drafts = draftIndexes(first, next, source);
      let step = await drafts.next();
      try {
        for (; step.done !== true; step = await drafts.next()) {
          await store(log, step.value, 0, signal);
          await this.#joinAll(log, signal);
          first = step.value.end.sequence;
        }
      } finally {
        await drafts.return(next);
      }
      if (step.value >= next) return;

      const readable = await firstReadable(archive, epoch, { first: step.value, last: next }, signal);
      this.#detours.set(nameOf(first), readable?.sequence ?? next);
    }
  }

  async #joinAll(log: IndexedLog, signal: AbortSignal): Promise<void> {
    for (let parts = this.#findParts(log); parts !== null; parts = this.#findParts(log))
      await this.#join(log, parts, signal);
  }

  #findParts({ objects }: IndexedLog): readonly IndexObject[] | null {
    let row: IndexObject[] = [];

    for (const object of objects) {
      const before = row.at(-1);
      if (before?.level !== object.level || !isFollowedBy(before, object)) row = [];
      if (object.level >= LEVEL_MAX || this.#unjoinable.has(object.key)) continue;

      row = [...row.slice(1 - this.#limits.joined), object];
      const revisions = object.end.revision - (row[0] ?? object).start.revision;
      if (row.length === this.#limits.joined && revisions <= JOINED_REVISIONS_MAX) return row;
    }
    return null;
  }

  async #join(log: IndexedLog, parts: readonly IndexObject[], signal: AbortSignal): Promise<void> {
    const [first, last] = [parts[0], parts.at(-1)];
    if (first === undefined || last === undefined) return;

    const draft = new IndexDraft(first.start);
    for (const part of parts) {
      const index = await loadOrRemove(log, part, signal);
      if (index === null) return;

      draft.addIndex(index);
      await this.#rest();
      if (!draft.isFull) continue;

      for (const { key } of parts) this.#unjoinable.add(key);
      return;
    }

    await store(log, { draft, end: last.end }, first.level + 1, signal);
    await remove(log, parts, signal);
  }
}

async function isDue(first: number, next: number, source: IndexSource): Promise<boolean> {
  const { archive, epoch, signal } = source;
  if (next <= first) return false;

  const start = await firstReadable(archive, epoch, { first, last: next }, signal);
  const end = await headerOf(archive, epoch, next, signal);
  return start !== null && end !== null && isStretch(borderBefore(start), borderBefore(end), source);
}

async function listIndex({ store }: Archive, signal: AbortSignal): Promise<readonly string[]> {
  return (await Array.fromAsync(store.list(INDEX_PREFIX, { signal }), ({ key }) => key)).filter(isIndexKey);
}

/** Returns each epoch that has a log. */
async function pruneListed(
  archive: Archive,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<readonly IndexedLog[]> {
  const logs: IndexedLog[] = [];
  for (const found of (await scanEpochs(archive, signal)).sound) {
    const epoch = remembering(found);
    const bounds = await findBounds(archive, epoch, signal);
    if (bounds === null) continue;

    const own = keys.filter((key) => epochWithin(key) === epoch.document.epoch);
    const standing = own
      .flatMap((key) => indexObjectOf(key) ?? [])
      .filter(({ end }) => end.sequence > bounds.first);
    logs.push({ archive, epoch, bounds, objects: await selectFitting(archive, epoch, standing, signal) });
  }

  const kept = new Set(logs.flatMap(({ objects }) => objects.map(({ key }) => key)));
  const others = keys.filter((key) => !kept.has(key));
  for await (const _ of removeObjects(archive.store, others, signal));

  for (const log of logs) await trimOldest(log, signal);
  return logs;
}

/** The keys of a pruned log must go with it. To make the rest of that index again would take a day's log. */
async function trimOldest(log: IndexedLog, signal: AbortSignal): Promise<void> {
  const { archive, epoch, bounds } = log;
  const [oldest] = log.objects;
  if (oldest === undefined || oldest.start.sequence >= bounds.first) return;

  const index = await loadOrRemove(log, oldest, signal);
  if (index === null) return;
  await remove(log, [oldest], signal);

  const header = await headerOf(archive, epoch, bounds.first, signal);
  const segment = [...segmentsOf(index)].find(({ sequence }) => sequence === bounds.first);
  if (header === null || segment === undefined) return;

  const draft = new IndexDraft({ ...borderBefore(header), revision: segment.after });
  draft.addIndex(index);
  await store(log, { draft, end: oldest.end }, oldest.level, signal);
}

async function loadOrRemove(
  log: IndexedLog,
  object: IndexObject,
  signal: AbortSignal,
): Promise<KeyIndex | null> {
  try {
    return await loadIndex(log.archive, object, signal);
  } catch (error) {
    if (!isDamage(error) && !isNotFound(error)) throw error;

    await remove(log, [object], signal);
    return null;
  }
}

async function store(
  log: IndexedLog,
  { draft, end }: Drafted,
  level: number,
  signal: AbortSignal,
): Promise<void> {
  const stretch = { start: draft.start, end, level };
  const key = indexKey(log.epoch.document.epoch, stretch);
  await log.archive.store.put(key, encodeIndex(key, draft), { ifAbsent: false, signal });

  log.objects = [...log.objects, { key, ...stretch }].sort(
    (one, other) => one.start.sequence - other.start.sequence,
  );
}

async function remove(log: IndexedLog, objects: readonly IndexObject[], signal: AbortSignal): Promise<void> {
  const keys = objects.map(({ key }) => key);
  for await (const _ of removeObjects(log.archive.store, keys, signal));

  log.objects = log.objects.filter((object) => !objects.includes(object));
}
