import { expect, test } from 'vitest';
import type { Situation } from '../../../src/archiving/decide.ts';
import type { Job } from '../../../src/archiving/jobs/job.ts';
import { WriterLoop } from '../../../src/archiving/loop.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

const STOP_MS = 3_000;

/** Its jobs take a while to stop. The first location is away. */
function startLoop(failureOf: (job: string) => ReturnType<Job['onFailure']> | null = () => null) {
  const clock = createVirtualClock();
  const events: string[] = [];
  const first = { problem: 'it fails', isUnmounted: false, outOfUseMs: 5_000, lagMs: 0, segmentMs: 0 };
  const seen = { state: 'away' as Situation['first']['state'], isClaimed: false };

  const maker = (name: string) => (): Job => ({
    pause: { firstMs: 1_000, msMax: 2_000 },
    run: async (signal) => {
      events.push(`${name} begins at ${clock.monotonicMs()}`);
      if (failureOf(name) !== null) throw new Error('it fails');

      await clock.sleep(3_600_000, signal);
      await clock.sleep(STOP_MS);
      events.push(`${name} ends`);
    },
    onFailure: () => failureOf(name) ?? 'failing',
  });
  const loop: WriterLoop<Job> = new WriterLoop({
    lock: 'held',
    observe: () => ({
      lock: loop.lock,
      cluster: { hasData: true, hasMembers: true, isIdentified: true },
      first: { ...first, state: seen.state },
      second: { job: loop.second.name, isRunning: loop.second.phase === 'running', isAppended: false },
      spool: { isClaimed: seen.isClaimed, isFilling: loop.spool.phase === 'running', hasLog: true },
    }),
    first: { archive: maker('archive') },
    second: { copy: maker('copy'), append: maker('append'), feed: maker('feed') },
    spool: { fill: maker('fill') },
    clock,
  });

  const ends = loop.run(new AbortController().signal);
  loop.step();
  const eventsOf = (pattern: RegExp): readonly string[] => events.filter((event) => pattern.test(event));
  return { clock, loop, seen, ends, eventsOf };
}

test('a job has ended before its successor begins', async () => {
  const { clock, loop, seen, eventsOf } = startLoop();
  await clock.advance(1_000);

  seen.state = 'following';
  loop.step();
  await clock.advance(10_000);

  expect(eventsOf(/feed|copy/)).toEqual(['feed begins at 0', 'feed ends', 'copy begins at 4000']);
});

test('an archiver gets the spool only once filling has ended', async () => {
  const { clock, loop, seen, eventsOf } = startLoop();
  await clock.advance(1_000);

  seen.isClaimed = true;
  await clock.during(loop.vacateSpool());

  expect(eventsOf(/fill/)).toEqual(['fill begins at 0', 'fill ends']);
});

test('a job that fails runs again after pauses that grow up to a limit', async () => {
  const { clock, eventsOf } = startLoop((job) => (job === 'feed' ? 'failing' : null));
  await clock.advance(5_500);

  expect(eventsOf(/feed/)).toEqual([0, 1_000, 3_000, 5_000].map((atMs) => `feed begins at ${atMs}`));
});

test('a fence ends every job for good', async () => {
  let failure: 'failing' | 'fenced' = 'failing';
  const { clock, loop, ends, eventsOf } = startLoop((job) => (job === 'archive' ? failure : null));
  await clock.advance(500);

  failure = 'fenced';
  await clock.during(Promise.all(Object.values(ends)));
  loop.step();

  expect(eventsOf(/ends/).toSorted()).toEqual(['feed ends', 'fill ends']);
  expect([loop.lock, loop.first.name, loop.second.name, loop.spool.name]).toEqual([
    'lost',
    'none',
    'none',
    'none',
  ]);
});
