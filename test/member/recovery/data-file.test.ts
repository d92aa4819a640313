import { expect, test } from 'vitest';
import { fillDataFile } from '../../../src/member/recovery/data-file.ts';
import { withWriteBehind } from '../../../src/member/recovery/write-behind.ts';
import { createMemoryFile } from '../../backup/memory-file.ts';

const MIB = 2 ** 20;
const CONTENT = Buffer.alloc(3 * MIB + 7, 'a pattern whose length is odd');

async function* download(): AsyncGenerator<Uint8Array> {
  for (let offset = 0; offset < CONTENT.length; offset += 70_001)
    yield CONTENT.subarray(offset, offset + 70_001);
}

test('a download is stored whole although the disk is slower than the network', async () => {
  const file = createMemoryFile();
  const { writeAt } = file;
  file.writeAt = async (bytes, offset) => {
    await new Promise(setImmediate);
    await writeAt(bytes, offset);
  };
  await fillDataFile(file, download(), () => undefined);
  expect(file.bytes.equals(CONTENT)).toBe(true);
});

test.for([0, 1, 3])('a download fails if the write of MiB %d fails', async (failing) => {
  const file = createMemoryFile();
  const { writeAt } = file;
  file.writeAt = (bytes, offset) =>
    offset === failing * MIB ? Promise.reject(new Error('full')) : writeAt(bytes, offset);
  await expect(fillDataFile(file, download(), () => undefined)).rejects.toThrow('full');
});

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
