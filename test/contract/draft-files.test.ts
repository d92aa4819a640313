import fs, { mkdir, mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createFileVolume, type FileVolume } from '../../src/member/file-volume.ts';
import { RECOVERY_LAYOUT } from '../../src/member/volume.ts';
import { exists } from '../../src/member/volume-files.ts';
import { adopted, draft, identity, owner, writeDraftData } from './member-volume.ts';

const hex = (value: number): string => value.toString(16).padStart(16, '0');
const SEGMENTS = [0, 1, 2, 3].map((number) => `${hex(number)}-${hex(number * 100)}.wal`);
/** The second newest snapshot lies in the second segment. */
const SNAPSHOTS = [50, 150, 350].map((index) => `${hex(2)}-${hex(index)}.snap`);

const defaultLog = (volume: FileVolume): string => join(volume.dataDirectory(1), 'member', 'wal');
const oldLog = (volume: FileVolume): string => volume.logDirectory(1) ?? defaultLog(volume);

async function volumeWithDraft(hasWalVolume: boolean): Promise<FileVolume> {
  const parent = await mkdtemp(join(tmpdir(), 'etcd-mesos-draft-'));
  onTestFinished(async () => await rm(parent, { recursive: true }));
  const [data, walPath] = [join(parent, 'data'), join(parent, 'wal')];
  for (const directory of [data, walPath]) await mkdir(directory);
  const volume = createFileVolume(data, hasWalVolume ? { walPath } : {});
  await volume.open({ ...owner, walVolumeId: hasWalVolume ? 'wal-1' : null });
  await volume.createData({ ...identity, started: true });
  for (const [directory, names] of [
    [oldLog(volume), [...SEGMENTS, '0.tmp']],
    [join(volume.dataDirectory(1), 'member', 'snap'), SNAPSHOTS],
  ] as const) {
    await mkdir(directory, { recursive: true });
    for (const name of names) await writeFile(join(directory, name), name);
  }
  await writeDraftData(data);
  await volume.markDraft(draft);
  return volume;
}

/** Lets `work` make only `steps` changes to the file system. Returns whether that was enough. */
async function crashAfter(steps: number, work: () => Promise<void>): Promise<boolean> {
  let left = steps;
  for (const name of ['rm', 'rename', 'mkdir', 'copyFile', 'open'] as const) {
    const original = fs[name];
    vi.spyOn(fs, name).mockImplementation(async (...args: unknown[]) => {
      left -= 1;
      if (left < 0) throw new Error('crashed');
      return await Reflect.apply(original, fs, args);
    });
  }
  syncBuiltinESMExports();
  try {
    await work();
  } catch (error) {
    if (left >= 0) throw error;
  } finally {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  }
  return left >= 0;
}

describe.for([false, true])('with a WAL volume: %s', (hasWalVolume) => {
  test('a crash at any step of the adoption leaves either the draft or the new epoch', async () => {
    let steps = 0;
    for (let isDone = false; !isDone; steps += 1) {
      const volume = await volumeWithDraft(hasWalVolume);
      isDone = await crashAfter(steps, async () => await volume.adoptDraft(adopted));
      const isAdopted = (await volume.readIdentity())?.epoch === 2;
      expect((await volume.readRecoveryFiles(1)).draft).toEqual(isAdopted ? null : draft);
      if (!isAdopted) await volume.adoptDraft(adopted);
      expect(await volume.readIdentity()).toEqual(adopted);
      expect(await volume.dataState(2)).toBe('present');
      expect(await readdir(oldLog(volume))).toEqual(SEGMENTS.slice(1));
    }
    expect(steps).toBeGreaterThan(8);
  });
});

test('an old log that leaves too little of the WAL volume to a joining member moves to the data volume', async () => {
  const volume = await volumeWithDraft(true);
  for (const name of SEGMENTS) await truncate(join(oldLog(volume), name), 64_000_000);
  await volume.createData({ ...identity, epoch: 2 });
  expect(await readdir(defaultLog(volume))).toEqual(SEGMENTS.slice(1));
  expect(await readdir(join(oldLog(volume), '..'))).toEqual(['log.json']);
  await volume.removeEpochsBefore(2);
  expect(await exists(join(oldLog(volume), '..'))).toBe(false);
});

test('a damaged draft counts as absent', async () => {
  const volume = await volumeWithDraft(false);
  await writeFile(join(volume.roots().data, RECOVERY_LAYOUT.draft, 'draft.json'), '{');
  expect(await volume.readRecoveryFiles(1)).toMatchObject({ draft: null, hasWorkFiles: true });
});
