import fc from 'fast-check';
import { expect, test } from 'vitest';
import { statusMethod } from '../../src/etcd/messages.ts';
import { EtcdError } from '../../src/etcd/port.ts';
import { decodeFields, encodeFields, type ProtoField, textsOf, uint64Of } from '../../src/etcd/protobuf.ts';

test('round-trips 64-bit integers, strings, booleans and repeated fields', () => {
  const bytes = encodeFields([
    [1, 2n ** 64n - 1n],
    [2, 'a'],
    [2, 'ü'],
    [3, true],
    [4, 0n],
  ]);
  const fields = decodeFields(bytes);
  expect(uint64Of(fields, 1)).toBe(2n ** 64n - 1n);
  expect(textsOf(fields, 2)).toEqual(['a', 'ü']);
  expect(uint64Of(fields, 3)).toBe(1n);
  expect(fields.has(4)).toBe(false);
});

test('malformed input throws a typed error', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
      try {
        statusMethod.decode(bytes);
      } catch (error) {
        expect(error).toBeInstanceOf(EtcdError);
      }
    }),
  );
});

test('decodes a leaderless status with hex IDs and decimal indexes', () => {
  const header = encodeFields([
    [1, 0xe013e6057f0d5f2fn],
    [2, 0x0fn],
    [3, 42n],
  ]);
  const bytes = encodeFields([
    [1, header],
    [2, '3.5.30'],
    [3, 20480n],
    [5, 9n],
    [6, 3n],
    [7, 8n],
    [8, 'etcdserver: no leader'],
    [9, 16384n],
    [10, true],
    [12, 99n],
  ]);
  expect(statusMethod.decode(bytes)).toEqual({
    version: '3.5.30',
    clusterId: 'e013e6057f0d5f2f',
    memberId: 'f',
    leaderId: null,
    isLearner: true,
    raftTerm: '3',
    raftIndex: '9',
    raftAppliedIndex: '8',
    revision: '42',
    dbSizeBytes: 20480,
    dbSizeInUseBytes: 16384,
    errors: ['etcdserver: no leader'],
    storageVersion: null,
    downgradeTo: null,
  });
});

test('a status includes the downgrade target version', () => {
  const told = (info: readonly ProtoField[]) => {
    const bytes = encodeFields([
      [11, '3.5.0'],
      [13, encodeFields(info)],
    ]);
    const { storageVersion, downgradeTo } = statusMethod.decode(bytes);
    return [storageVersion, downgradeTo];
  };
  expect(
    told([
      [1, true],
      [2, '3.5.0'],
    ]),
  ).toEqual(['3.5.0', '3.5.0']);
  expect(told([[1, false]])).toEqual(['3.5.0', null]);
});
