import { expect, test } from 'vitest';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

test('all segments before a missing one are read before the error is thrown', async () => {
  const store = createMemoryArchiveStore({ grows: false });
  const { archive, epoch } = await sampleArchive(store);
  const log = await sampleWriter({ archive, epoch }, 1);
  for (const revision of sampleRevisions(1n, 9n))
    await log.write({ atMs: 1, leases: [], revisions: [revision] });
  store.objects.delete(segmentKey(1, log.position.sequence - 4));
  const read: bigint[] = [];
  const reading = async () => {
    for await (const item of readLog(archive, epoch, { end: log.position, signal: never })) {
      if (item.kind === 'batch') read.push(item.position.lastRevision);
    }
  };
  await expect(reading()).rejects.toMatchObject({ code: 'missing' });
  expect(read).toEqual([1n, 2n, 3n, 4n]);
});
