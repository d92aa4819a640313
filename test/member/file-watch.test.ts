import { expect, test } from 'vitest';
import { findFileLoss } from '../../src/member/file-watch.ts';
import type { DataFiles } from '../../src/member/volume.ts';

/** Each segment has 100 entries. */
function filesOf(sequences: readonly number[], snapshotIndex: number, inode = 1n): DataFiles {
  const segments = sequences.map((sequence) => ({
    name: `${sequence}.wal`,
    sequence,
    firstIndex: sequence * 100,
    inode,
  }));
  return { missing: [], segments, snapshotIndex };
}

const BEFORE = filesOf([0, 1, 2, 3, 4], 250);

test.for([
  ['nothing has changed', BEFORE, undefined],
  ['etcd has gone on, and purged', filesOf([6, 7, 8], 650), undefined],
  ['only segments before the snapshot are gone', filesOf([0, 2, 3, 4], 250), undefined],
  ['all segments are gone', filesOf([], 250), 'its WAL is gone'],
  ['the snapshot’s segment is gone', filesOf([3, 4], 250), 'a part of its WAL is gone'],
  ['a later segment is gone', filesOf([0, 1, 2, 4], 250), 'a part of its WAL is gone'],
  ['etcd has begun a segment after all were deleted', filesOf([5], 250), 'a part of its WAL is gone'],
  ['the last segment is gone', filesOf([0, 1, 2, 3], 250), 'the end of its WAL is gone'],
  ['the files were replaced by copies', filesOf([0, 1, 2, 3, 4], 250, 2n), 'the end of its WAL is gone'],
  ['the snapshot is gone', filesOf([0, 1, 2, 3, 4], 0), 'its newest .snap file is gone'],
  ['the database is gone', { ...BEFORE, missing: ['db'] }, 'its file db is gone'],
] as const)('%s', ([, files, message]) => {
  expect(findFileLoss(files, BEFORE, 6)?.message).toBe(message);
});

test('an etcd that writes no .snap files may purge its log', () => {
  expect(findFileLoss(filesOf([3, 4], 0), filesOf([2, 3], 0), 8)).toBeNull();
});
