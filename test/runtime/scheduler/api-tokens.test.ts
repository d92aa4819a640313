import { expect, test } from 'vitest';
import { patientRead, STALE_MS_MAX } from '../../../src/runtime/scheduler/api-tokens.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

/** The file has been read once. Each later read hangs until the test settles it. */
async function slowFile() {
  const clock = createVirtualClock();
  let pending = Promise.withResolvers<string>();
  const read = patientRead(clock, () => {
    pending = Promise.withResolvers();
    return pending.promise;
  });
  await Promise.all([read(), Promise.resolve().then(() => pending.resolve('first'))]);
  const ask = async (): Promise<string> => {
    await clock.advance(1);
    const [text] = await Promise.all([read().catch(() => 'rejected'), clock.advance(3_000)]);
    return text;
  };
  return { clock, ask, pending: () => pending };
}

test('a slow read of the roles file keeps the last tokens, for a bounded time', async () => {
  const { clock, ask } = await slowFile();
  expect(await ask()).toBe('first');
  await clock.advance(STALE_MS_MAX);
  expect(await ask()).toBe('rejected');
});

test('a change or removal of the roles file counts as soon as a slow read finds it', async () => {
  const { ask, pending } = await slowFile();
  await ask();
  pending().resolve('second');
  expect(await ask()).toBe('second');
  pending().reject(new Error('ENOENT'));
  expect(await ask()).toBe('rejected');
});
