import { expect, test } from 'vitest';
import { WorkingCopy } from '../../../src/backup/recovery/working-copy.ts';
import { backendFile } from '../backend/history-model.ts';
import { never } from '../sample-log.ts';
import { puts } from './model-archive.ts';

test('measuring finds the largest record, its revision and its key', async () => {
  const large = puts(7, 7, 'x'.repeat(10_000));
  const file = await backendFile({ records: [...puts(2, 6), ...large, ...puts(8, 9, 'x'.repeat(9_000))] });
  const copy = await WorkingCopy.openUnchecked(file, { onProgress: () => undefined, signal: never });
  expect(await copy.measure()).toMatchObject({
    largestBytes: large[0]?.record.length,
    largestRevision: 7n,
    largestKey: 'key-2',
  });
});
