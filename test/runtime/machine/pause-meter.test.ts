import { afterEach, expect, test, vi } from 'vitest';
import { PauseMeter } from '../../../src/runtime/machine/pause-meter.ts';

afterEach(() => void vi.useRealTimers());

test('the timer that finds pauses runs only while somebody asks, and the total never falls', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const pausedMs = new PauseMeter().read;

  pausedMs();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  vi.advanceTimersByTime(59_000);
  const totalMs = pausedMs();
  vi.advanceTimersByTime(59_000);
  expect([totalMs > 100, vi.getTimerCount()]).toEqual([true, 1]);

  vi.advanceTimersByTime(2_000);
  expect(vi.getTimerCount()).toBe(0);

  expect(pausedMs()).toBeGreaterThanOrEqual(totalMs);
  expect(vi.getTimerCount()).toBe(1);
});
