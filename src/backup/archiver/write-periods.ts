import type { ArchivedRevision } from '../format/batch.ts';
import type { WatchMark } from '../log/watch-mark.ts';
import type { Arrival } from './log-queue.ts';

/** The log's precision. A revision is late if it may have been written longer than this before it was received. */
export const LATE_MS = 2_500;
/** Marks pile up only while revisions are not being read. Beyond this many, the periods get wider. */
const MARKS_MAX = 4_096;

/**
 * Finds the earliest time at which each revision can have been written: the last at which the cluster is known not to
 * have had it. So it does not matter what has kept the archiver from reading.
 */
export class WritePeriods {
  /** Sorted by revision. The first is never dropped, because revisions are read again if the spool is lost. */
  readonly #marks: WatchMark[] = [];
  #lastArrivalMs = 0;

  /** Takes marks in the order of their times. A later one wins even if the clock was set back. */
  note(mark: WatchMark): void {
    const earlier = this.#marks.findLastIndex(({ revision }) => revision < mark.revision) + 1;
    this.#marks.length = Math.min(earlier, MARKS_MAX - 1);
    this.#marks.push(mark);
  }

  /** Returns the arrival with `earliestMs` on its late revisions. */
  date(arrival: Arrival): Arrival {
    this.#lastArrivalMs = arrival.atMs;

    const revisions = arrival.revisions.map((one): ArchivedRevision => {
      const earliestMs = this.#markBefore(one.revision)?.atMs ?? arrival.atMs;
      return arrival.atMs - earliestMs > LATE_MS ? { ...one, earliestMs } : one;
    });
    return { ...arrival, revisions };
  }

  /** Returns the newest mark up to `revision`, unless it is within `toleranceMs` of the last arrival. */
  markBeyondLog(revision: bigint, toleranceMs: number): WatchMark | null {
    const mark = this.#marks.findLast((one) => one.revision <= revision);
    return mark !== undefined && Math.abs(mark.atMs - this.#lastArrivalMs) > toleranceMs ? mark : null;
  }

  /** Also drops the marks that no later revision needs. */
  #markBefore(revision: bigint): WatchMark | undefined {
    const marks = this.#marks;
    while ((marks[2]?.revision ?? revision) < revision) marks.splice(1, 1);

    return marks.slice(0, 2).findLast((mark) => mark.revision < revision);
  }
}
