import { expect, test } from 'vitest';
import { formatWarningsOf } from '../../../src/assessment/format-warnings.ts';

const membersOf = (...versions: readonly (string | null)[]) =>
  versions.map((etcdVersion, index) => ({ slot: `etcd-${index}`, etcdVersion }));
const FULL = { name: 'f1', revision: '7', startedAtMs: 1, sizeBytes: 1, verifiedAtMs: null };

test('tested versions and readable backups cause no warning', () => {
  const archive = { lastFull: { ...FULL, hasUnknownFormat: false } };
  expect(formatWarningsOf(membersOf('3.4.23', '3.7.5', null), archive)).toEqual([]);
});

test('members that run an untested etcd cannot be recovered, with or without an archive', () => {
  expect(formatWarningsOf(membersOf('3.7.5', '3.8.0', '3.8.0'), null)).toEqual([
    {
      code: 'etcd-untested',
      message: expect.stringContaining('cannot be recovered from the disks of etcd-1, etcd-2'),
    },
  ]);
});

test('a full backup in an unknown format cannot be recovered, whichever version the members report', () => {
  expect(formatWarningsOf(membersOf('3.7.5'), { lastFull: { ...FULL, hasUnknownFormat: true } })).toEqual([
    {
      code: 'archive-format-unknown',
      message: expect.stringContaining('cannot be recovered from full backup f1'),
    },
  ]);
});
