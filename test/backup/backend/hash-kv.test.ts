import { describe, expect, it } from 'vitest';
import { META, openBackend } from '../../../src/backup/backend/backend.ts';
import { crc32c } from '../../../src/backup/backend/crc32c.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { revisionKey } from '../../../src/backup/backend/revision-key.ts';
import { likelySkips, survivorsOf } from '../../../src/backup/backend/survivors.ts';
import { WorkingCopy } from '../../../src/backup/recovery/working-copy.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { createChance } from '../../sim/prng.ts';
import { writeDatabase } from '../bolt/database.ts';
import { never } from '../sample-log.ts';
import { backendFile, compacted, type ModelRecord, newestOf, randomHistory } from './history-model.ts';

/** A reference implementation of etcd's hash over the records that survive a compaction. */
function oracle(left: readonly ModelRecord[], revision: bigint, compactRevision: bigint): number {
  const keep = newestOf(left, revision);
  return left
    .filter((record) => record.revision <= revision)
    .filter((record) => record.revision > compactRevision || keep.size === 0 || keep.has(record))
    .filter((record) => !(record.isDelete && record.revision === compactRevision))
    .reduce(
      (crc, { revision: at, subRevision, isDelete, record }) =>
        crc32c(record, crc32c(revisionKey(at, subRevision, isDelete), crc)),
      crc32c(Buffer.from('key')),
    );
}

describe('HashKV', () => {
  it('matches etcd for any history and compact revision, whether or not the backend is compacted', async () => {
    const random = createChance(7).stream('histories');
    for (let run = 0; run < 60; run += 1) {
      const records = randomHistory(random, random.integer(1, 40));
      const last = records.at(-1)?.revision ?? 1n;
      const at = BigInt(random.integer(1, Number(last)));
      const whole = await openBackend(await backendFile({ records }));
      const left = compacted(records, at);
      const short = await openBackend(await backendFile({ records: left, scheduled: at, finished: at }));
      expect(short.revision).toBe(last);
      for (let revision = at; revision <= last; revision += 1n) {
        const expected = { hash: oracle(left, revision, at), revision, compactRevision: at };
        expect(await hashKv(whole, { revision, compactRevision: at }), `run ${run}`).toEqual(expected);
        expect(await hashKv(short, { revision }), `run ${run}, compacted`).toEqual(expected);
      }
      expect((await hashKv(whole)).hash).toBe(oracle(records, last, 0n));
      expect((await hashKv(whole, { compactRevision: -1n })).hash).toBe(oracle(records, last, 0n));
    }
  });

  it('takes one scan after a finished compaction, and is right even if that left too much or no key', async () => {
    const random = createChance(9).stream('histories');
    const outcomes = new Set<boolean>();
    for (let run = 0; run < 60; run += 1) {
      const records = randomHistory(random, random.integer(1, 40));
      const revision = BigInt(random.integer(1, Number(records.at(-1)?.revision ?? 1n)));
      const compactRevision = BigInt(random.integer(1, Number(revision)));
      const left = compacted(records, compactRevision);
      const isTidy = run % 2 === 0;
      const file = await backendFile({ records: isTidy ? left : records, finished: compactRevision });
      const copy = await WorkingCopy.openUnchecked(file, { onProgress: () => undefined, signal: never });
      const [hash, at] = [oracle(left, revision, compactRevision), { revision, compactRevision }];
      const quick = await hashKv(copy.backend, at, await likelySkips(copy.backend, at));
      if (isTidy && newestOf(left, revision).size > 0) expect(quick.hash, `run ${run}`).toBe(hash);
      outcomes.add(quick.hash === hash);
      const proof = { revision: String(revision), compactRevision: String(compactRevision), hash };
      expect(await copy.hashFor(proof), `run ${run}`).toBe(hash);
      expect(await copy.hashFor({ ...proof, hash: hash + 1 }), `run ${run}`).toBe(hash);
    }
    expect(outcomes.size).toBe(2);
  });

  it.for([3n, 4n])('notices a tombstone of revision %d whose key has turned into a live one', async (at) => {
    const change = (revision: bigint, key: string, isDelete: boolean): ModelRecord => {
      return { revision, subRevision: 0, key, isDelete, record: encodeFields([[1, key]]) };
    };
    const intact = [change(2n, '/a/3', false), change(at, '/a/1', true), change(5n, '/b', false)];
    const file = await backendFile({ records: intact.with(1, change(at, '/a/3', true)), finished: 4n });
    const copy = await WorkingCopy.openUnchecked(file, { onProgress: () => undefined, signal: never });
    const hash = oracle(intact, 5n, 4n);
    expect(await copy.hashFor({ revision: '5', compactRevision: '4', hash })).not.toBe(hash);
  });

  it('respects the memory limit for keys', async () => {
    const records = randomHistory(createChance(8).stream('histories'), 60);
    const { keys } = await openBackend(await backendFile({ records }));
    const at = { compactRevision: 40n, revision: 55n };
    const [roomy, tight] = [await survivorsOf(keys, at), await survivorsOf(keys, { ...at, keyBytesMax: 20 })];
    expect(roomy.count).toBe(records.filter(({ revision }) => revision <= 40n).length);
    for (let ordinal = 0; ordinal < roomy.count; ordinal += 1) {
      expect(tight.isKept(ordinal)).toBe(roomy.isKept(ordinal));
      expect(tight.isNewest(ordinal)).toBe(roomy.isNewest(ordinal));
    }
    expect(tight).toMatchObject({ count: roomy.count, anyNewest: roomy.anyNewest });
  });
});

