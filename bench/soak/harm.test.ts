import { expect, test } from 'vitest';
import { EVENT_NAMES, soak } from '../../test/tls/soak.ts';

const SOAK_MS = 30 * 60_000;

test('half an hour of commands and faults loses no write, and a sick scheduler fails no request', async (context) => {
  const untilMs = performance.now() + SOAK_MS;
  const reached = await soak(context, () => performance.now() >= untilMs);
  expect(EVENT_NAMES.filter((name) => !reached.has(name))).toEqual([]);
});
