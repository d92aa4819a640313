import { ArchiveError } from '../../backup/errors.ts';
import { PACK_SEGMENTS } from '../../backup/format/object-keys.ts';
import type { SegmentItem } from '../../backup/format/segment-items.ts';
import { type IndexedSegment, segmentsOf } from '../../backup/key-index/index-format.ts';
import { type OpenSegment, openSegment } from '../../backup/log/log-segments.ts';
import { readsAhead } from '../../backup/store/store-port.ts';
import { mapAhead } from '../../base/map-ahead.ts';
import type { Reading, RevisionChanges, Step } from './changes.ts';
import { changesIn } from './key-changes.ts';
import type { ReadPlan, Wanted } from './read-plans.ts';

interface WantedSegment extends IndexedSegment {
  readonly revisions: Float64Array;
  /** Whether so many of the segments that follow are wanted that their pack is best fetched whole. */
  readonly isInRow: boolean;
}

const SEGMENTS_AHEAD = 16;
/** So many revisions within the length of a pack make a row. */
const ROW_REVISIONS = 8;

/**
 * Reads a plan's revisions from the log. Returns the revision up to which it has come. That is before the plan's last if
 * a segment cannot be read, and what is wrong is then for the reader of the whole log to say.
 */
export async function* readPlanned(
  plan: ReadPlan,
  wanted: Wanted,
  reading: Reading,
): AsyncGenerator<Step, bigint, undefined> {
  const times = new TimeQueue(plan);
  let done = Number(plan.after);

  for await (const [{ after, revisions }, opened] of openWanted(plan, reading)) {
    done = Math.max(done, after);
    let left = revisions;

    try {
      yield { changes: times.takeUpTo(done), done: BigInt(done) };

      for await (const item of opened?.items ?? []) {
        const count = countUpTo(left, 0, Number(item.lastRevision));
        if (item.kind !== 'batch' || count === 0) continue;
        if ((left[0] ?? 0) <= Number(item.lastRevision) - item.times.length) break;

        done = left[count - 1] ?? done;
        yield { changes: changesOf(item, left.subarray(0, count), times, wanted), done: BigInt(done) };
        left = left.subarray(count);
        if (left.length === 0) break;
      }
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
    } finally {
      await opened?.close();
    }
    if (left.length > 0) return BigInt(done);
  }

  yield { changes: times.takeUpTo(Number(plan.last)), done: plan.last };
  return plan.last;
}

/** The caller closes what it gets. What has been opened ahead is closed here, or its connection would keep the process alive. */
async function* openWanted(
  plan: ReadPlan,
  { archive, signal }: Reading,
): AsyncGenerator<[WantedSegment, OpenSegment | null], void, undefined> {
  const untaken: Promise<OpenSegment | null>[] = [];
  const open = async (segment: WantedSegment): Promise<[WantedSegment, OpenSegment | null]> => {
    const opening = openSegment(archive, plan.epoch, segment.sequence, { signal, isInRow: segment.isInRow });
    untaken.push(opening);
    return [segment, await opening];
  };

  try {
    const ahead = readsAhead(archive.store) ? SEGMENTS_AHEAD : 1;
    for await (const next of mapAhead(wantedSegments(plan), ahead, open)) {
      void untaken.shift();
      yield next;
    }
  } finally {
    await Promise.allSettled(untaken.map(async (opening) => await (await opening)?.close()));
  }
}

function* wantedSegments({ indexes, revisions }: ReadPlan): Generator<WantedSegment, void, undefined> {
  let done = 0;

  for (const index of indexes) {
    const { start, end } = index.object;
    if ((revisions[done] ?? Number.POSITIVE_INFINITY) > end.revision) continue;
    const packRevisions = (PACK_SEGMENTS * (end.revision - start.revision)) / (end.sequence - start.sequence);

    for (const segment of segmentsOf(index)) {
      const next = countUpTo(revisions, done, segment.last);
      if (next === done) continue;

      const isInRow =
        (revisions[next + ROW_REVISIONS] ?? Number.POSITIVE_INFINITY) <= segment.last + packRevisions;
      yield { ...segment, revisions: revisions.subarray(done, next), isInRow };
      done = next;
    }
  }
}

/** @param known so many of the sorted revisions are known to be no later than `last` */
function countUpTo(revisions: Float64Array, known: number, last: number): number {
  let count = known;
  while ((revisions[count] ?? Number.POSITIVE_INFINITY) <= last) count += 1;
  return count;
}

function* changesOf(
  batch: SegmentItem & { readonly kind: 'batch' },
  revisions: Float64Array,
  times: TimeQueue,
  wanted: Wanted,
): Generator<RevisionChanges, void, undefined> {
  const first = Number(batch.lastRevision) - batch.times.length + 1;
  let previous = 0;

  for (const each of revisions) {
    if (each === previous) continue;
    previous = each;

    yield* times.takeUpTo(each - 1);
    times.takeUpTo(each);

    const { revision, events, earliestMs } = batch.table.at(each - first);
    const atMs = batch.times[each - first] ?? 0;
    yield { kind: 'changes', revision, atMs, earliestMs, events: changesIn(events, wanted) };
  }
}

/** The revisions without a selected key that show how time has passed. The index has their times. */
class TimeQueue {
  readonly #times: ReadPlan['indexes'][number]['times'];
  #next = 0;

  constructor({ indexes, after }: ReadPlan) {
    this.#times = indexes.flatMap(({ times }) => times.filter(({ revision }) => revision > after));
  }

  takeUpTo(last: number): RevisionChanges[] {
    const taken: RevisionChanges[] = [];

    for (
      let time = this.#times[this.#next];
      time !== undefined && time.revision <= last;
      time = this.#times[this.#next]
    ) {
      taken.push({ kind: 'changes', ...time, revision: BigInt(time.revision), events: [] });
      this.#next += 1;
    }
    return taken;
  }
}
