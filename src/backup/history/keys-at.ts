import { describeError } from '../../base/errors.ts';
import { openBackend } from '../backend/backend.ts';
import { BackendError } from '../backend/backend-error.ts';
import { hashOf, KeyPlaces, NO_PLACE } from '../backend/key-places.ts';
import { keyOf } from '../backend/key-value.ts';
import { checkRevisionKey, isTombstone, revisionOf } from '../backend/revision-key.ts';
import { databaseIn } from '../backend/snapshot-file.ts';
import type { Full } from '../log/full.ts';
import { copyFull, noUsableFull } from '../restore/archive-source.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import type { SkippedFull } from '../restore/restore-plan.ts';
import { isUnusableFull } from '../restore/splice-restore.ts';
import { type Reading, revisionsIn } from './changes.ts';
import { type Entry, entryOf } from './entry.ts';
import { RecordSpool } from './record-spool.ts';
import type { Selection } from './selection.ts';

export type KeysAtOptions = Reading & Pick<RestoreOptions, 'plan' | 'work' | 'onProgress'>;

/** The selected keys as they were at one revision. They can be read until the work directory is removed. */
export interface PastKeys extends AsyncIterable<Entry> {
  readonly count: number;
  /** The full backups that could not be used. An older one took their place. */
  readonly skipped: readonly SkippedFull[];
  /** Closes the temporary file. */
  close(): Promise<void>;
}

/** Remembers the latest record of a key, or with `null` that the key was deleted. */
type Note = (key: Buffer, record: Uint8Array | null) => Promise<void>;

/**
 * Reads the selected keys at the plan's revision, from a full backup and the log. Iteration is in key order. Only the
 * keys are kept in memory. Rejects with a `RestoreError` (`unreachable`) if the archive is too damaged.
 */
export async function keysAt(selection: Selection, options: KeysAtOptions): Promise<PastKeys> {
  const { plan, work, signal } = options;
  const skipped = [...plan.skipped];
  for (const full of plan.fulls) {
    const file = await work.newFile('result');
    const records = new RecordSpool(file);
    try {
      const order = await collect(full, selection, records, options);
      return {
        count: order.length,
        skipped,
        async *[Symbol.asyncIterator]() {
          for (const place of order) {
            signal.throwIfAborted();
            yield entryOf(await records.read(place));
          }
        },
        close: async () => await file.remove(),
      };
    } catch (error) {
      await file.remove();
      if (!isUnusableFull(error)) throw error;
      skipped.push({ full: full.name, why: describeError(error) });
    }
  }
  throw noUsableFull(plan, skipped);
}

/** Adds every version of the selected keys to `records`. Returns the numbers of the latest ones, in key order. */
async function collect(
  full: Full,
  selection: Selection,
  records: RecordSpool,
  options: KeysAtOptions,
): Promise<Uint32Array> {
  const { ancestry, revision: last } = options.plan;
  const places = new KeyPlaces();
  const note: Note = async (key, record) =>
    places.setPlace(places.add(key, hashOf(key)), record === null ? NO_PLACE : await records.add(record));
  const after = await readFullKeys(full, selection, note, options);
  for await (const { events } of revisionsIn({ after, last }, ancestry, selection, options))
    for (const { key, change, keyValue } of events) await note(key, change === 'deleted' ? null : keyValue);
  return places.sortedPlaces();
}

/** Returns the revision of the full backup. */
async function readFullKeys(
  full: Full,
  selection: Selection,
  note: Note,
  options: KeysAtOptions,
): Promise<bigint> {
  const { plan, work, signal } = options;
  const copy = await work.newFile('full');
  try {
    await copyFull(options, full, copy);
    const backend = await openBackend(databaseIn(copy));
    if (backend.compactRevision > plan.revision)
      throw new BackendError('malformed', `the backup was compacted at revision ${backend.compactRevision}`);
    for await (const leaf of backend.keys.leaves()) {
      signal.throwIfAborted();
      for (let index = 0; index < leaf.count; index += 1) {
        const [revision, record] = [leaf.key(index), leaf.value(index)];
        checkRevisionKey(revision);
        const key = keyOf(record);
        if (key.length > 0 && selection.has(key) && revisionOf(revision) <= plan.revision)
          await note(key, isTombstone(revision) ? null : record);
      }
    }
    return backend.revision;
  } finally {
    await copy.remove();
  }
}
