import { spawn, spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, rename, rm, symlink, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, expect, test } from 'vitest';
import { readWhole } from '../../../src/backup/store/store-port.ts';
import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';
import { skipUnless } from '../../needs.ts';
import { clock } from '../../wait.ts';
import { archiveStoreContract, growingObjectsContract } from './contract.ts';

const never = new AbortController().signal;
const directories: string[] = [];
afterEach(async () => {
  for (const directory of directories.splice(0)) await rm(directory, { recursive: true });
});
const freshDirectory = async (): Promise<string> => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  directories.push(directory);
  return directory;
};
const setUp = async () => {
  const root = join(await freshDirectory(), 'deep', 'archive');
  return {
    store: await openDirectoryArchiveStore(root),
    reopen: async () => await openDirectoryArchiveStore(root),
  };
};
archiveStoreContract('in a directory', setUp);
growingObjectsContract('in a directory', setUp);

test('an object that cannot be checked does not count as absent', async () => {
  const root = await freshDirectory();
  const store = await openDirectoryArchiveStore(root);
  await symlink('loop', join(root, 'loop'));
  await expect(store.head('loop', never)).rejects.toMatchObject({ code: 'unavailable' });
});

test('killing a writer leaves no partial objects and loses no acknowledged writes', async () => {
  const root = await freshDirectory();
  const writer = join(import.meta.dirname, 'directory-writer.ts');
  for (let run = 0; run < 12; run += 1) {
    const child = spawn(process.execPath, [writer, root, `${run}`], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const acknowledged: string[] = [];
    const lines = createInterface({ input: child.stdout });
    const ready = new Promise((resolve) => lines.once('line', resolve));
    lines.on('line', (line) => acknowledged.push(line));
    const ended = new Promise((resolve) => child.once('close', resolve));
    await ready;
    await clock.sleep(run * 7);
    child.kill('SIGKILL');
    await ended;

    const store = await openDirectoryArchiveStore(root);
    const found = new Set<string>();
    for await (const { key } of store.list(`run-${run}/`, { signal: never })) {
      const bytes = await readWhole(store, key, { bytesMax: 1e8, signal: never });
      found.add(key);
      if (key.endsWith('grown')) continue;
      const marks = new Set(bytes);
      expect([bytes.byteLength, marks.size]).toEqual([300_000, 1]);
    }
    for (const line of acknowledged) {
      const [kind, key = '', sizeBytes] = line.split(' ');
      expect(found).toContain(key);
      if (kind === 'grown') {
        expect((await store.head(key, never))?.sizeBytes).toBeGreaterThanOrEqual(Number(sizeBytes));
      }
    }
    expect(acknowledged.length).toBeGreaterThan(0);
  }
  const drafts = join(root, '.drafts');
  const anHourOld = new Date(clock.wallMs() - 3_600_000);
  for (const name of await readdir(drafts)) await utimes(join(drafts, name), anHourOld, anHourOld);
  const count = (await readdir(drafts)).length;
  await openDirectoryArchiveStore(root);
  expect((await readdir(drafts)).length).toBe(count);
  await writeFile(join(drafts, 'old'), 'x');
  const daysOld = new Date(clock.wallMs() - 3 * 86_400_000);
  for (const name of await readdir(drafts)) await utimes(join(drafts, name), daysOld, daysOld);
  await openDirectoryArchiveStore(root);
  expect(await readdir(drafts)).toEqual([]);
});

test.for(['removed', 'moved', 'replaced'] as const)(
  'an append is rejected if the directory of the object was %s',
  async (what) => {
    const directory = await freshDirectory();
    const root = join(directory, 'archive');
    const store = await openDirectoryArchiveStore(root);
    const object = Buffer.from('head ');
    const grown = await store.growing?.create('log/1', object, never);
    await grown?.append(Buffer.from('one '));
    if (what === 'removed') await rm(root, { recursive: true });
    else await rename(root, join(directory, 'elsewhere'));
    if (what === 'replaced') {
      const other = await openDirectoryArchiveStore(root);
      await other.put('log/1', object, { ifAbsent: true, signal: never });
    }
    await expect(grown?.append(Buffer.from('two '))).rejects.toThrow('failed to append to log/1');
    await expect(grown?.append(Buffer.from('three '))).rejects.toThrow('the file is broken');
    await grown?.close();
  },
);

test('a full disk is reported, existing objects are kept, and writes resume once space is freed', async (context) => {
  const root = await freshDirectory();
  const mounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', root]).status === 0;
  skipUnless(context, mounted, 'permission to mount a tmpfs');
  try {
    const store = await openDirectoryArchiveStore(root);
    await store.put('kept', Buffer.alloc(200_000, 1), { ifAbsent: true, signal: never });
    const tooMuch = store.put('long', Buffer.alloc(1_000_000, 2), { ifAbsent: true, signal: never });
    await expect(tooMuch).rejects.toMatchObject({ code: 'full', hint: expect.stringContaining('space') });
    expect(await store.head('long', never)).toBeNull();

    const grown = await store.growing?.create('log', Buffer.alloc(1000, 3), never);
    await expect(grown?.append(Buffer.alloc(1_000_000, 4))).rejects.toMatchObject({ code: 'full' });
    // The failed append may have been partly written, so later appends must be rejected.
    await store.remove('kept', never);
    await expect(grown?.append(Buffer.alloc(10, 5))).rejects.toMatchObject({ code: 'unavailable' });
    await grown?.close();
    await store.remove('log', never);
    await store.put('long', Buffer.alloc(500_000, 6), { ifAbsent: true, signal: never });
    expect((await store.head('long', never))?.sizeBytes).toBe(500_000);
  } finally {
    spawnSync('umount', [root]);
  }
});

test('an unusable directory is rejected with an error that includes its path', async () => {
  const root = await freshDirectory();
  const file = join(root, 'file');
  await writeFile(file, 'x');
  await expect(openDirectoryArchiveStore(file)).rejects.toThrow(file);
  await expect(openDirectoryArchiveStore(join(file, 'below'))).rejects.toThrow(file);
  // Root may write anywhere, except to special file systems.
  const unwritable = process.getuid?.() === 0 ? '/sys/kernel' : join(root, 'closed');
  if (unwritable.startsWith(root)) await mkdir(unwritable, { mode: 0o500 });
  await expect(openDirectoryArchiveStore(unwritable)).rejects.toMatchObject({
    code: 'denied',
    message: expect.stringContaining(unwritable),
  });
});

test('other files in the directory are not listed', async () => {
  const root = await freshDirectory();
  const store = await openDirectoryArchiveStore(root);
  await store.put('a/b', Buffer.alloc(1), { ifAbsent: true, signal: never });
  await writeFile(join(root, 'a', '.nfs0001'), 'x');
  const keys: string[] = [];
  for await (const { key } of store.list('', { signal: never })) keys.push(key);
  expect(keys).toEqual(['a/b']);
});
