import { expect, test } from 'vitest';
import { archiveWarningsOf } from '../../../src/archiving/archive-warnings.ts';
import { kindOf } from '../../../src/assessment/problems.ts';
import type { PublishedArchive } from '../../../src/protocol/api/archive-view.ts';
import { sampleArchive, sampleView } from '../sample-view.ts';

const NOW_MS = sampleView().atMs;
const warningsFor = (archive: PublishedArchive | null): readonly string[] => {
  const warnings = archiveWarningsOf(archive, NOW_MS);
  expect(warnings.every(({ code }) => kindOf(code).topic === 'archive')).toBe(true);
  return warnings.map(({ code, message }) => `${code}: ${message}`);
};

test('a healthy archive causes no warning', () => {
  expect(warningsFor(sampleArchive())).toEqual([]);
  // This state occurs briefly after a new archiver takes over.
  expect(warningsFor(sampleArchive({ state: 'no-member', problem: null }))).toEqual([]);
  // A gap at the start of the log is covered by the first full backup.
  expect(warningsFor(sampleArchive({ gaps: [{ reason: 'begin', from: '1', to: '9' }] }))).toEqual([]);
  expect(
    warningsFor(sampleArchive({ state: 'waiting', id: null, lastFull: null, nextFullAtMs: null })),
  ).toEqual([]);
});

test('a gap that a full backup has closed causes no warning', () => {
  const gaps = [{ reason: 'compacted', from: '70', to: '9007199254740900' }];
  expect(warningsFor(sampleArchive({ gaps }))).toEqual([]);
});

test('a missing archive causes a warning', () => {
  expect(warningsFor(null)).toMatchInlineSnapshot(`
    [
      "no-archive: no archive is configured (--archive), so there are no backups to restore if data is lost or deleted",
    ]
  `);
});

test.for<[string, Partial<PublishedArchive>]>([
  ['archive-refused', { state: 'refused', problem: 'it holds archive 9, not 5c1e' }],
  ['archive-away', { state: 'away', problem: 'connect ECONNREFUSED', lagMs: 754_321 }],
  ['archive-behind', { lagMs: 60_000 }],
  ['archive-unfollowed', { state: 'no-member', problem: 'the watch was cancelled: authentication is on' }],
  [
    'archive-gap',
    {
      gaps: [
        { reason: 'begin', from: '1', to: '9' },
        { reason: 'lost', from: '9007199254740970', to: '9007199254740979' },
      ],
    },
  ],
  [
    'archive-verification-failed',
    {
      lastVerification: {
        atMs: 0,
        revision: '80',
        proofsCompared: 2,
        problems: ['the proof of revision 70 does not agree', 'another'],
      },
    },
  ],
  ['archive-full-old', { nextFullAtMs: NOW_MS - 3_600_000 }],
  ['archive-full-old', { lastFull: null, nextFullAtMs: null, fullWanted: 'there is none' }],
])('%s', ([code, changes]) => {
  const [one, ...others] = warningsFor(sampleArchive(changes));
  expect(others).toEqual([]);
  expect(one?.startsWith(`${code}: `)).toBe(true);
  expect(one).toMatchSnapshot();
});

test('the advice to go on with the second location also replaces that, because the two must differ', () => {
  const copy = {
    place: '/mnt/copy',
    state: 'following',
    problem: null,
    copiedRevision: '80',
    nextTestAtMs: null,
    testObstacle: null,
    lagMs: 0,
    lastVerification: null,
  } as const;

  expect(warningsFor(sampleArchive({ state: 'refused', problem: 'it is empty.', copy }))).toEqual([
    expect.stringContaining('set --archive to /mnt/copy, and --archive-copy to an empty location.'),
  ]);
});

test('a full backup is not late until an hour after it was due', () => {
  expect(warningsFor(sampleArchive({ nextFullAtMs: NOW_MS - 3_599_000 }))).toEqual([]);
});

test('a full backup that failed its test restore causes a warning', () => {
  const { lastFull } = sampleArchive();
  const failedTest = { atMs: NOW_MS, problem: 'no room' };
  expect(warningsFor(sampleArchive({ lastFull: lastFull && { ...lastFull, failedTest } }))).toEqual([
    'archive-full-unverified: no room',
  ]);
});
