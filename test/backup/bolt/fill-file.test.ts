import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { fillFile } from '../../../src/backup/bolt/fill-file.ts';
import { ReadBackCheck } from '../../../src/backup/bolt/read-back-check.ts';
import { createMemoryFile, type MemoryFile } from '../memory-file.ts';

const MIB = 2 ** 20;
const CONTENT = randomBytes(6 * MIB + 7);

/** Yields chunks of these sizes in turn. */
async function* download(sizes: readonly number[], content: Buffer = CONTENT): AsyncGenerator<Uint8Array> {
  for (let offset = 0; offset < content.length; ) {
    for (const size of sizes) {
      yield size === 0 ? new Uint8Array() : content.subarray(offset, offset + size);
      offset += size;
    }
  }
}

function slowFile(): MemoryFile {
  const file = createMemoryFile();
  const { writeAt } = file;
  file.writeAt = async (bytes, offset) => {
    await new Promise(setImmediate);
    await writeAt(bytes, offset);
  };
  return file;
}

test.for([[70_001], [4 * MIB], [5, 2 * MIB, 0, MIB / 2], [MIB / 2, MIB]])(
  'a download in chunks of %j bytes and more is stored whole, although the disk is slower than the network',
  async (sizes) => {
    const file = slowFile();
    const readBack = new ReadBackCheck();
    const progress: number[] = [];
    await fillFile(file, readBack.following(download(sizes)), (bytes) => progress.push(bytes));
    expect(file.bytes.equals(CONTENT)).toBe(true);
    expect(progress.at(-1)).toBe(CONTENT.length);
    expect(await readBack.matches(download([MIB]))).toBe(true);
    expect(await readBack.matches(download([MIB], CONTENT.subarray(0, -1)))).toBe(false);
    expect(
      await readBack.matches(download([MIB], Buffer.from(CONTENT).fill(~CONTENT.readUInt8(), 0, 1))),
    ).toBe(false);
  },
);

test.for([0, 1, 6])('a download fails if the write of MiB %d fails', async (failing) => {
  const file = createMemoryFile();
  const { writeAt } = file;
  file.writeAt = (bytes, offset) =>
    offset === failing * MIB ? Promise.reject(new Error('full')) : writeAt(bytes, offset);
  await expect(fillFile(file, download([70_001]))).rejects.toThrow('full');
});

test('the download goes on during a write, and its failure waits for that write', async () => {
  const file = slowFile();
  const failing = async function* (): AsyncGenerator<Uint8Array> {
    yield CONTENT;
    throw new Error(`failed with ${file.sizeBytes} bytes written`);
  };
  await expect(fillFile(file, failing())).rejects.toThrow('with 0 bytes');
  expect(file.sizeBytes).toBe(CONTENT.length);
});