describe('a backend', () => {
  const records = randomHistory(createChance(9).stream('histories'), 5);

  it('keeps its revision if compaction removed its newest record', async () => {
    for (const marks of [{ scheduled: 9n }, { scheduled: 9n, finished: 9n }, { finished: 9n }]) {
      const backend = await openBackend(await backendFile({ records, ...marks }));
      expect(backend).toMatchObject({ revision: 9n, compactRevision: 9n });
    }
    expect((await openBackend(await backendFile({ records: [] }))).revision).toBe(1n);
  });

  it('from an empty etcd 3.4 is at revision 1 and has no metadata', async () => {
    const empty = await writeDatabase(
      new Map([
        ['key', []],
        ['meta', []],
      ]),
    );
    expect(await openBackend(empty)).toMatchObject({ revision: 1n, compactRevision: 0n, schema: '3.4' });
  });

  it.for([
    [[], 'malformed'],
    [['key'], 'malformed'],
    [['meta'], 'malformed'],
    [['keyIndex', 'meta'], 'schema-unknown'],
  ] as const)('with only the buckets %j is %s', async ([names, code]) => {
    const file = await writeDatabase(new Map(names.map((name) => [name, []])));
    await expect(openBackend(file)).rejects.toMatchObject({ code });
  });

  it.for([
    ['a bucket', { buckets: { keyIndex: [] } }, 'schema-unknown'],
    ['a mark', { meta: { newMark: Buffer.of(1) } }, 'schema-unknown'],
    ['a version', { meta: { storageVersion: Buffer.from('3.8.0') } }, 'schema-unknown'],
    ['half an index', { meta: { consistent_index: Buffer.of(1) } }, 'malformed'],
    ['a compaction', { meta: { scheduledCompactRev: Buffer.of(1, 2) } }, 'malformed'],
  ] as const)('with %s that etcd 3.4 to 3.7 never writes is rejected', async ([_, part, code]) => {
    await expect(openBackend(await backendFile({ records, ...part }))).rejects.toMatchObject({ code });
  });

  it('reports its schema version', async () => {
    const schemaWith = async (meta: Readonly<Record<string, Buffer>>) =>
      (await openBackend(await backendFile({ records, meta }))).schema;
    const term = { [String(META.term)]: Buffer.alloc(8) };
    expect(await schemaWith({})).toBe('3.4');
    expect(await schemaWith(term)).toBe('3.5');
    expect(await schemaWith({ ...term, storageVersion: Buffer.from('3.6.0') })).toBe('3.6');
    expect(await schemaWith({ ...term, storageVersion: Buffer.from('3.7.0') })).toBe('3.7');
  });
});
