import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { findArchiveEnd } from '../../../src/archiving/archive-end.ts';
import {
  ARCHIVE_KEY,
  epochKey,
  epochPrefix,
  fullsPrefix,
  logPrefix,
} from '../../../src/backup/format/object-keys.ts';
import { type Archive, renewIdentity } from '../../../src/backup/log/archive.ts';
import type { Full } from '../../../src/backup/log/full.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';
import { ArchiveStoreError, readWhole } from '../../../src/backup/store/store-port.ts';
import { passingOver } from '../../../src/backup/store/unreadable-parts.ts';
import { planRemovals, removalsOf } from '../../../src/backup/upkeep/retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { synthesizeFull } from '../../../src/backup/upkeep/synthesis.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { openArchiveToChange, openArchiveToRead } from '../../../src/runtime/archive/archive-place.ts';
import { type CopyReport, copyArchive } from '../../../src/runtime/archive/copy-archive.ts';
import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { buildInMemory } from '../../backup/recovery/build-in-memory.ts';
import { ModelArchive, puts, snapshotOf } from '../../backup/recovery/model-archive.ts';
import { fixedClock, never, sampleWriter } from '../../backup/sample-log.ts';
import { skipUnless } from '../../needs.ts';

/* An archive in a real directory. Root can read everything, so it takes on another user's ID meanwhile. */

const isRoot = process.geteuid?.() === 0;
const OWNER = 1;

const model = await ModelArchive.create();
const oldData = await model.full(await snapshotOf(puts(2, 10)));
const oldSegment = await model.log(puts(11, 30));
const newData = await model.full(await snapshotOf(puts(2, 30)));
const middleSegment = await model.log(puts(31, 40));
const lastSegment = await model.log(puts(41, 50));
const folderOf = (key: string): string => `${dirname(key)}/`;

let [directory, root] = ['', ''];
let closed: string[] = [];
beforeEach(async () => {
  if (isRoot) process.seteuid?.(OWNER);
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-unreadable-'));
  root = join(directory, 'archive');
  await store(model.store.objects);
});
afterEach(() => {
  reopen();
  if (isRoot) process.seteuid?.(0);
  rmSync(directory, { recursive: true });
});

async function store(objects: Iterable<readonly [string, Uint8Array]>): Promise<void> {
  for (const [key, bytes] of objects) {
    mkdirSync(dirname(join(root, key)), { recursive: true });
    await writeFile(join(root, key), bytes);
  }
}
function close(key: string, within = root): void {
  closed.push(join(within, key));
  chmodSync(join(within, key), 0);
}
function reopen(): void {
  for (const name of closed) chmodSync(name, 0o700);
  closed = [];
}
const toRead = (archive = root): Promise<Archive> => openArchiveToRead({ archive }, never);
const toChange = (): Promise<Archive> => openArchiveToChange({ archive: root }, { readOnly: false }, never);
const addFull = async (): Promise<Full> =>
  await synthesizeFull({
    archive: await toChange(),
    epoch: null,
    work: createMemoryWorkDirectory(),
    clock: fixedClock,
    signal: never,
  });
const copyTo = (archive: string): Promise<CopyReport> =>
  copyArchive(
    { from: { archive: root }, to: { archive }, mayBePlain: true },
    { onProgress: () => undefined, onWait: () => undefined, signal: never },
  );
const plan = async (target: string): Promise<bigint> =>
  (await planRestore(await toRead(), parseTarget(target), { nowMs: 1e15, signal: never })).revision;

/** The keys that a pruning would delete which keeps only the newest full backup. */
async function removals(): Promise<readonly string[]> {
  const archive = await toChange();
  const planned = await planRemovals(archive, { keepFulls: 1, keepMs: 0 }, 1e15, never);
  return (await Array.fromAsync(removalsOf(archive, planned, never))).flat();
}

test.for([
  { part: folderOf(newData), revision: '50' },
  { part: newData, revision: '50' },
  { part: `${folderOf(newData)}full.json`, revision: '50' },
  { part: oldData, revision: '50' },
  { part: oldSegment, revision: '50' },
  { part: epochKey(1), revision: '50' },
  { part: ARCHIVE_KEY, revision: '50' },
  { part: middleSegment, revision: '30' },
  { part: lastSegment, revision: '40' },
  { part: logPrefix(1), revision: '30' },
])(
  'if $part cannot be read, it is named, and a recovery reaches revision $revision',
  async ({ part, revision }) => {
    close(part);
    const named = new RegExp(`${part} cannot be read in [^"]*EACCES`);
    expect(JSON.stringify(await surveyArchive(await toRead(), never))).toMatch(named);
    const { problems } = await verifyArchive(await toRead(), { signal: never });
    expect(JSON.stringify(problems)).toMatch(named);
    expect(JSON.stringify(problems)).not.toContain('missing');
    const archive = await toRead();
    expect(await findArchiveEnd(archive, never)).toMatchObject({
      restorable: { revision },
      unread: { problem: expect.stringMatching(named), mayHoldLater: revision !== '50' },
    });
    const built = await buildInMemory(
      { kind: 'archive', epoch: 1, target: 'head' },
      { archive: archive.store },
    );
    expect(built.revision).toBe(revision);
  },
);

