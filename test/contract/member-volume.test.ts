import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { DRAFT_SUFFIX } from '../../src/member/durable-file.ts';
import { createFileVolume } from '../../src/member/file-volume.ts';
import { createMemoryDisk } from '../sim/memory-volume.ts';
import { identity, memberVolumeContract, owner, writeDraftData } from './member-volume.ts';

const directories: string[] = [];
const freshDirectory = async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-volume-'));
  directories.push(directory);
  return directory;
};
afterEach(async () => {
  for (const directory of directories.splice(0)) await rm(directory, { recursive: true, force: true });
});

async function writeLog(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, '0000000000000000-0000000000000000.wal'), 'the start of an entry');
}

describe('on the file system', () => {
  memberVolumeContract(async () => {
    const directory = await freshDirectory();
    return {
      connect: () => createFileVolume(directory),
      fillData: async (volume, epoch) => await writeLog(join(volume.dataDirectory(epoch), 'member', 'wal')),
      fillDraft: async () => await writeDraftData(directory),
      lose: async () => await rm(directory, { recursive: true }),
      damageFence: async () => await writeFile(join(directory, 'fence.json'), '{'),
    };
  });

  describe('with the WAL on a separate volume', () => {
    const withLog = { ...owner, walVolumeId: 'volume-1-wal' };

    memberVolumeContract(async () => {
      const [directory, walPath] = [await freshDirectory(), await freshDirectory()];
      return {
        owner: withLog,
        connect: () => createFileVolume(directory, { walPath }),
        fillData: async (volume, epoch) => {
          await writeLog(volume.logDirectory(epoch) ?? '');
          await mkdir(join(volume.dataDirectory(epoch), 'member'));
        },
        fillDraft: async () => await writeDraftData(directory),
        lose: async () => await rm(directory, { recursive: true }),
        damageFence: async () => await writeFile(join(directory, 'fence.json'), '{'),
      };
    });

    test('rejects a data volume and a WAL volume that do not belong together', async () => {
      const [data, log, other] = [await freshDirectory(), await freshDirectory(), await freshDirectory()];
      await createFileVolume(data, { walPath: log }).open(withLog);
      for (const [path, walPath, volumeOwner] of [
        [data, other, { ...withLog, walVolumeId: 'volume-9-wal' }],
        [other, log, { ...withLog, volumeId: 'volume-9' }],
      ] as const) {
        await expect(createFileVolume(path, { walPath }).open(volumeOwner)).rejects.toMatchObject({
          code: 'foreign',
        });
      }
      await expect(createFileVolume(data).open(owner)).rejects.toMatchObject({ code: 'foreign' });
    });
  });

  test('must be linked or mounted into the sandbox if it has to survive the task', async () => {
    const agent = await freshDirectory();
    const run = join(agent, 'slaves', 'S', 'frameworks', 'F', 'executors', 'E', 'runs', 'R');
    const sandbox = join(run, 'tasks', 'T');
    await mkdir(join(sandbox, 'plain'), { recursive: true });
    await mkdir(join(run, 'beside'));
    await mkdir(join(agent, 'volumes', 'v'), { recursive: true });
    await symlink(join(agent, 'volumes', 'v'), join(sandbox, 'linked'));
    await symlink(join(run, 'beside'), join(sandbox, 'beside'));
    const mounted = new Set([join(sandbox, 'plain')]);
    const open = async (name: string, mountPoints: ReadonlySet<string> = new Set()) =>
      await createFileVolume(join(sandbox, name), {
        location: { sandbox, storage: 'persistent', mountPoints: async () => mountPoints },
      }).open(owner);
    await open('linked');
    await expect(open('plain')).rejects.toMatchObject({ code: 'missing' });
    await expect(open('beside')).rejects.toMatchObject({ code: 'missing' });
    await open('plain', mounted);
    const location = { sandbox, storage: 'sandbox' } as const;
    await createFileVolume(join(sandbox, 'made'), { location }).open(owner);
  });

  test('may be a link, but not a missing path or a file', async () => {
    const directory = await freshDirectory();
    await mkdir(join(directory, 'real'));
    await symlink(join(directory, 'real'), join(directory, 'link'));
    await createFileVolume(join(directory, 'link')).open(owner);
    await createFileVolume(join(directory, 'real')).open(owner);
    await writeFile(join(directory, 'file'), '');
    for (const name of ['absent', 'file']) {
      await expect(createFileVolume(join(directory, name)).open(owner)).rejects.toMatchObject({
        code: 'missing',
      });
    }
  });

  test('is rejected if the directory contains unknown files', async () => {
    const directory = await freshDirectory();
    await writeFile(join(directory, 'precious'), 'data');
    await expect(createFileVolume(directory).open(owner)).rejects.toMatchObject({
      code: 'foreign',
      message: expect.stringContaining('precious'),
    });
  });

  test.for(['', '{', '{}', '{"epoch":1}', '\u0000'])(
    'reports a fence file with the content %j as damaged, not as missing',
    async (text) => {
      const directory = await freshDirectory();
      const volume = createFileVolume(directory);
      await volume.open(owner);
      await writeFile(join(directory, 'fence.json'), text);
      await expect(volume.readFence()).rejects.toMatchObject({ code: 'corrupt' });
    },
  );

  test('reports a file written by a later release as newer, not as damaged', async () => {
    const directory = await freshDirectory();
    const volume = createFileVolume(directory);
    await volume.open(owner);
    await writeFile(join(directory, 'fence.json'), '{"epoch":1,"generation":2,"more":3}');
    await expect(volume.readFence()).rejects.toMatchObject({ code: 'newer' });
  });

  test('ignores an epoch directory that has no identity file', async () => {
    const directory = await freshDirectory();
    const volume = createFileVolume(directory);
    await volume.open(owner);
    await volume.createData(identity);
    await mkdir(join(directory, 'epoch-2', 'data'), { recursive: true });
    expect(await volume.readIdentity()).toMatchObject({ epoch: 1 });
  });

  describe('files that etcd ignores do not count as damage', () => {
    const prepared = async () => {
      const volume = createFileVolume(await freshDirectory());
      await volume.open(owner);
      await volume.createData(identity);
      return { volume, data: volume.dataDirectory(1) };
    };

    test.for([
      // On startup, etcd creates this file in the data directory, `snap` and `wal.tmp` to check for write access.
      '.touch',
      'member/snap/.touch',
      'member/snap/db.tmp.1234',
      'member/snap/0000000000000002-0000000000000005.snap.broken',
      'member/wal.broken.20260102.150405.999999/0000000000000000-0000000000000000.wal',
      'member/wal.tmp/0000000000000000-0000000000000000.wal',
      'lost+found/#12',
      '.notes.txt.swp',
      'member.bak/snap/db',
    ])('%s', async (name) => {
      const { volume, data } = await prepared();
      const write = async () => {
        await mkdir(dirname(join(data, name)), { recursive: true });
        await writeFile(join(data, name), '');
      };
      await write();
      expect(await volume.dataState(1)).toBe('empty');
      await writeLog(join(data, 'member', 'wal'));
      expect(await volume.dataState(1)).toBe('present');
    });

    test('an empty WAL directory counts as missing, as in etcd', async () => {
      const { volume, data } = await prepared();
      await mkdir(join(data, 'member', 'wal'), { recursive: true });
      expect(await volume.dataState(1)).toBe('empty');
    });
  });

  test('reports a read failure as an I/O error, not as missing or damaged data', async () => {
    const directory = await freshDirectory();
    const volume = createFileVolume(directory);
    await volume.open(owner);
    await volume.createData(identity);
    await mkdir(join(volume.dataDirectory(1), 'member'));
    await symlink('wal', join(volume.dataDirectory(1), 'member', 'wal'));
    await expect(volume.dataState(1)).rejects.toMatchObject({ code: 'io' });
    await symlink('loop', join(directory, 'loop'));
    await expect(createFileVolume(join(directory, 'loop')).open(owner)).rejects.toMatchObject({ code: 'io' });
  });

  test('accepts a new volume that contains only system files such as lost+found', async () => {
    const directory = await freshDirectory();
    for (const name of ['lost+found', '.snapshots']) await mkdir(join(directory, name));
    for (const name of ['aquota.user', '.nfs00000001']) await writeFile(join(directory, name), '');
    await createFileVolume(directory).open(owner);
  });
});

