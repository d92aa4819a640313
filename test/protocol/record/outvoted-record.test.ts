import { expect, test } from 'vitest';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { outvotedData } from '../../../src/reconcile/recovery/outvoted-volumes.ts';
import { record, seat } from '../../framework/fixtures.ts';

const schemaOf = (bytes: Uint8Array): number => JSON.parse(Buffer.from(bytes).toString()).schemaVersion;

test('a release that would destroy an outvoted volume cannot open the record until that is discarded', () => {
  const outvoted = seat({ oldData: [outvotedData({ epoch: 1, clusterId: 'c1' })] });
  const kept = record({
    seats: [],
    oldDisks: [{ seat: outvoted, recovery: null, sinceMs: 0, state: 'kept' }],
  });
  expect(schemaOf(serializeRecord(kept))).toBe(10);
  expect(parseRecord(serializeRecord(kept))).toEqual(kept);
  expect(schemaOf(serializeRecord({ ...kept, oldDisks: [] }))).toBeLessThan(10);
});
