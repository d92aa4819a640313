import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect } from 'vitest';
import { createWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { createMemoryWorkDirectory } from '../backup/memory-work-directory.ts';
import { workDirectoryContract } from './work-directory.ts';

describe('on the file system', () => {
  let directory = '';
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-work-'));
  });
  afterEach(async () => {
    const left = await readdir(directory);
    await rm(directory, { recursive: true });
    expect(left).toEqual([]);
  });

  workDirectoryContract(async () => createWorkDirectory(directory));
});

describe('in memory', () => {
  workDirectoryContract(async () => createMemoryWorkDirectory());
});
