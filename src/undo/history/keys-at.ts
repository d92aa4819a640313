import { type EtcdBackend, openBackend } from '../../backup/backend/backend.ts';
import { BackendError } from '../../backup/backend/backend-error.ts';
import { hashOf, KeyPositions, NO_POSITION } from '../../backup/backend/key-positions.ts';
import { keyOf } from '../../backup/backend/key-value.ts';
import { checkRevisionKey, isTombstone, revisionOf } from '../../backup/backend/revision-key.ts';
import { databaseIn } from '../../backup/backend/snapshot-file.ts';
import type { Full } from '../../backup/log/full.ts';
import { copyFull, noUsableFull } from '../../backup/restore/archive-source.ts';
import type { RestoreOptions } from '../../backup/restore/restore-options.ts';
import { fullsToTry, type SkippedFull } from '../../backup/restore/restore-plan.ts';
import { isUnusableFull } from '../../backup/restore/splice-restore.ts';
import type { WorkFile } from '../../backup/restore/work-directory.ts';
import { describeError } from '../../base/errors.ts';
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
/** Notes every version of the keys, oldest first. */
type Fill = (note: Note) => Promise<void>;

/**
 * Reads the selected keys at the plan's revision, from a full backup and the log. Iteration is in key order. Only the
 * keys are kept in memory. Rejects with a `RestoreError` (`unreachable`) if the archive is too damaged.
 */
export async function keysAt(selection: Selection, options: KeysAtOptions): Promise<PastKeys> {
  const { work, signal } = options;
  const collect = async (fill: Fill): Promise<PastKeys> =>
    await spool(await work.newFile('result'), signal, fill);
  const { result, skipped } = await readKeysAt(selection, options, collect);
  return { ...result, skipped };
}

/** Like {@link keysAt}, but `collect` decides what is kept. It is called again if a full backup proves unusable. */
export async function readKeysAt<T>(
  selection: Selection,
  options: KeysAtOptions,
  collect: (fill: Fill) => Promise<T>,
): Promise<{ readonly result: T; readonly skipped: readonly SkippedFull[] }> {
  const { plan } = options;
  const skipped = [...plan.skipped];
  for await (const full of fullsToTry(plan)) {
    try {
      const result = await collect(async (note) => {
        const span = { after: await readFullKeys(full, selection, note, options), last: plan.revision };
        for await (const { events } of revisionsIn(span, plan.ancestry, selection, options))
          for (const { key, change, keyValue } of events)
            await note(key, change === 'deleted' ? null : keyValue);
      });
      return { result, skipped };
    } catch (error) {
      if (!isUnusableFull(error)) throw error;
      skipped.push({ full: full.name, why: describeError(error) });
    }
  }
  throw noUsableFull(plan, skipped);
}

/** Reads the selected keys of a database as they were at the end of `span`, if they were written within it. */
export async function keysIn(
  backend: EtcdBackend,
  { selection, span, signal }: Wanted,
  file: WorkFile,
): Promise<PastKeys> {
  return await spool(
    file,
    signal,
    async (note) => await readKeys(backend, { selection, span, signal }, note),
  );
}

/** Stores in `file` every version that `fill` notes, and returns the latest ones. */
export async function spool(file: WorkFile, signal: AbortSignal, fill: Fill): Promise<PastKeys> {
  const [records, positions] = [new RecordSpool(file), new KeyPositions()];
  try {
    await fill(async (key, record) =>
      positions.set(
        positions.add(key, hashOf(key)),
        record === null ? NO_POSITION : await records.add(record),
      ),
    );
  } catch (error) {
    await file.remove();
    throw error;
  }
  const order = positions.sortedPositions();
  return {
    count: order.length,
    skipped: [],
    async *[Symbol.asyncIterator]() {
      for (const position of order) {
        signal.throwIfAborted();
        yield entryOf(await records.read(position));
      }
    },
    close: async () => await file.remove(),
  };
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
    await readKeys(backend, { selection, span: { after: 0n, last: plan.revision }, signal }, note);
    return backend.revision;
  } finally {
    await copy.remove();
  }
}

interface Wanted {
  readonly selection: Selection;
  readonly span: { readonly after: bigint; readonly last: bigint };
  readonly signal: AbortSignal;
}

/** Notes every version of the selected keys that was written within `span`. */
export async function readKeys(
  backend: EtcdBackend,
  { selection, span, signal }: Wanted,
  note: Note,
): Promise<void> {
  for await (const leaf of backend.keys.leaves()) {
    signal.throwIfAborted();
    for (let index = 0; index < leaf.count; index += 1) {
      const [stored, record] = [leaf.key(index), leaf.value(index)];
      checkRevisionKey(stored);
      const [key, revision] = [keyOf(record), revisionOf(stored)];
      if (key.length > 0 && selection.has(key) && span.after < revision && revision <= span.last)
        await note(key, isTombstone(stored) ? null : record);
    }
  }
}
