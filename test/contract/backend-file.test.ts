import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { createLocalFile, type LocalFile, openLocalFile } from '../../src/runtime/machine/local-file.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { backendFileContract } from './backend-file.ts';

describe('on the file system', () => {
  const directories: string[] = [];
  const files: LocalFile[] = [];
  const freshPath = async () => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-file-'));
    directories.push(directory);
    return join(directory, 'db');
  };
  const closeLater = (file: LocalFile): LocalFile => {
    files.push(file);
    return file;
  };
  afterEach(async () => {
    for (const file of files.splice(0)) await file.close();
    for (const directory of directories.splice(0)) await rm(directory, { recursive: true, force: true });
  });

  backendFileContract(async () => {
    const path = await freshPath();
    return {
      file: closeLater(await createLocalFile(path)),
      reopen: async () => closeLater(await openLocalFile(path)),
    };
  });

  test('fails to create an existing file or to open a missing file', async () => {
    const path = await freshPath();
    await expect(openLocalFile(path)).rejects.toMatchObject({ code: 'ENOENT' });
    await closeLater(await createLocalFile(path)).sync();
    await expect(createLocalFile(path)).rejects.toMatchObject({ code: 'EEXIST' });
  });
});

describe('in memory', () => {
  backendFileContract(async () => {
    const file = createMemoryFile();
    return { file, reopen: async () => createMemoryFile(file.bytes) };
  });
});
