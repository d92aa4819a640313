import { isDeepStrictEqual } from 'node:util';
import { readEvent } from '../../../src/backup/format/events.ts';
import { fullDataKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, type Epoch, openArchive } from '../../../src/backup/log/archive.ts';
import type { Full } from '../../../src/backup/log/full.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { readRetention } from '../../../src/backup/log/stored-retention.ts';
import { assert } from '../../../src/base/assert.ts';
import { listEpochs, listFulls } from '../../backup/listings.ts';
import { snapshotIn } from '../archive-checks.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../memory-archive-store.ts';
import { storeOf } from '../model-backend.ts';
import { type Change, type KeyStore, recordsOf } from '../model-store.ts';
import type { SimArchive } from '../sim-archive.ts';
import type { History } from './followed-etcd.ts';

/* Holds what the locations can restore against the model's true histories. It uses nothing of `src/backup/follow/`. */

/** A full backup, with the logged revisions that follow it without a gap. */
interface Restorable {
  readonly epoch: number;
  readonly full: string;
  readonly from: number;
  readonly to: number;
  /** Those that went through all of these states. */
  readonly histories: readonly History[];
}

interface Recorded {
  readonly archive: MemoryArchiveStore;
  readonly copy: MemoryArchiveStore | null;
  readonly replacements: number;
}

const { signal } = new AbortController();
const HASH_BYTES = 32;

export class HistoryChecks {
  /** How often all members that answer have got another history. */
  replacements = 0;
  readonly #histories: readonly History[];
  readonly #recorded: Recorded[] = [];
  readonly #databases = new Map<string, KeyStore>();
  readonly #evidentEnds: { readonly history: History; readonly revision: number }[] = [];

  constructor(histories: readonly History[]) {
    this.#histories = histories;
  }

  /** Keeps the locations as they are, so that a pruning cannot hide a violation. */
  record({ storage, copy }: SimArchive): Recorded {
    const recorded = {
      archive: clone(storage),
      copy: copy && clone(copy.storage),
      replacements: this.replacements,
    };
    this.#recorded.push(recorded);
    return recorded;
  }

  /** Says that a history has ended in a way that no follower may miss, after this revision was archived. */
  expectPin(history: History, revision: number): void {
    this.#evidentEnds.push({ history, revision });
  }

  /** Returns the last revision of the epoch that one location can restore. */
  async findEnd({ storage }: SimArchive, epoch: number): Promise<number> {
    const restorables = await this.#read(clone(storage), 'a location');
    return Math.max(0, ...restorables.filter((one) => one.epoch === epoch).map(({ to }) => to));
  }

  /** Returns the revisions that only the first location restores, apart from those that the second has pruned. */
  async findLacking({ storage, copy }: SimArchive): Promise<readonly number[]> {
    const first = await this.#read(clone(storage), 'the archive');
    const second = copy === null ? first : await this.#read(clone(copy.storage), 'the copy');
    const epoch = first.at(-1)?.epoch;
    const held = second.filter((one) => one.epoch === epoch);

    const revisions = first
      .filter((one) => one.epoch === epoch)
      .flatMap(({ from, to }) => Array.from({ length: to - from + 1 }, (_, at) => from + at));
    const isLacking = (revision: number): boolean =>
      held.some(({ from }) => from < revision) &&
      !held.some(({ from, to }) => from <= revision && revision <= to);
    return [...new Set(revisions)].filter(isLacking);
  }

  async hasLogged({ storage }: SimArchive, number: number, revision: number): Promise<boolean> {
    const archive = await open(clone(storage));
    const epoch = (await listEpochs(archive, signal)).find(({ document }) => document.epoch === number);
    return epoch !== undefined && (await readWrites(archive, epoch)).has(revision);
  }

