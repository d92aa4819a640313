import type { Finding } from '../../assessment/problems.ts';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { Seat } from '../../protocol/record/seat.ts';

/* Warns about disks that are too slow for etcd. The scheduler's decisions never see this. */

/** etcd's documentation asks for a 99th percentile below 10 ms. The warning ends lower, so that it does not flap. */
const SLOW_MS = 10;
const FAST_MS = 8;
const READ_EVERY_MS = 15_000;
const WINDOW_MS = 5 * 60_000;
/** The window of a cluster with few writes grows up to this length, until it has enough fsyncs. */
const WINDOW_MS_MAX = 60 * 60_000;
/** With less evidence than this, the last verdict stands. */
const FSYNCS_MIN = 200;
const INTERVALS_MIN = 4;

const BUCKET = /^etcd_disk_wal_fsync_duration_seconds_bucket\{le="([^"]+)"\} (\S+)$/gm;

/** The number of fsyncs that took at most `leMs`, in ascending order. The last bucket has all of them. */
type Histogram = readonly { readonly leMs: number; readonly count: number }[];

interface Disk {
  /** The last reading, which counts from the start of etcd. */
  readonly total: Histogram;
  /** What was added between two readings, newest first. */
  readonly intervals: readonly { readonly atMs: number; readonly added: Histogram }[];
  /** The 99th percentile, while the disk counts as slow. */
  readonly slowMs: number | null;
}

export interface DiskWatch {
  /** Reads the members' metrics until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void>;
  readonly warnings: () => readonly Finding[];
}

export function createDiskWatch(parts: {
  readonly clock: Clock;
  readonly seats: () => readonly Seat[];
  readonly readMetrics: (seat: Seat, signal: AbortSignal) => Promise<string>;
}): DiskWatch {
  const { clock, seats, readMetrics } = parts;
  let disks = new Map<string, Disk | undefined>();
  const read = async (seat: Seat, signal: AbortSignal): Promise<[string, Disk | undefined]> => {
    const before = disks.get(seat.id);
    const text = await withDeadline(clock, READ_EVERY_MS, signal, (within) =>
      readMetrics(seat, within),
    ).catch(() => '');
    const total = [...text.matchAll(BUCKET)].map(([, le, count]) => ({
      leMs: le === '+Inf' ? Number.POSITIVE_INFINITY : Number(le) * 1000,
      count: Number(count),
    }));
    return [seat.id, total.length === 0 ? before : withReading(before, total, clock.monotonicMs())];
  };
  return {
    async run(signal) {
      while (!signal.aborted) {
        disks = new Map(await Promise.all(seats().map((seat) => read(seat, signal))));
        await clock.sleep(READ_EVERY_MS, signal);
      }
    },
    warnings: () =>
      seats().flatMap(({ id, slot, hostname }) => {
        const slowMs = disks.get(id)?.slowMs ?? null;
        if (slowMs === null) return [];
        const message =
          `the disk of ${slot} on ${hostname} is too slow for etcd: the 99th percentile of the log’s fsync is ` +
          `about ${Math.round(slowMs)} ms, and should be well below ${SLOW_MS} ms`;
        return [{ code: 'slow-disk', message, slot }];
      }),
  };
}

function withReading(disk: Disk | undefined, total: Histogram, nowMs: number): Disk {
  if (disk === undefined) return { total, intervals: [], slowMs: null };
  const added = combine(total, disk.total, -1);
  // etcd has restarted.
  if (added.some(({ count }) => count < 0)) return { ...disk, total };
  const intervals = [{ atMs: nowMs, added }, ...disk.intervals].filter(
    ({ atMs }) => nowMs - atMs < WINDOW_MS_MAX,
  );
  let window = added;
  for (const older of intervals.slice(1)) {
    if (nowMs - older.atMs >= WINDOW_MS && sizeOf(window) >= FSYNCS_MIN) break;
    window = combine(window, older.added, 1);
  }
  if (intervals.length < INTERVALS_MIN || sizeOf(window) < FSYNCS_MIN) return { ...disk, total, intervals };
  const p99Ms = p99Of(window);
  return { total, intervals, slowMs: p99Ms > (disk.slowMs === null ? SLOW_MS : FAST_MS) ? p99Ms : null };
}

const sizeOf = (histogram: Histogram): number => histogram.at(-1)?.count ?? 0;

function combine(one: Histogram, other: Histogram, sign: 1 | -1): Histogram {
  return one.map(({ leMs, count }, at) => ({ leMs, count: count + sign * (other[at]?.count ?? 0) }));
}

/** Interpolates within a bucket as Prometheus's `histogram_quantile` does, so that the dashboard agrees. */
function p99Of(histogram: Histogram): number {
  const rank = 0.99 * sizeOf(histogram);
  const below = histogram.findLast(({ count }) => count < rank) ?? { leMs: 0, count: 0 };
  const above = histogram.find(({ count }) => count >= rank);
  if (above === undefined || !Number.isFinite(above.leMs)) return below.leMs;
  return below.leMs + ((above.leMs - below.leMs) * (rank - below.count)) / (above.count - below.count);
}
