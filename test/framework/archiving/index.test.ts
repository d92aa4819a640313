import { expect, test } from 'vitest';
import { isIndexKey } from '../../../src/backup/key-index/index-objects.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { INDEX_RULES } from '../../../src/undo/summary/edit-marks.ts';
import { compressInline } from '../../sim/inline-compression.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { FORMED, world } from './archiving-world.ts';

test('the index is made in the background, also after a failure, which troubles nobody', async () => {
  compressInline();
  const plain = createMemoryArchiveStore();
  let refusals = 0;
  const put: typeof plain.put = async (key, content, options) => {
    if (!isIndexKey(key) || refusals > 0) return await plain.put(key, content, options);
    refusals += 1;
    throw new ArchiveStoreError('unavailable', 'not now');
  };
  const { clock, member, begin, archived } = world({ ...plain, put });

  const kept = begin(
    FORMED,
    { indexRules: INDEX_RULES, limits: { segmentMs: 0, segmentBytesMax: 1, batchBytesMax: 1 } },
    5000,
  );
  await archived(kept);
  member.write(510);
  await archived(kept);

  await clock.runUntil(() => [...plain.objects.keys()].some(isIndexKey), 10 * MINUTE_MS);
  expect(refusals).toBe(1);
  expect(kept.archiving.view()).toMatchObject({ state: 'following', problem: null });
});
