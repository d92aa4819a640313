import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { AbandonedSnapshotError, SnapshotStream } from '../../../src/backup/snapshot/snapshot-stream.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { never } from '../sample-log.ts';

const MINUTE_MS = 60_000;

test('a saved snapshot is given up if its second upload hangs', async () => {
  const clock = createVirtualClock();
  const work = createMemoryWorkDirectory();
  const data = Buffer.from('a snapshot');
  const status = { dbSizeBytes: data.length, dbSizeInUseBytes: data.length, errors: [] };
  const client = { status: () => Promise.resolve(status), snapshot: () => Readable.from([data]) };
  const createSnapshotFile = () => work.newFile('full');
  const stream = new SnapshotStream({ client, status, clock, createSnapshotFile }, never);

  await stream.startSaving();
  expect(Buffer.concat(await Array.fromAsync(stream.parts()))).toEqual(data);

  await clock.advance(5 * MINUTE_MS);
  await stream.parts().next();
  await clock.advance(9 * MINUTE_MS);
  expect(stream.abandoned.aborted).toBe(false);

  await clock.advance(2 * MINUTE_MS);
  expect(stream.abandoned.reason).toBeInstanceOf(AbandonedSnapshotError);

  stream.close();
});
