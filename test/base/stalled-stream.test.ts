import { expect, test, vi } from 'vitest';
import { untilStalled } from '../../src/base/stalled-stream.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

const STALL_MS = 5_500;
const never = new AbortController().signal;

async function* hangingAfter(count: number): AsyncGenerator<number> {
  for (let item = 0; item < count; item += 1) yield item;
  await new Promise(() => {});
}

test('the limit counts from the request for an item, however long the reader took', async () => {
  const clock = createVirtualClock();
  const items = untilStalled(clock, STALL_MS, never, () => hangingAfter(2));
  for (const readerMs of [10 * STALL_MS, 300]) {
    await items.next();
    await clock.advance(readerMs);
  }
  const failed = vi.fn();
  items.next().catch(failed);
  await clock.advance(STALL_MS - 1);
  expect(failed).not.toHaveBeenCalled();
  await clock.advance(1);
  expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: 'deadline-passed' }));
});

test('an abort ends a stream that ignores its signal', async () => {
  const stop = new AbortController();
  const next = untilStalled(createVirtualClock(), STALL_MS, stop.signal, () => hangingAfter(0)).next();
  stop.abort(new Error('cancelled'));
  await expect(next).rejects.toThrow('cancelled');
});

test('a stream is closed if its item comes after an abort', async () => {
  const stop = new AbortController();
  const item = Promise.withResolvers<number>();
  const closed = vi.fn();
  const next = untilStalled(createVirtualClock(), STALL_MS, stop.signal, async function* () {
    try {
      yield await item.promise;
    } finally {
      closed();
    }
  }).next();

  stop.abort(new Error('cancelled'));
  await expect(next).rejects.toThrow('cancelled');
  item.resolve(1);

  await vi.waitFor(() => expect(closed).toHaveBeenCalledOnce());
});

test('a reader that stops early aborts and closes the stream', async () => {
  const closed = vi.fn();
  const items = untilStalled(createVirtualClock(), STALL_MS, never, async function* (signal) {
    try {
      yield 1;
    } finally {
      closed(signal.aborted);
    }
  });
  await items.next();
  await items.return();
  expect(closed).toHaveBeenCalledWith(true);
});

test('a thousand items share one timer, which ends if nobody reads on', async () => {
  const clock = createVirtualClock();
  const sleep = vi.fn((durationMs: number, signal?: AbortSignal) => clock.sleep(durationMs, signal));
  const items = untilStalled({ ...clock, sleep }, STALL_MS, never, () => hangingAfter(1000));
  for (let item = 0; item < 1000; item += 1) expect((await items.next()).value).toBe(item);
  await clock.advance(10 * STALL_MS);
  expect(sleep).toHaveBeenCalledOnce();
});
