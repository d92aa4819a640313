import { expect, test } from 'vitest';
import { runningClock } from '../../src/base/running-clock.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createKillableProcess, pauseFor } from '../sim/killable-process.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

test('a sleep on the running clock lasts for as long again as the process was paused, unless it is aborted', async () => {
  const host = createVirtualClock();
  const own = createKillableProcess(host);
  const [clock, stop] = [runningClock(own.clock), new AbortController()];
  const ends = [undefined, stop.signal].map(async (signal) => {
    await clock.sleep(1_000, signal);
    return host.monotonicMs();
  });
  await host.advance(400);
  await pauseFor(own, host, 60_000);
  await host.advance(100);
  stop.abort();
  expect(await host.during(Promise.all(ends))).toEqual([61_000, 60_500]);
  expect(clock.monotonicMs()).toBe(1_000);
});

test('the system clock knows of a pause before any timer has fired, and goes on afterwards', async () => {
  const real = createSystemClock();
  const clock = runningClock(real);
  const pausedMs = (): number => real.pausedMs?.() ?? 0;
  const beforeMs = pausedMs();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
  expect(pausedMs() - beforeMs).toBeGreaterThan(200);
  await clock.sleep(150);
  expect(pausedMs() - beforeMs).toBeGreaterThan(200);
});
