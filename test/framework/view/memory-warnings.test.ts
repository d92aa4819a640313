import { expect, test } from 'vitest';
import { createHeapWatch } from '../../../src/framework/view/memory-warnings.ts';
import { seat } from '../fixtures.ts';

test('a heap that stays near its limit is a warning, but garbage is not', () => {
  let member = seat({ resources: { cpus: 1, memMb: 1128, diskMb: 1024 } });
  const watch = createHeapWatch(() => [member]);
  let databaseMb = 1;
  const after = (...readingsMb: readonly number[]): readonly string[] => {
    for (const mb of readingsMb)
      watch.note(
        member,
        `# TYPE\ngo_memstats_heap_alloc_bytes ${(mb * 1024 ** 2).toExponential()}\n` +
          `etcd_mvcc_db_total_size_in_use_in_bytes ${(databaseMb * 1024 ** 2).toExponential()}\n`,
      );
    return watch.warnings().map(({ message }) => String(message));
  };
  expect(after(880, 880, 450, 880, 880)).toEqual([]);
  expect(after(800, 850)).toEqual([
    'the etcd of etcd-0 uses 800 MiB of memory and needs 1 MiB to cache its database, but --mem 1128 leaves it 900 MiB',
  ]);
  expect(after(700)).toHaveLength(1);
  member = { ...member, task: 'next' };
  expect(after()).toEqual([]);
  databaseMb = 750;
  expect(after(100, 100, 100, 100)).toEqual([]);
  databaseMb = 820;
  expect(after(100)).toEqual([expect.stringContaining('needs 820 MiB to cache its database')]);
});
