import { expect, test } from 'vitest';
import { assessFollower } from '../../src/follower/follower-status.ts';
import type { Line } from '../../src/follower/narration/lines.ts';
import { ProgressNarrator, type Setup } from '../../src/follower/narration/progress-narrator.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import type { FollowerStatus } from '../../src/protocol/api/follower-status.ts';
import { sampleArchive } from '../framework/sample-view.ts';
import { AWAY, END_PIN, STANDBY, sampleFollower } from './sample-follower.ts';

const NOW_MS = sampleFollower().atMs;
const FACTS = { etcd: { version: '3.6.18', dbSizeBytes: 40 * 1024 ** 2 }, lastWritten: null };
const FULL = { name: 'f1', revision: '9', startedAtMs: NOW_MS, sizeBytes: 20_480, verifiedAtMs: null };
const PASSED = { atMs: NOW_MS, revision: '9', proofsCompared: 1, problems: [] };
const TAKING = { lastFull: null, fullWanted: 'the first backup', lastVerification: null, lastSurvey: null };
const STORED = { lastFull: FULL, lastVerification: null };
const TESTED = { lastFull: FULL, lastVerification: PASSED };

const writer = (archive: Partial<PublishedArchive>): FollowerStatus =>
  sampleFollower({ archive: sampleArchive(archive) });

const textOf = (lines: readonly Line[]): string =>
  lines.flatMap(({ text, command }) => [text, ...(command === undefined ? [] : [`  ${command}`])]).join('\n');

function createNarrator(setup: Partial<Setup> = {}) {
  const narrator = new ProgressNarrator({ isEncrypted: false, copy: null, hasTestRestores: true, ...setup });
  return {
    tell: (status: FollowerStatus): string => textOf(narrator.tell(status, FACTS, [])),
    stop: (archive: Partial<PublishedArchive>): string =>
      textOf(narrator.tellStop({ ...FACTS, lastWritten: sampleArchive(archive) })),
  };
}

test('a first run tells each step once, and ends with the next commands', () => {
  const { tell } = createNarrator();
  const steps = [TAKING, TAKING, STORED, STORED, TESTED, TESTED].map((archive) => tell(writer(archive)));

  expect(steps.filter((text) => text !== '').join('\n')).toBe(
    [
      'Connecting to etcd at http://a:2379, and opening /mnt/archive.',
      'Found etcd 3.6.18 with a database of 40.0 MiB. Nothing is written to it.',
      'The backups go to /mnt/archive, NOT encrypted.',
      'They hold all of etcd’s data, including any Kubernetes Secrets. To encrypt them, start with --archive-key-file and a new location.',
      'Taking the first full backup. Until it is stored, this data cannot be restored.',
      'The first full backup is stored: revision 9, 20.0 KiB.',
      'A test restore follows, in the state directory.',
      'A test restore has passed: revision 9 is verified against checksums and 1 hash from etcd.',
      'etcd is protected. Each write is backed up, so you can undo a deletion or go back in time.',
      'Leave this running. To check the backups from another terminal:',
      '  etcd-mesos backup status',
      'To see what you can restore:',
      '  etcd-mesos backup list',
      'To bring back what was deleted, see `backup undo` with `--help`.',
    ].join('\n'),
  );
});

test('a second run says how old the backup and the test are that it has found', () => {
  const copy = { place: 's3://b/etcd', isEncrypted: true };
  const text = createNarrator({ isEncrypted: true, copy }).tell(sampleFollower());

  expect(text).toContain('/mnt/archive, encrypted.\nThey are copied to s3://b/etcd, encrypted.');
  expect(text).toContain('Continuing the backups that are there. The last full backup is 23h48m old');
  expect(text).toContain('The last test restore passed 4d22h ago');
});

