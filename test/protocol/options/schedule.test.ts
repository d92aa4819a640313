import { expect, test } from 'vitest';
import { parseSchedule, scheduleOf } from '../../../src/protocol/options/schedule.ts';

const at = (text: string): number => Date.parse(text);

test('the next time is later than the given one, in UTC', () => {
  const daily = scheduleOf('17 3 * * *');
  expect(daily?.nextMs(at('2026-03-29T00:00:00Z'))).toBe(at('2026-03-29T03:17:00Z'));
  expect(daily?.nextMs(at('2026-03-29T03:17:00Z'))).toBe(at('2026-03-30T03:17:00Z'));
  expect(scheduleOf('47 4 * * 0')?.nextMs(at('2026-11-23T12:00:00Z'))).toBe(at('2026-11-29T04:47:00Z'));
});

test('none means no schedule', () => {
  expect(scheduleOf(' NONE ')).toBeNull();
});

test.for([
  ['61 * * * *', 'Invalid value for minute: 61'],
  ['a * * * *', 'contains illegal characters'],
  ['0 0 30 2 *', 'the schedule never matches any day'],
  ['* * * * * *', 'a cron expression must have 5 fields, not 6'],
  ['daily', 'a cron expression must have 5 fields, not 1'],
] as const)('%s is rejected with a reason', ([text, problem]) => {
  expect(parseSchedule(text)).toEqual({ problem: expect.stringContaining(problem) });
});

test('cron shorthands such as @daily are accepted', () => {
  const noon = at('2026-11-23T12:00:00Z');
  expect(scheduleOf('@daily')?.nextMs(noon)).toBe(at('2026-11-24T00:00:00Z'));
  expect(scheduleOf('@Hourly')?.nextMs(noon)).toBe(at('2026-11-23T13:00:00Z'));
  for (const text of ['@reboot', '@sometimes']) expect(parseSchedule(text)).toHaveProperty('problem');
});
