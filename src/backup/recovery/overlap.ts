import type { EtcdBackend } from '../backend/backend.ts';
import { checkRevisionKey, earlierOf, firstKeyOf, laterOf, revisionOf } from '../backend/revision-key.ts';
import { recordsOf, type StoredRecord } from '../backend/splice.ts';
import { revisionOf as revisionOfFull } from '../log/full.ts';
import type { ArchivedHistory } from './archived-history.ts';

/** How many committed revisions to compare. Earlier revisions are checked with HashKV instead. */
const COMMITTED_REVISIONS_COMPARED = 200n;

export interface Overlap {
  /** The disk's revisions up to this one are committed, according to the member itself or to the archive. */
  readonly confirmedRevision: bigint;
  /** The first revision at which the disk and the archive differ, or `null` if no difference was found. */
  readonly forkRevision: bigint | null;
}

interface ArchivedRevision {
  readonly revision: bigint;
  readonly records: Iterable<StoredRecord> | AsyncIterable<StoredRecord>;
}

/**
 * Compares a disk with the archive, record by record (invariant S6). Covers the disk's last committed revisions and its
 * uncommitted ones.
 */
export async function compareOverlap(
  disk: EtcdBackend,
  committedRevision: bigint,
  history: ArchivedHistory,
): Promise<Overlap> {
  const start = earlierOf(committedRevision, history.ancestry.head) - COMMITTED_REVISIONS_COMPARED;
  // Read the committed and uncommitted revisions separately. Otherwise, a damaged segment among the committed revisions
  // would end the whole comparison.
  const before = await compare(disk, committedRevision, logged(history, start, committedRevision));
  if (before.forkRevision !== null) return before;
  const tail = await compare(disk, committedRevision, logged(history, committedRevision, disk.revision));
  const full = history.ancestry.fulls.at(-1);
  if (tail.forkRevision !== null || full === undefined) return tail;
  // A full backup may hold revisions that the log lacks.
  const [after, to] = [tail.confirmedRevision, earlierOf(disk.revision, revisionOfFull(full))];
  if (to <= after) return tail;
  const withFull = await history.inspect(
    full,
    async (backend) => await compare(disk, after, stored(backend, after, to)),
    ({ forkRevision }) => forkRevision !== null,
  );
  return withFull ?? tail;
}

async function compare(
  disk: EtcdBackend,
  committedRevision: bigint,
  archived: AsyncIterable<ArchivedRevision>,
): Promise<Overlap> {
  let confirmedRevision = committedRevision;
  for await (const { revision, records } of archived) {
    const share = await shareOf(recordsAt(disk, revision), records);
    const isComplete = share === 'all';
    // Compaction removes records but never changes one.
    const agrees = isComplete || (share === 'some' && revision <= disk.compactRevision);
    if (!agrees) return { confirmedRevision, forkRevision: revision };
    if (isComplete && revision === confirmedRevision + 1n) confirmedRevision = revision;
  }
  return { confirmedRevision, forkRevision: null };
}

/** Returns how many of `records` are in `own`, or `other` if that has a different one. Both must be in key order. */
async function shareOf(
  own: AsyncGenerator<StoredRecord, void, undefined>,
  records: ArchivedRevision['records'],
): Promise<'all' | 'some' | 'other'> {
  let share: 'all' | 'some' = 'all';
  try {
    let next = await own.next();
    for await (const { key, value } of records) {
      if (!next.done && next.value.key.equals(key) && Buffer.compare(next.value.value, value) === 0)
        next = await own.next();
      else share = 'some';
    }
    return next.done ? share : 'other';
  } finally {
    await own.return();
  }
}

async function* logged(
  history: ArchivedHistory,
  after: bigint,
  to: bigint,
): AsyncGenerator<ArchivedRevision, void, undefined> {
  for (const run of history.ancestry.runs) {
    for await (const { revisions } of history.changes(laterOf(run.after, after), earlierOf(run.last, to))) {
      for (const events of revisions) yield { revision: events.revision, records: recordsOf(events) };
    }
  }
}

async function* stored(
  backend: EtcdBackend,
  after: bigint,
  to: bigint,
): AsyncGenerator<ArchivedRevision, void, undefined> {
  for (let revision = laterOf(after, backend.compactRevision) + 1n; revision <= to; revision += 1n) {
    yield { revision, records: recordsAt(backend, revision) };
  }
}

async function* recordsAt(
  { keys }: EtcdBackend,
  revision: bigint,
): AsyncGenerator<StoredRecord, void, undefined> {
  for await (const leaf of keys.leaves(firstKeyOf(revision))) {
    for (let index = 0; index < leaf.count; index += 1) {
      const key = leaf.key(index);
      checkRevisionKey(key);
      if (revisionOf(key) !== revision) return;
      yield { key, value: leaf.value(index) };
    }
  }
}
