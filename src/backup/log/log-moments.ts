/** A revision and the time at which it was archived, according to the archiving scheduler's clock. */
export interface Moment {
  readonly revision: bigint;
  readonly atMs: number;
}

/** The revision that a log had reached at a given time. */
export interface RevisionByTime {
  /** The latest revision that could have been archived by the given time, or `null` if there is no such revision. */
  readonly revision: bigint | null;
  /** If a clock jump makes the requested time ambiguous, the possible revisions, oldest first. Otherwise empty. */
  readonly candidates: readonly Moment[];
}

/** The tolerated clock skew between two schedulers. */
export const SKEW_MS = 1_000;
/** The tolerated clock skew between a scheduler and the machine that runs the restore. */
const READER_SKEW_MS = 60_000;
const CANDIDATES_MAX = 8;

/**
 * Finds the last revision archived at or before a given time. If the timestamps in the log jump backwards, the clock
 * was wrong either before or after the jump. There are two cases:
 *
 * - If the log also has a forward jump of the same size, the clock was wrong between the two jumps. The affected
 *   revisions could have been archived at any time between the surrounding trusted timestamps.
 * - Otherwise, the log does not show which timestamps are wrong, so times that occurred twice are ambiguous.
 *
 * @param moments timestamps sorted by revision. Not every revision has to be included.
 * @param nowMs the current wall-clock time. Timestamps in the future are not trusted.
 */
export function revisionByTime(moments: readonly Moment[], atMs: number, nowMs: number): RevisionByTime {
  const trusted = trustedIndexes(moments, nowMs);
  const times = trusted.map((index) => timeAt(moments, index));
  // Compute the earliest and latest time at which each revision may have been archived. If the clock jumped backwards,
  // `earliest` trusts the timestamps after the jump, while `latest` trusts the timestamps before the jump.
  const earliest = running(times.toReversed(), Math.min).toReversed();
  const highest = running(times.toReversed(), Math.max).toReversed();
  // If the clock jumped backwards and the timestamps never caught up again, the clock may still be slow. There is then
  // no upper bound for the true time.
  const latest = running(times, Math.max).map((ms, at) =>
    ms > (highest[at] ?? ms) + SKEW_MS ? Number.POSITIVE_INFINITY : ms,
  );
  const possible = earliest.findLastIndex((ms) => ms <= atMs);
  const disputed = latest.findIndex(
    (ms, at) => at <= possible && ms > atMs && ms - (earliest[at] ?? ms) > SKEW_MS,
  );
  const first = trusted[disputed === -1 ? possible : disputed - 1] ?? -1;
  const isExact = disputed === -1 && times[possible] === atMs;
  const last = isExact ? first : (trusted[possible + 1] ?? moments.length) - 1;
  const revision = moments[last]?.revision ?? null;
  if (first === last) return { revision, candidates: [] };
  const candidates = moments.filter(
    ({ atMs: ms }, index) =>
      index === first ||
      index === last ||
      (index > first && index < last && ms <= atMs && timeAt(moments, index + 1) > atMs),
  );
  return { revision, candidates: candidates.slice(-CANDIDATES_MAX) };
}

/** Whether the timestamp is in the future, which means that the archiver's clock was ahead. */
export const isFromFuture = ({ atMs }: Moment, nowMs: number): boolean => atMs > nowMs + READER_SKEW_MS;

const timeAt = (moments: readonly Moment[], index: number): number => moments[index]?.atMs ?? Number.NaN;

/** Returns the running minimum or maximum of `values`. */
function running(values: readonly number[], pick: (left: number, right: number) => number): number[] {
  let [picked = 0] = values;
  return values.map((value) => {
    picked = pick(picked, value);
    return picked;
  });
}

/** Filters out entries with clearly wrong timestamps, and returns the indexes of the remaining entries. */
function trustedIndexes(moments: readonly Moment[], nowMs: number): readonly number[] {
  const trusted = moments.flatMap((moment, index) => (isFromFuture(moment, nowMs) ? [] : [index]));
  const timeOf = (at: number): number => timeAt(moments, trusted[at] ?? -1);
  /** The time difference between entry `at` and the next entry, or 0 if revisions are missing between them. */
  const jumpAfter = (at: number): number => {
    const [index = -1, next = -1] = trusted.slice(at, at + 2);
    const skipped = (moments[next]?.revision ?? 0n) - (moments[index]?.revision ?? 0n) - BigInt(next - index);
    return skipped === 0n ? timeOf(at + 1) - timeOf(at) : 0;
  };
  /**
   * The clock jumped back at index `at`. Finds the nearest jumps before and after it that moved the clock at least as
   * far forward.
   */
  const jumpsAround = (at: number, high: number, low: number): readonly [number, number] => {
    const isAsFar = (index: number): boolean => jumpAfter(index) >= high - low - SKEW_MS;
    const before = trusted.findLastIndex((_, index) => index < at && timeOf(index) <= low && isAsFar(index));
    const after = trusted.findIndex((_, index) => index > at && timeOf(index + 1) >= high && isAsFar(index));
    return [before === -1 ? at : before, after === -1 ? at : after];
  };
  for (let at = 0; at + 1 < trusted.length; ) {
    const [high, low] = [timeOf(at), timeOf(at + 1)];
    const [first, last] = high - low > SKEW_MS ? jumpsAround(at, high, low) : [at, at];
    trusted.splice(first + 1, last - first);
    at = first === last ? at + 1 : Math.max(0, first - 1);
  }
  return trusted;
}
