import { expect, test } from 'vitest';
import { sealSnapshot } from '../../src/backup/backend/snapshot-file.ts';
import type { WorkDirectory } from '../../src/backup/restore/work-directory.ts';

/** Contract tests for the work directory that a restore uses. */
export function workDirectoryContract(create: () => Promise<WorkDirectory>): void {
  test('creates separate files, which can be closed and removed in any order', async () => {
    const work = await create();
    const [full, result] = [await work.newFile('full'), await work.newFile('result')];
    expect(full.path).not.toBe(result.path);
    await result.writeAt(Buffer.from('data'), 0);
    expect([full.sizeBytes, result.sizeBytes]).toEqual([0, 4]);
    await sealSnapshot(result);
    expect(result.sizeBytes).toBe(36);
    await result.close();
    await result.remove();
    await result.remove();
    await full.remove();
  });

  test('provides a temporary directory for the duration of a callback', async () => {
    const work = await create();
    const paths = [
      await work.withDirectory(async (path) => path),
      await work.withDirectory(async (path) => path),
    ];
    expect(new Set(paths).size).toBe(2);
    const failing = work.withDirectory(async () => await Promise.reject(new Error('no')));
    await expect(failing).rejects.toThrow('no');
  });
}
