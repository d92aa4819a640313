import { execFileSync, spawn } from 'node:child_process';
import {
  appendFile,
  mkdtemp,
  open,
  readdir,
  readFile,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type FileStateStore, openFileStateStore } from '../../../src/runtime/state/file-state-store.ts';
import { openSmallDisk, type SmallDisk } from '../../small-disk.ts';

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-store-'));
});
afterEach(async () => {
  await rm(directory, { recursive: true });
});

const bytes = new TextEncoder().encode('{"a":1}\n');

/** Saves a record, damages its file, and opens the store again. */
async function openDamaged(damage: (path: string) => Promise<void>) {
  const store = await openFileStateStore(directory);
  await store.save(bytes, null);
  await store.close();
  await damage(join(directory, 'record'));
  return await openFileStateStore(directory);
}

it.each<[string, (path: string) => Promise<void>]>([
  [
    'a flipped byte',
    async (path) => {
      const content = await readFile(path);
      content[content.length - 3] = 0x62;
      await writeFile(path, content);
    },
  ],
  ['a missing end', async (path) => truncate(path, (await stat(path)).size - 1)],
  ['additional bytes', (path) => appendFile(path, 'x')],
  ['no content', (path) => truncate(path, 0)],
  ['no header', (path) => writeFile(path, '{"schemaVersion":1}')],
  ['another header', (path) => writeFile(path, `etcd-mesos-state 2 version=1\n${'x'.repeat(500)}`)],
])('reports a record with %s as damaged, and does not overwrite it', async (_what, damage) => {
  const store = await openDamaged(damage);
  const before = await readFile(join(directory, 'record'));
  await expect(store.load()).rejects.toMatchObject({ code: 'corrupt' });
  await expect(store.load()).rejects.toThrow(join(directory, 'record'));
  await expect(store.save(bytes, null)).rejects.toMatchObject({ code: 'corrupt' });
  await expect(store.save(bytes, '1')).rejects.toMatchObject({ code: 'corrupt' });
  expect(await readFile(join(directory, 'record'))).toEqual(before);
  await store.close();
});

it('leaves no temporary file, and makes its files readable only by their owner', async () => {
  const store = await openFileStateStore(directory);
  await store.save(bytes, null);
  await store.append('audit', 'x');
  expect((await readdir(directory)).sort()).toEqual(['audit.jsonl', 'lock', 'record', 'reserve']);
  expect((await stat(join(directory, 'record'))).mode & 0o077).toBe(0);
  await store.close();
  expect(await readdir(directory)).not.toContain('lock');
});

it('overwrites a temporary file left by a crashed process', async () => {
  await writeFile(join(directory, 'record.new'), 'half of a rec');
  const store = await openFileStateStore(directory);
  expect(await store.load()).toBeNull();
  await store.save(bytes, null);
  expect((await store.load())?.version).toBe('1');
  await store.close();
});

it('skips an incomplete log line left by a crashed process', async () => {
  const store = await openFileStateStore(directory);
  await store.append('plans', 'first');
  await appendFile(join(directory, 'plans.jsonl'), '"cut sho');
  await store.append('plans', 'third');
  expect(await store.read('plans')).toEqual(['first', 'third']);
  await store.close();
});

it('rejects a second scheduler, and identifies the lock holder', async () => {
  const store = await openFileStateStore(directory);
  const second = openFileStateStore(directory);
  await expect(second).rejects.toMatchObject({ code: 'unavailable' });
  await expect(second).rejects.toThrow(`process ${process.pid} on ${hostname()}`);
  await store.close();
  await (await openFileStateStore(directory)).close();
});

