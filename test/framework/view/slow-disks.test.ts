import { expect, test } from 'vitest';
import type { Clock } from '../../../src/base/ports.ts';
import { createDiskWatch } from '../../../src/framework/view/slow-disks.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';

/** What happens in the 15 s before a reading: fsyncs as `[count, milliseconds]`, or an event. */
type Interval = readonly (readonly [number, number])[] | 'restart' | 'silent';

const BOUNDS = Array.from({ length: 14 }, (_, at) => 0.001 * 2 ** at);
const SEAT = { id: 'seat-1', slot: 'etcd-0', hostname: 'agent-1' } as Seat;

/** Returns the warning after each interval, or an empty string. */
async function warningsAfter(...intervals: readonly Interval[]): Promise<readonly string[]> {
  const stop = new AbortController();
  const seen: string[] = [];
  let fsyncs: (readonly [number, number])[] = [];
  const clock = {
    monotonicMs: () => seen.length * 15_000,
    sleep: async (_, signal) => {
      // Deadlines sleep on a signal of their own, and never pass here.
      if (signal !== stop.signal) return await new Promise(() => {});
      if (seen.push(watch.warnings()[0]?.message.toString() ?? '') === intervals.length) stop.abort();
    },
  } as Clock;
  const readMetrics = async (): Promise<string> => {
    const interval = intervals[seen.length] ?? [];
    if (interval === 'silent') throw new Error('connection refused');
    fsyncs = interval === 'restart' ? [] : [...fsyncs, ...interval];
    const within = (bound: number): number =>
      fsyncs.reduce((sum, [count, ms]) => sum + (ms / 1000 <= bound ? count : 0), 0);
    const line = (le: string | number, count: number): string =>
      `etcd_disk_wal_fsync_duration_seconds_bucket{le="${le}"} ${count.toExponential()}\n`;
    return BOUNDS.map((bound) => line(bound, within(bound))).join('') + line('+Inf', within(Infinity));
  };
  const watch = createDiskWatch({ clock, seats: () => [SEAT], readMetrics });
  await watch.run(stop.signal);
  return seen;
}

const times = (count: number, interval: Interval): Interval[] =>
  Array.from({ length: count }, () => interval);
/** The indexes at which the warning begins or ends. */
const changesOf = (seen: readonly string[]): number[] =>
  seen.flatMap((one, at) => (Boolean(one) === Boolean(seen[at - 1]) ? [] : [at]));
const FAST: Interval = [[100, 1]];
const SLOW: Interval = [[100, 30]];

test('a disk that turns slow after a long life is reported at once, and until the window is clean', async () => {
  const seen = await warningsAfter(
    [[10_000_000, 1]],
    ...times(30, FAST),
    ...times(4, SLOW),
    ...times(30, FAST),
  );
  expect(changesOf(seen)).toEqual([31, 54]);
  expect(seen[34]).toMatch(/etcd-0 on agent-1 is too slow.* about 31 ms/);
});

test('a slow past, a short watch and a few fsyncs are no evidence', async () => {
  expect(changesOf(await warningsAfter([[10_000, 500]], ...times(10, FAST)))).toEqual([]);
  expect(changesOf(await warningsAfter(...times(6, SLOW)))).toEqual([4]);
  expect(changesOf(await warningsAfter([], [[50, 30]], ...times(300, []), [[199, 30]]))).toEqual([]);
});

test('the window grows for a cluster with few writes', async () => {
  expect(changesOf(await warningsAfter(...times(120, [[2, 30]])))).toEqual([100]);
});

test('a disk near the limit does not flap', async () => {
  const above: Interval = [
    [980, 1],
    [20, 12],
  ];
  const below: Interval = [
    [989, 1],
    [11, 12],
  ];
  expect(changesOf(await warningsAfter(...times(30, below)))).toEqual([]);
  const seen = await warningsAfter(...times(30, above), ...times(30, below), ...times(30, above));
  expect(changesOf(seen)).toEqual([4]);
});

test('silence, a restart of etcd and idleness do not end the warning', async () => {
  const seen = await warningsAfter(
    ...times(6, SLOW),
    'silent',
    'restart',
    ...times(300, []),
    ...times(2, FAST),
  );
  expect(changesOf(seen)).toEqual([4, 309]);
});

test('fsyncs beyond the last bucket are reported with that bound', async () => {
  expect((await warningsAfter(...times(5, [[100, 20_000]]))).at(-1)).toContain('8192 ms');
});
