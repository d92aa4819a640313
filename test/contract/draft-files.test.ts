import fs, { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { planSalvage } from '../../src/backup/recovery/salvage-plan.ts';
import { fileNumber } from '../../src/backup/wal/format.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { createFileVolume, type FileVolume } from '../../src/member/file-volume.ts';
import { RECOVERY_LAYOUT } from '../../src/member/volume.ts';
import { exists } from '../../src/member/volume-files.ts';
import { withMemberFiles } from '../../src/runtime/recovery/member-disk.ts';
import { writeDatabase } from '../backup/bolt/database.ts';
import { NEVER, writeLog } from '../backup/wal/sample-logs.ts';
import { adopted, draft, identity, owner, writeDraftData } from './member-volume.ts';

const LOG = writeLog('e1.1 e1.2 | e1.3 e1.4 | e1.5 e1.6 | e1.7 e1.8', encodeFields([[4, 'put']]));
const SEGMENTS = [...LOG.keys()];

const oldLog = (volume: FileVolume): string =>
  volume.logDirectory(1) ?? join(volume.dataDirectory(1), 'member', 'wal');
const oldDatabase = (volume: FileVolume): string => join(volume.dataDirectory(1), 'member', 'snap', 'db');

async function volumeWithDraft(hasWalVolume: boolean, appliedIndex = 3): Promise<FileVolume> {
  const parent = await mkdtemp(join(tmpdir(), 'etcd-mesos-draft-'));
  onTestFinished(async () => await rm(parent, { recursive: true }));
  const [data, walPath] = [join(parent, 'data'), join(parent, 'wal')];
  for (const directory of [data, walPath]) await mkdir(directory);
  const volume = createFileVolume(data, hasWalVolume ? { walPath } : {});
  await volume.open({ ...owner, walVolumeId: hasWalVolume ? 'wal-1' : null });
  await volume.createData({ ...identity, started: true });
  for (const directory of [oldLog(volume), dirname(oldDatabase(volume))])
    await mkdir(directory, { recursive: true });
  for (const name of [...SEGMENTS, '0.tmp']) await writeFile(join(oldLog(volume), name), LOG.get(name) ?? '');
  const meta = [[Buffer.from('consistent_index'), Buffer.from(fileNumber(appliedIndex), 'hex')] as const];
  await writeFile(
    oldDatabase(volume),
    (await writeDatabase(new Map(Object.entries({ key: [], meta })))).bytes,
  );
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

  test.for([
    { applied: 2, kept: 4 },
    { applied: 4, kept: 3 },
    { applied: 7, kept: 2 },
  ])(
    'an old log that is applied up to entry $applied keeps $kept segments for a salvage',
    async ({ applied, kept }) => {
      const volume = await volumeWithDraft(hasWalVolume, applied);
      await volume.adoptDraft(adopted);
      expect(await readdir(oldLog(volume))).toEqual(SEGMENTS.slice(-kept));
      const disk = { dataDirectory: volume.dataDirectory(1), logDirectory: volume.logDirectory(1) };
      const plan = await withMemberFiles(disk, async (files) => await planSalvage(files, 99, NEVER));
      expect(plan.entries).toHaveLength(8 - applied);
    },
  );
});

test('a joining member with a damaged database frees the WAL volume without using the data volume', async () => {
  const volume = await volumeWithDraft(true);
  await writeFile(oldDatabase(volume), 'damaged');
  await volume.createData({ ...identity, epoch: 2 });
  expect(await readdir(oldLog(volume))).toEqual(SEGMENTS.slice(-2));
  expect(await readdir(join(volume.dataDirectory(1), 'member'))).toEqual(['snap']);
  await volume.removeEpochsBefore(2);
  expect(await exists(join(oldLog(volume), '..'))).toBe(false);
});

test('a damaged draft counts as absent', async () => {
  const volume = await volumeWithDraft(false);
  await writeFile(join(volume.roots().data, RECOVERY_LAYOUT.draft, 'draft.json'), '{');
  expect(await volume.readRecoveryFiles(1)).toMatchObject({ draft: null, hasWorkFiles: true });
});
