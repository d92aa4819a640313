import { type EtcdBackend, openBackend } from '../../backup/backend/backend.ts';
import { BackendError } from '../../backup/backend/backend-error.ts';
import { hashOf, KeyPositions, NO_POSITION } from '../../backup/backend/key-positions.ts';
import { keyOf } from '../../backup/backend/key-value.ts';
import { checkRevisionKey, isTombstone, laterOf, revisionOf } from '../../backup/backend/revision-key.ts';
import { databaseIn } from '../../backup/backend/snapshot-file.ts';
import { type Full, revisionOf as revisionOfFull } from '../../backup/log/full.ts';
import type { LogRun } from '../../backup/log/log-runs.ts';
import type { Ancestry } from '../../backup/restore/ancestry.ts';
import { copyFull, noUsableFull } from '../../backup/restore/archive-source.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreOptions } from '../../backup/restore/restore-options.ts';
import { fullsToTry, type SkippedFull } from '../../backup/restore/restore-plan.ts';
import { isUnusableFull } from '../../backup/restore/splice-restore.ts';
import type { WorkFile } from '../../backup/restore/work-directory.ts';
import { describeError } from '../../base/errors.ts';
import { type Reading, revisionsIn } from './changes.ts';
import { type Entry, entryOf } from './entry.ts';
import type { Sieve } from './read-plans.ts';
import { RecordSpool } from './record-spool.ts';
import { isOneKey, narrowed, type Selection } from './selection.ts';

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
 * Notes versions of the keys. The last that is noted of a key is its latest.
 * @param noted the keys that `note` has kept so far
 */
type Fill = (note: Note, noted: KeyPositions) => Promise<void>;

/** The newest part of the log that is read first. Each further part is twice as long. */
const FIRST_PART_REVISIONS = 4096n;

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
      const result = await collect(async (note, noted) => {
        const span = { after: revisionOfFull(full), last: plan.revision };
        await readNewestFirst({ ...options, ancestry: plan.ancestry, span, selection }, note, noted);

        const rest = withoutNoted(selection, noted);
        if (rest !== null) await readFullKeys(full, rest, note, options);
      });
      return { result, skipped };
    } catch (error) {
      if (!isUnusableFull(error)) throw error;
      skipped.push({ full: full.name, why: describeError(error) });
    }
  }
  throw noUsableFull(plan, skipped);
}

interface LogPart extends Reading, Wanted {
  readonly ancestry: Ancestry;
}

/** Notes the latest version of each selected key that an unbroken part of the log changes, and few of the others. */
export async function readNewestFirst(log: LogPart, note: Note, noted: KeyPositions): Promise<void> {
  const { span, ancestry } = log;
  const read = async (part: LogRun, selection: Selection): Promise<void> => {
    for await (const { events } of revisionsIn(part, ancestry, { ...selection, sieve: keepLatest }, log))
      for (const { key, change, keyValue } of events) await note(key, change === 'deleted' ? null : keyValue);
  };

  for (let { last } = span, length = FIRST_PART_REVISIONS; last > span.after; last -= length, length *= 2n) {
    const rest = withoutNoted(log.selection, noted);
    if (rest === null) return;

    const after = laterOf(last - length, span.after);
    try {
      await read({ after, last }, rest);
    } catch (error) {
      if (!(error instanceof RestoreError) || after === span.after) throw error;
      // Only a reader that comes from the start can tell how far the log is sound.
      return await read({ after: span.after, last }, rest);
    }
  }
}

const keepLatest: Sieve = (_, keep) => {
  let latest = 0;
  return {
    add: (revision) => {
      latest = revision;
    },
    end: () => keep(latest),
  };
};

/** Leaves out the keys that have been noted by now, but not those that will be. Returns `null` if none is left. */
function withoutNoted(selection: Selection, noted: KeyPositions): Selection | null {
  const { count } = noted;
  if (count === 0) return selection;
  if (isOneKey(selection)) return null;

  const isNoted = (key: Buffer): boolean => {
    const number = noted.find(key, hashOf(key));
    return number >= 0 && number < count;
  };
  return narrowed(selection, (key) => !isNoted(key));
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
    const note: Note = async (key, record) => {
      const position = record === null ? NO_POSITION : await records.add(record);
      positions.set(positions.add(key, hashOf(key)), position);
    };
    await fill(note, positions);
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

async function readFullKeys(
  full: Full,
  selection: Selection,
  note: Note,
  options: KeysAtOptions,
): Promise<void> {
  const { plan, work, signal } = options;
  const copy = await work.newFile('full');
  try {
    await copyFull(options, full, copy);
    const backend = await openBackend(databaseIn(copy));
    if (backend.compactRevision > plan.revision)
      throw new BackendError('malformed', `the backup was compacted at revision ${backend.compactRevision}`);
    if (backend.revision < revisionOfFull(full))
      throw new BackendError('malformed', `the backup ends at revision ${backend.revision}`);

    await readKeys(backend, { selection, span: { after: 0n, last: plan.revision }, signal }, note);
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
