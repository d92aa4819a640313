import { expect, test } from 'vitest';
import { withAbsoluteTime } from '../../../src/backup/restore/restore-target.ts';

const NOW_MS = Date.parse('2026-03-01T12:00:00Z');

test.for([
  ['10m ago', '2026-03-01T11:50:00.000Z'],
  ['1h30m ago', '2026-03-01T10:30:00.000Z'],
  [' 2 Hours  ago', '2026-03-01T10:00:00.000Z'],
  ['1 day 5 minutes ago', '2026-02-28T11:55:00.000Z'],
  ['5 MINUTES ago', '2026-03-01T11:55:00.000Z'],
  ['1H 30M ago', '2026-03-01T10:30:00.000Z'],
  ['500ms ago', '2026-03-01T11:59:59.500Z'],
] as const)('%j is %s', ([text, expected]) => {
  expect(withAbsoluteTime(text, NOW_MS)).toBe(expected);
});

test.for([
  '10 ago',
  '2 months ago',
  '1 30m ago',
  '1. 5h ago',
  '1M ago',
  '1 M 2d ago',
  '10m',
  '-5m ago',
  '1041',
  'head',
])('%j is not a relative time', (text) => {
  expect(withAbsoluteTime(text, NOW_MS)).toBe(text);
});
