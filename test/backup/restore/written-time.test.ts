import { afterEach, expect, test, vi } from 'vitest';
import { parseTarget, withAbsoluteTime } from '../../../src/backup/restore/restore-target.ts';

const MOMENT = '2027-01-04T14:07:00.000Z';

afterEach(() => void vi.unstubAllEnvs());

test.for([
  'Mon Jan  4 14:07:00 UTC 2027',
  'Mon Jan  4 03:07:00 PM CET 2027',
  'Mon  4 Jan 14:07:00 GMT 2027',
  'Mon 04 Jan 2027 09:07:00 AM EST',
  'Mon, 04 Jan 2027 15:07:00 +0100',
  'Mon Jan 4 19:37:00 2027 +0530',
  '2027-01-04T14:07:00,000000000+00:00',
  '2027-01-04 15:07:00.000123456 +0100 CET',
  '2027-01-04 18:07:00 +0400 +04',
  'Mon 2027-01-04 15:07:00 CET',
  '2027-01-04 11:07:00-03',
])('reads %s, and passes it on in UTC', (text) => {
  expect(parseTarget(text)).toEqual({ kind: 'time', atMs: Date.parse(MOMENT) });
  expect(withAbsoluteTime(text, 0)).toBe(MOMENT);
});

test.for([
  ['2027-01-04 14:07', '2027-01-04T14:07+01:00'],
  ['Sun Jul  4 14:07:00 2027', '2027-07-04T14:07:00+02:00'],
  ['2026-10-25 02:30', '2026-10-25T02:30+02:00 or 2026-10-25T02:30+01:00'],
  ['2026-03-29 02:30', 'a time that the clocks skip'],
])('proposes the local offset for %s', ([text = '', proposal = '']) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(() => parseTarget(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(proposal) }),
  );
});

test.for([
  ['Asia/Shanghai', '2027-01-04 22:07 CST', MOMENT],
  ['Asia/Taipei', '2027-01-04 22:07 CST', MOMENT],
  ['America/Chicago', '2027-01-04 08:07 CST', MOMENT],
  ['America/Chicago', '2027-11-07 01:30 CST', '2027-11-07T07:30:00.000Z'],
  ['America/Havana', '2027-01-04 09:07 CST', MOMENT],
  ['America/Los_Angeles', '2027-01-04 06:07 PST', MOMENT],
  ['Asia/Kolkata', '2027-01-04 19:37 IST', MOMENT],
  ['Europe/Dublin', '2027-07-04 15:07 IST', '2027-07-04T14:07:00.000Z'],
])('in %s, %s is in this machine’s own zone', ([zone, text = '', moment]) => {
  vi.stubEnv('TZ', zone);
  expect(withAbsoluteTime(text, 0)).toBe(moment);
});

test.for([
  ['America/New_York', '2027-01-04 10:00 CST', '10:00-06:00 or'],
  ['America/New_York', '2027-07-04 10:00 CDT', '10:00-05:00 or'],
  ['Europe/Berlin', '2027-01-04 10:00 IST', '10:00+05:30'],
  ['Asia/Singapore', '2027-01-04 10:00 PST', '10:00-08:00 or'],
  ['UTC', '2027-01-04 10:00 XYZ', '10:00+HH:MM'],
])('in %s, %s is refused with its meanings', ([zone, text = '', meaning = '']) => {
  vi.stubEnv('TZ', zone);
  expect(() => parseTarget(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(meaning) }),
  );
});

test.for([
  ['Jan 04 14:07:00', '2027-01-04T14:07:00+01:00'],
  ['Dec 31 23:00:00', '2026-12-31T23:00:00+01:00'],
])('proposes the year too for journalctl’s %s', ([text = '', proposal = '']) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(() => parseTarget(withAbsoluteTime(text, Date.parse(MOMENT)))).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(proposal) }),
  );
});