test('a directory that cannot be written is suspected of not being mounted only if it is empty', async () => {
  const mountPoint = join(directory, 'mount-point');
  mkdirSync(mountPoint, { mode: 0o500 });
  await expect(openDirectoryArchiveStore(mountPoint)).rejects.toThrow(/EACCES.*is mounted/);
  await expect(openDirectoryArchiveStore(join(mountPoint, 'etcd'))).rejects.toThrow(/EACCES.*is mounted/);

  closed.push(root);
  chmodSync(root, 0o500);
  await expect(openDirectoryArchiveStore(root)).rejects.toThrow(/EACCES(?!.*is mounted)/);
});

test('an unreadable earlier epoch does not hide the newest, and an unreadable newest one is not skipped', async () => {
  const later = await ModelArchive.create();
  await later.log(puts(2, 10));
  await (await later.child(10)).full(await snapshotOf(puts(2, 20)));
  rmSync(root, { recursive: true });
  await store(later.store.objects);
  close(epochPrefix(1));
  expect(await plan('head')).toBe(20n);
  expect(await removals()).toEqual([]);
  reopen();
  close(epochPrefix(2));
  await expect(plan('head')).rejects.toThrow('EACCES');
  await expect(removals()).rejects.toThrow('EACCES');
});

test.for(['epochs/', fullsPrefix(1)])('an unreadable %s is not taken for an empty one', async (part) => {
  close(part);
  await expect(plan('head')).rejects.toThrow('EACCES');
});

test('a restore does not take an unreadable end of the log for its end, unless it is given the revision', async () => {
  close(lastSegment);
  await expect(plan('head')).rejects.toThrow('the log may go on after revision 40');
  expect(await plan('40')).toBe(40n);
});

test.for([lastSegment, logPrefix(1)])('nothing is pruned while %s cannot be read', async (part) => {
  close(part);
  await expect(removals()).rejects.toThrow('EACCES');
});

test.for([folderOf(oldData), newData])('no full backup is pruned because %s cannot be read', async (part) => {
  close(part);
  expect((await removals()).filter((key) => key.startsWith(fullsPrefix(1)))).toEqual([]);
});

test('a log is neither continued nor copied past an unreadable segment, and nothing unreadable is overwritten', async () => {
  close(lastSegment);
  await expect(sampleWriter({ archive: await toChange(), epoch: model.epoch }, 99)).rejects.toThrow('EACCES');
  await expect(copyTo(join(directory, 'copy'))).rejects.toThrow('EACCES');
  close(ARCHIVE_KEY);
  await expect(renewIdentity(await toRead(), never)).rejects.toThrow('EACCES');
});

test('an unreadable backup in the copy does not stop the copying', async () => {
  const copy = join(directory, 'copy');
  await copyTo(copy);
  close(folderOf(newData), copy);
  await addFull();
  expect(await copyTo(copy)).toMatchObject({
    fullsCopied: 1,
    restorable: { revision: '50' },
    copyProblems: expect.arrayContaining([expect.stringContaining('EACCES')]),
  });
});

test('a place that refuses every request is not taken for a damaged one', async () => {
  const denied = new ArchiveStoreError('denied', 'the token has expired');
  const refuse = (): Promise<never> => Promise.reject(denied);
  const view = passingOver({
    ...model.store,
    head: refuse,
    read: () => ({ [Symbol.asyncIterator]: () => ({ next: refuse }) }),
  });
  await expect(readWhole(view, newData, { bytesMax: 1e9, signal: never })).rejects.toBe(denied);
});

describe('what root writes belongs to the archive’s owner', () => {
  const ownersIn = (top: string): ReadonlySet<number> =>
    new Set(
      ['.', ...readdirSync(top, { recursive: true, encoding: 'utf8' })].map(
        (name) => statSync(join(top, name)).uid,
      ),
    );
  beforeEach((context) => {
    skipUnless(context, isRoot, 'root');
    process.seteuid?.(0);
  });

  test('in the archive', async () => {
    await addFull();
    expect(ownersIn(root)).toEqual(new Set([OWNER]));
  });

  test('in a new copy, unless its directory has another owner', async () => {
    chownSync(directory, 0, 0);
    await copyTo(join(directory, 'new', 'copy'));
    expect(ownersIn(join(directory, 'new'))).toEqual(new Set([OWNER]));
    const other = join(directory, 'other');
    mkdirSync(other);
    chownSync(other, 2, 2);
    await copyTo(other);
    expect(ownersIn(other)).toEqual(new Set([2]));
  });

  test('but a scheduler that runs as root keeps a new archive to itself', async () => {
    await openDirectoryArchiveStore(join(directory, 'new'));
    expect(ownersIn(join(directory, 'new'))).toEqual(new Set([0]));
  });
});
