import { expect, test } from 'vitest';
import { readWholeFile } from '../../../src/backup/bolt/read-whole-file.ts';
import { LocalSnapshot } from '../../../src/backup/snapshot/local-snapshot.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';

test('a local snapshot is unreadable on the disk, and can be read back from any offset', async () => {
  const work = createMemoryWorkDirectory();
  const snapshot = new LocalSnapshot(await work.newFile('full'));
  const parts = [7, 1_000, 16, 33].map((count) => Buffer.from('a secret '.repeat(count)));
  const plain = Buffer.concat(parts);
  for (const part of parts) await snapshot.append(part);

  expect(work.left()[0]?.bytes.includes('secret')).toBe(false);
  expect(Buffer.concat(await Array.fromAsync(readWholeFile(snapshot)))).toEqual(plain);

  for (const offset of [1, 15, 16, 17, 4_099, plain.length - 5]) {
    const target = Buffer.alloc(40);
    const length = await snapshot.readAt(target, offset);
    expect(target.subarray(0, length)).toEqual(plain.subarray(offset, offset + 40));
  }
});