test('on a full file system, a fence is stored if it fits into the old file, and is otherwise left intact', async () => {
  const directory = await freshDirectory();
  const volume = createFileVolume(directory);
  await volume.open(owner);
  await volume.writeFence({ epoch: 1, generation: 1 });
  // Redirect the temporary file to /dev/full, so that writing it fails with ENOSPC.
  const draft = join(directory, `fence.json${DRAFT_SUFFIX}`);
  await symlink('/dev/full', draft);
  for (const generation of [10, 1]) {
    await volume.writeFence({ epoch: 1, generation });
    expect(await volume.readFence()).toEqual({ epoch: 1, generation });
  }
  await expect(volume.writeFence({ epoch: 1, generation: 1000 })).rejects.toMatchObject({ code: 'full' });
  expect(await volume.readFence()).toEqual({ epoch: 1, generation: 1 });
  await rm(draft);
  await volume.writeFence({ epoch: 1, generation: 3 });
  expect(await volume.readFence()).toEqual({ epoch: 1, generation: 3 });
});

describe('in memory', () => {
  memberVolumeContract(async () => {
    const disk = createMemoryDisk();
    return {
      connect: () => disk.connect(),
      fillData: async (_volume, epoch) => disk.setData(epoch, 'present'),
      fillDraft: async () => {
        disk.workFiles('write').hasDraftData = true;
      },
      lose: async () => disk.lose(),
      damageFence: async () => disk.corrupt(),
    };
  });

  test('can be full, or restored from an old copy', async () => {
    const disk = createMemoryDisk();
    const volume = disk.connect();
    await volume.open(owner);
    await volume.createData(identity);
    await volume.writeFloor(1, { term: '1', index: '5' });
    const copy = disk.copy();
    await volume.writeFloor(1, { term: '1', index: '9' });
    disk.restore(copy);
    expect(await volume.readFloor(1)).toEqual({ term: '1', index: '5' });
    disk.setFull(true);
    await expect(volume.writeFence({ epoch: 1, generation: 1 })).rejects.toMatchObject({ code: 'full' });
  });
});
