import { expect, onTestFinished, test } from 'vitest';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { openKeyFiles } from '../../../src/runtime/follower/key-files.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

async function watchSlowFile(readMs: number) {
  const clock = createVirtualClock();
  const file = { id: 'first', readMs: 0, reads: 0 };
  const readId = async (): Promise<string> => {
    file.reads += 1;
    await clock.sleep(file.readMs);
    return file.id;
  };
  const keys = await clock.during(openKeyFiles(['archive.key'], clock, { warn: () => {} }, readId));

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  file.readMs = readMs;
  void keys.watch(stop.signal);
  return { clock, file, codes: () => keys.warnings().map(({ code }) => code) };
}

test('a slow read is no change, and still shows one', async () => {
  const { clock, file, codes } = await watchSlowFile(25_000);

  for (let seconds = 0; seconds < 600; seconds += 5) {
    await clock.advance(5000);
    expect(codes()).toEqual([]);
  }

  file.id = 'second';
  await clock.advance(MINUTE_MS);
  expect(codes()).toEqual(['key-file-changed']);
});

test('a read that hangs is reported, and not repeated', async () => {
  const { clock, file, codes } = await watchSlowFile(10 * MINUTE_MS);

  await clock.advance(6 * MINUTE_MS);
  expect(codes()).toEqual(['key-file-changed']);
  expect(file.reads).toBe(2);

  await clock.advance(5 * MINUTE_MS);
  expect(codes()).toEqual([]);
});
