import { expect, test } from 'vitest';
import { withWriteBehind } from '../../../src/member/recovery/write-behind.ts';
import { createMemoryFile } from '../../backup/memory-file.ts';

const MIB = 2 ** 20;

test('the last sync reports the failure of a sync in the background, even if the kernel has forgotten it', async () => {
  const failures = [new Error('lost write')];
  const sync = async (): Promise<void> => {
    const failure = failures.pop();
    if (failure !== undefined) throw failure;
  };
  const file = withWriteBehind({ ...createMemoryFile(), writeAt: async () => undefined, sync, close: sync });
  const bytes = Buffer.allocUnsafe(8 * MIB);
  for (let count = 0; count < 20; count += 1) await file.writeAt(bytes, count * bytes.length);
  expect(failures).toEqual([]);
  await expect(file.sync()).rejects.toThrow('lost write');
});