it('can be opened after a crash', async () => {
  const code = `import { openFileStateStore } from '${join(import.meta.dirname, '../../../src/runtime/state/file-state-store.ts')}';
    const store = await openFileStateStore(process.argv[1]);
    console.log(await store.save(new TextEncoder().encode('from another'), null));
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', code, directory]);
  await new Promise((resolve) => child.stdout.once('data', resolve));
  await expect(openFileStateStore(directory)).rejects.toThrow(`process ${child.pid}`);
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exit;
  const store = await openFileStateStore(directory);
  expect(new TextDecoder().decode((await store.load())?.bytes)).toBe('from another');
  await store.close();
});

describe('on a full disk', () => {
  const large = new TextEncoder().encode(JSON.stringify('x'.repeat(200 * 1024)));

  /** Opens a state directory on a small disk. `fill` fills the disk. */
  async function onSmallDisk(
    limits: { readonly sizeBytes: number; readonly inodes?: number },
    test: (world: {
      readonly store: FileStateStore;
      readonly disk: SmallDisk;
      fill(): Promise<void>;
    }) => Promise<void>,
  ): Promise<boolean> {
    const disk = await openSmallDisk(directory, limits);
    if (disk === null) return false;
    const state = join(disk.path, 'state');
    const store = await openFileStateStore(state);
    try {
      const fill = async () => {
        const file = await open(join(disk.path, 'other'), 'a');
        await expect(
          (async () => {
            for (;;) await file.appendFile(Buffer.alloc(4096));
          })(),
        ).rejects.toMatchObject({ code: 'ENOSPC' });
        await file.close();
      };
      await test({ store, disk, fill });
    } finally {
      await store.close();
      await disk.close();
    }
    return true;
  }
  const NEEDS_ROOT = 'mounting a small disk requires root';

  it('still stores the record, even if it grows', async (context) => {
    const isTested = await onSmallDisk({ sizeBytes: 4 * 1024 * 1024 }, async ({ store, fill }) => {
      let version = await store.save(bytes, null);
      await fill();
      for (let saves = 0; saves < 20; saves += 1) {
        version = await store.save(saves % 2 === 0 ? large : bytes, version);
        // Other processes use the space that a save frees.
        await fill();
      }
      expect((await store.load())?.version).toBe('21');
    });
    if (!isTested) context.skip(NEEDS_ROOT);
  });

  it('still stores the record if no inode is left', async (context) => {
    const isTested = await onSmallDisk(
      { sizeBytes: 4 * 1024 * 1024, inodes: 40 },
      async ({ store, disk }) => {
        const version = await store.save(bytes, null);
        const fill = async () => {
          for (let file = 0; ; file += 1) await writeFile(join(disk.path, `other-${file}`), '');
        };
        await expect(fill()).rejects.toMatchObject({ code: 'ENOSPC' });
        expect(await store.save(bytes, version)).toBe('2');
        expect(await store.save(bytes, '2')).toBe('3');
      },
    );
    if (!isTested) context.skip(NEEDS_ROOT);
  });

  it('reports that no space is left when the reserve is used up, and continues when there is space', async (context) => {
    const isTested = await onSmallDisk({ sizeBytes: 4 * 1024 * 1024 }, async ({ store, disk, fill }) => {
      const version = await store.save(bytes, null);
      await rm(join(disk.path, 'state', 'reserve'));
      await fill();
      await expect(store.save(large, version)).rejects.toMatchObject({
        code: 'unavailable',
        message: expect.stringContaining(`no space left in the state directory ${disk.path}`) as string,
        hint: expect.stringContaining('Free some space') as string,
      });
      expect((await store.load())?.version).toBe('1');
      await truncate(join(disk.path, 'other'), 0);
      expect(await store.save(large, version)).toBe('2');
      expect((await stat(join(disk.path, 'state', 'reserve'))).size).toBe(1024 * 1024);
    });
    if (!isTested) context.skip(NEEDS_ROOT);
  });

  it('reports a read-only disk, and continues when it is writable', async (context) => {
    const isTested = await onSmallDisk({ sizeBytes: 4 * 1024 * 1024 }, async ({ store, disk }) => {
      const version = await store.save(bytes, null);
      await disk.makeReadOnly();
      await expect(store.save(bytes, version)).rejects.toThrow(/cannot be used: EROFS/);
      await disk.makeWritable();
      expect(await store.save(bytes, version)).toBe('2');
    });
    if (!isTested) context.skip(NEEDS_ROOT);
  });
});

it('reports a path that is not a directory', async () => {
  await writeFile(join(directory, 'file'), '');
  await expect(openFileStateStore(join(directory, 'file'))).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining(join(directory, 'file')) as string,
  });
});

it('saves the record while a log hangs', async () => {
  const store = await openFileStateStore(directory);
  const pipe = join(directory, 'timeline.jsonl');
  execFileSync('mkfifo', [pipe]);
  const reading = store.read('timeline');
  await store.save(bytes, null);
  await writeFile(pipe, '"at last"\n');
  expect(await reading).toEqual(['at last']);
  await store.close();
});
