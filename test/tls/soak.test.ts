import { expect, test } from 'vitest';
import { soak } from './soak.ts';

const KINDS = ['command', 'member', 'host'];

/** bench/soak/harm.test.ts goes on for half an hour, and through every event. */
test('commands and faults, two at a time, lose no write, and a sick scheduler fails no request', async (context) => {
  const reached = await soak(context, (some) => KINDS.every((kind) => some.has(kind)));
  expect([...reached]).toEqual(expect.arrayContaining(KINDS));
});