test.for<[string, FollowerStatus]>([
  ['no test restore', writer(STORED)],
  [
    'a failed test restore',
    writer({ ...TESTED, lastVerification: { ...PASSED, problems: ['a hash differs'] } }),
  ],
  ['a test restore of long ago', writer({ ...TESTED, lastVerification: { ...PASSED, atMs: 0 } })],
  ['a location that has not been listed', writer({ ...TESTED, lastSurvey: null })],
  ['a location that is away', writer({ ...TESTED, state: 'away' })],
  ['a long lag', writer({ ...TESTED, lagMs: 600_000 })],
  ['a gap', writer({ ...TESTED, gaps: [{ reason: 'compacted', from: '10', to: '12' }] })],
  ['an etcd that is away', sampleFollower({ endpoints: [AWAY] })],
  ['an etcd that was emptied', sampleFollower({ endPins: [END_PIN] })],
  ['the role of a standby', sampleFollower(STANDBY)],
])('with %s, nothing is called protected', ([, status]) => {
  expect(createNarrator().tell(status)).not.toContain('protected');
});

test('a failed test restore is not called passed, and the commands follow all the same', () => {
  const failed = writer({ ...TESTED, lastVerification: { ...PASSED, problems: ['a hash differs'] } });
  const text = createNarrator().tell(failed);

  expect(text).not.toMatch(/passed|verified/);
  expect(text).toContain('etcd-mesos backup status');
});

test('backups on the own disk do not protect against the loss of the host', () => {
  const status = assessFollower(sampleFollower(), [{ code: 'backups-on-own-disk', message: 'own disk' }]);
  expect(createNarrator().tell(status)).toContain('protected, but not against the loss of this host');
});

test('without test restores, none is promised, and the command for one is named', () => {
  const text = createNarrator({ hasTestRestores: false }).tell(writer(STORED));

  expect(text).toMatch(/switched off.*\n {2}etcd-mesos backup now\n.*\n {2}etcd-mesos backup status/);
  expect(text).not.toMatch(/follows|protected/);
});

test('after a restore of etcd, its new data needs a backup and a test of its own', () => {
  const { tell } = createNarrator();
  tell(writer(TESTED));

  expect(tell({ ...writer(TAKING), epoch: 2 })).toMatch(/^Taking the first full backup[^\n]*$/);
  expect(tell({ ...writer(STORED), epoch: 2 })).toMatch(
    /^The first full backup is stored.*\nA test restore follows.*$/,
  );
});

test('a standby names the host that writes, and says when it continues the backups', () => {
  const { tell, stop } = createNarrator();
  const standby = sampleFollower({
    ...STANDBY,
    writer: { host: 'cp2', archivedRevision: '9', lastFull: null },
  });

  expect(tell(standby)).toContain('This is a standby: the same command runs on the host cp2');
  expect(tell(standby)).toBe('');
  expect(stop({})).toBe('Stopped. This host no longer stands by.');
  expect(tell(sampleFollower())).toMatch(/^Continuing the backups/);
});

test.for<[Partial<PublishedArchive>, RegExp]>([
  [{ archivedRevision: '12', seenRevision: '12' }, /archive is 12\.\nUnless a standby/],
  [{ archivedRevision: '0', seenRevision: '0' }, /archive is 9\.\nUnless a standby/],
  [
    { archivedRevision: '12', seenRevision: '20', spooledBytes: 1024 },
    /revision 20 could not be stored.*keeps 1.0 KiB/,
  ],
  [{ fullWanted: 'revisions are missing' }, /still needed: revisions are missing/],
  [TAKING, /^Stopped before the first full backup was stored/],
])('a stop at %j says what is stored', ([archive, expected]) => {
  const { tell, stop } = createNarrator();
  tell(writer(TESTED));
  expect(stop({ ...TESTED, ...archive })).toMatch(expected);
});

test('a stop does not hide that the location was failing', () => {
  const { tell, stop } = createNarrator();
  tell(writer({ ...TESTED, state: 'away' }));
  expect(stop(TESTED)).toContain('A problem that is named above had not ended.');
});