  /** Throws at the first violation. The followers must have caught up with `current`. */
  async assertAtEnd(places: SimArchive, current: History): Promise<void> {
    const last = this.record(places);

    const ever: Restorable[] = [];
    for (const { archive, copy, replacements } of this.#recorded) {
      ever.push(...(await this.#read(archive, 'the archive')));
      if (copy !== null) await this.#read(copy, 'the copy');

      const epoch = ever.at(-1)?.epoch ?? 1;
      assert(epoch <= replacements + 1, `F2 violated: epoch ${epoch} after ${replacements} new histories`);
    }
    assertUncheckedOnlyIfCompacted(ever);

    await this.#assertComplete(last.archive, 'the archive', ever, current);
    if (last.copy !== null) await this.#assertComplete(last.copy, 'the copy', ever, current);
  }

  async #assertComplete(
    store: MemoryArchiveStore,
    place: string,
    ever: readonly Restorable[],
    current: History,
  ): Promise<void> {
    const restorables = await this.#read(store, place);
    const newest = restorables.at(-1);
    assert(
      newest?.to === current.store.revision && newest.histories.includes(current),
      `F4 violated: ${place} does not restore the present`,
    );

    const { pins } = await readRetention(await open(store), signal);
    const pinned = restorables.filter(({ epoch, full }) =>
      pins.some((pin) => pin.name === `end-of-epoch-${epoch}` && pin.full === full),
    );
    assert(
      pins.every(({ epoch }) => epoch < newest.epoch),
      `F3 violated: ${place} pins an epoch that goes on`,
    );

    for (const { epoch, to } of ever) {
      const isKept = epoch === newest.epoch || pinned.some((one) => one.epoch === epoch && one.from >= to);
      assert(isKept, `F3 violated: epoch ${epoch} had reached revision ${to}, which ${place} does not pin`);
    }
    for (const { history, revision } of this.#evidentEnds) {
      const isKept = pinned.some(({ from, histories }) => from >= revision && histories.includes(history));
      assert(isKept, `F3 violated: ${place} does not pin the end of ${history.name} at revision ${revision}`);
    }
  }

  /** Throws if a restore would give a state that no history has had. */
  async #read(store: MemoryArchiveStore, place: string): Promise<readonly Restorable[]> {
    if (!store.objects.has('archive.json')) return [];
    const archive = await open(store);

    const restorables: Restorable[] = [];
    for (const epoch of await listEpochs(archive, signal)) {
      const logged = await readWrites(archive, epoch);

      for (const full of await listFulls(archive, epoch, signal)) {
        const database = await this.#load(store, full);
        const from = database.revision;
        const writes = [...recordsOf(database)];
        let to = from;
        for (let next = logged.get(to + 1); next !== undefined; next = logged.get(to + 1)) {
          writes.push(next);
          to += 1;
        }

        const number = epoch.document.epoch;
        const histories = this.#histories.filter((history) => hasHad(history, database, writes));
        const where = `revisions ${from} to ${to} of epoch ${number} in ${place}`;
        assert(histories.length > 0, `F2 violated: ${where} mix two histories`);
        restorables.push({ epoch: number, full: full.name, from, to, histories });
      }
    }
    return restorables.toSorted((one, other) => one.epoch - other.epoch || one.from - other.from);
  }

  async #load({ objects }: MemoryArchiveStore, { name, document }: Full): Promise<KeyStore> {
    const stored = objects.get(fullDataKey(document.epoch, name));
    assert(stored !== undefined, `full backup ${name} has no data`);

    const database =
      this.#databases.get(document.sha256) ?? (await storeOf(snapshotIn(stored).subarray(0, -HASH_BYTES)));
    this.#databases.set(document.sha256, database);
    return database;
  }
}

/**
 * An epoch may go on with another history only if that has compacted the revision which would have shown it. Each step is
 * judged by itself: a later restore may bring that history back without its compaction, and lose nothing.
 */
function assertUncheckedOnlyIfCompacted(restorables: readonly Restorable[]): void {
  for (const earlier of restorables) {
    const fits = (history: History): boolean =>
      earlier.histories.includes(history) || history.store.compactRevision >= earlier.to;

    const later = restorables.filter(({ epoch, to }) => epoch === earlier.epoch && to > earlier.to);
    const nextEnd = Math.min(...later.map(({ to }) => to));
    for (const { epoch, histories } of later.filter(({ to }) => to === nextEnd)) {
      assert(histories.some(fits), `F2 violated: epoch ${epoch} has another history after ${earlier.to}`);
    }
  }
}

function hasHad(history: History, database: KeyStore, writes: readonly Change[]): boolean {
  const values = new Map<string, string>();
  for (const { revision, key, value } of history.writes) {
    if (revision > database.revision) break;
    if (value === null) values.delete(key);
    else values.set(key, value);
  }

  const made = new Map(history.writes.map((write) => [write.revision, write]));
  return (
    isDeepStrictEqual(values, database.values) &&
    writes.every((write) => isDeepStrictEqual(write, made.get(write.revision)))
  );
}

async function readWrites(archive: Archive, epoch: Epoch): Promise<ReadonlyMap<number, Change>> {
  const writes = new Map<number, Change>();

  for await (const item of readLog(archive, epoch, { signal })) {
    if (item.kind !== 'batch') continue;
    for (const event of item.batch.revisions.flatMap(({ events }) => [...events].map(readEvent))) {
      const revision = Number(event.modRevision);
      const value = event.type === 'put' ? Buffer.from(event.value).toString() : null;
      writes.set(revision, { revision, key: Buffer.from(event.key).toString(), value });
    }
  }
  return writes;
}

async function open(store: MemoryArchiveStore): Promise<Archive> {
  return await openArchive(store, { archiveId: null, owner: null }, signal);
}

function clone({ objects }: MemoryArchiveStore): MemoryArchiveStore {
  const store = createMemoryArchiveStore();
  for (const [key, bytes] of objects) store.objects.set(key, bytes);
  return store;
}
