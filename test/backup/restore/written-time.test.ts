import { afterEach, expect, test, vi } from 'vitest';
import { parseTarget, withAbsoluteTime } from '../../../src/backup/restore/restore-target.ts';

const MOMENT = '2027-01-04T14:07:00.000Z';

afterEach(() => void vi.unstubAllEnvs());

test.for([
  'Mon Jan  4 14:07:00 UTC 2027',
  'Mon Jan  4 03:07:00 PM CET 2027',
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
  ['2027-01-04 14:07 CST', '2027-01-04T14:07+01:00'],
])('proposes the local offset for %s', ([text = '', proposal = '']) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(() => parseTarget(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(proposal) }),
  );
});

test('a zone’s name with several meanings has that of this machine', () => {
  vi.stubEnv('TZ', 'Asia/Shanghai');
  expect(withAbsoluteTime('Mon Jan  4 22:07:00 CST 2027', 0)).toBe(MOMENT);
});
