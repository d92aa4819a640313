import files, { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createWorkDirectory } from '../../../src/runtime/machine/local-work-directory.ts';
import { moveSnapshot } from '../../../src/runtime/restore/move-snapshot.ts';

/** Simulates a file system without hard links. A real one would need root. */
function refuseLinks(code: string): void {
  vi.spyOn(files, 'link').mockRejectedValue(Object.assign(new Error(code), { code }));
  syncBuiltinESMExports();
}

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-snapshots-'));
});
afterEach(async () => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  await rm(directory, { recursive: true });
});

test.for(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'])(
  'a snapshot can be moved on a file system without hard links (%s), and never replaces another file',
  async (code) => {
    refuseLinks(code);
    const file = path.join(directory, 'etcd.db');
    const snapshotOf = async (text: string) => {
      const snapshot = await createWorkDirectory(directory).newFile('result');
      await snapshot.writeAt(Buffer.from(text), 0);
      return snapshot;
    };
    await moveSnapshot(await snapshotOf('first'), file);
    const second = await snapshotOf('second');
    await expect(moveSnapshot(second, file)).rejects.toMatchObject({ code: 'bad-output' });
    await second.remove();
    expect(await readFile(file, 'utf8')).toBe('first');
    // A crash can leave an empty file.
    await writeFile(file, '');
    await moveSnapshot(await snapshotOf('third'), file);
    expect(await readFile(file, 'utf8')).toBe('third');
    expect(await readdir(directory)).toEqual(['etcd.db']);
  },
);
