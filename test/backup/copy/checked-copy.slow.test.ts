import { expect, test } from 'vitest';
import { type CheckedCopy, copyAndCheck } from '../../../src/backup/copy/checked-copy.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { fullDataKey, fullKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, openArchive } from '../../../src/backup/log/archive.ts';
import { allFulls } from '../../../src/backup/restore/single-backup.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { archiveKeyOf } from '../../../src/backup/store/sealing.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { FINAL_FULL_REASON } from '../../../src/protocol/released-sentences.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fixedIds, never } from '../sample-log.ts';
import { yearArchive } from '../upkeep/year-archive.ts';
import { meaningOf, SampleHistory } from './sample-history.ts';

/* `backup copy` onto an earlier copy. What the copy really holds is found by reading both archives whole. */

const INTACT = { problems: [], copyProblems: [] };

async function lived() {
  const store = createMemoryArchiveStore();
  const history = await SampleHistory.begin(store);
  for (const step of history.life()) await step();
  return { store, history, from: history.archive };
}

async function copy(from: Archive, store: ArchiveStore): Promise<CheckedCopy> {
  const to = await openCopy(from, { store, keyHint: '' }, never);
  return await copyAndCheck({ from, to, clock, ids: fixedIds }, never);
}

const opened = (store: ArchiveStore): Promise<Archive> =>
  openArchive(store, { archiveId: null, owner: null }, never);

/** Spares a segment's header, in which a survey would see the damage. */
function altered(bytes: Buffer): Buffer {
  const at = Math.floor(0.7 * bytes.length);
  return Buffer.from(bytes).fill(bytes.readUInt8(at) ^ 1, at, at + 1);
}

const DAMAGE = {
  deleted: () => null,
  emptied: () => Buffer.alloc(0),
  truncated: (bytes: Buffer) => bytes.subarray(0, Math.floor(bytes.length / 2)),
  altered,
};

test.for([
  { how: 'deleted', isEncrypted: false },
  { how: 'truncated', isEncrypted: false },
  { how: 'altered', isEncrypted: false },
  { how: 'emptied', isEncrypted: true },
  { how: 'altered', isEncrypted: true },
] as const)(
  'each backup or segment that is $how in the copy is named, unless it is written again (encrypted: $isEncrypted)',
  async ({ how, isEncrypted }) => {
    const { from } = await lived();
    const expected = await meaningOf(from);
    const sealed = (store: MemoryArchiveStore): ArchiveStore =>
      sealedStore(store, isEncrypted ? archiveKeyOf('1'.repeat(64)) : null);
    const earlier = createMemoryArchiveStore();
    expect(await copy(from, sealed(earlier))).toMatchObject(INTACT);
    const objects = [...earlier.objects].filter(([key]) => /\/(fulls|log)\//.test(key));
    let failures = 0;

    for (const [key, bytes] of objects) {
      const store = createMemoryArchiveStore();
      for (const [name, content] of earlier.objects) store.objects.set(name, content);
      const damaged = DAMAGE[how](bytes);
      if (damaged === null) store.objects.delete(key);
      else store.objects.set(key, damaged);

      const { problems, copyProblems } = await copy(from, sealed(store));
      expect(problems, key).toEqual([]);
      if (copyProblems.length > 0) {
        failures += 1;
        const name = key.includes('/fulls/') ? key.split('/').at(-2) : `${key}|revisions? \\d+`;
        expect(copyProblems.join('\n'), key).toMatch(new RegExp(name ?? key));
        continue;
      }
      const repaired = await opened(sealed(store));
      expect((await verifyArchive(repaired, { signal: never })).problems, key).toEqual([]);
      expect(await meaningOf(repaired), key).toEqual(expected);
    }

    expect(failures).toBeGreaterThan(objects.length / 3);
  },
);

test.for([{ lost: [0] }, { lost: [1] }, { lost: [0, 1] }])(
  'the full backups $lost are copied again if they vanish without a trace',
  async ({ lost }) => {
    const { from } = await lived();
    const names = (await allFulls(from, never)).filter((_, at) => lost.includes(at)).map(({ name }) => name);
    const store = createMemoryArchiveStore();
    await copy(from, store);
    for (const key of [...store.objects.keys()]) {
      if (names.some((name) => key.includes(`/${name}/`))) store.objects.delete(key);
    }

    expect(await copy(from, store)).toMatchObject({ ...INTACT, fullsCopied: lost.length, fullsPruned: 0 });
    expect(await meaningOf(await opened(store))).toEqual(await meaningOf(from));
  },
);

test('a backup whose document is empty in the copy does not count as copied', async () => {
  const { from } = await lived();
  const newest = (await allFulls(from, never)).at(-1) ?? expect.unreachable();
  const store = createMemoryArchiveStore();
  await copy(from, store);
  store.objects.set(fullKey(newest.document.epoch, newest.name), Buffer.alloc(0));

  const { fullsCopied, copyProblems } = await copy(from, store);

  expect(copyProblems.join('\n')).toContain(newest.name);
  expect(fullsCopied).toBe(0);
});

test('a damaged backup of the original fails every run, and is copied once it is repaired', async () => {
  const { store, from } = await lived();
  const [oldest = expect.unreachable()] = await allFulls(from, never);
  const key = fullDataKey(1, oldest.name);
  const intact = store.objects.get(key) ?? expect.unreachable();
  store.objects.set(key, altered(intact));
  const to = createMemoryArchiveStore();

  for (const result of [await copy(from, to), await copy(from, to)]) {
    expect(result).toMatchObject({
      problems: [expect.stringContaining(key)],
      copyProblems: [],
      fullsPruned: 0,
    });
  }

  store.objects.set(key, intact);
  expect(await copy(from, to)).toMatchObject({ ...INTACT, fullsCopied: 1 });
});

test('a copy that was pruned by a period that it does not store is not damaged, and stays pruned', async () => {
  const history = await SampleHistory.begin(createMemoryArchiveStore());
  const store = createMemoryArchiveStore();
  await storeRule(history.archive, { keepFulls: 100, keepMs: 0 }, never);
  // Each run begins a segment, and a pruning spares the newest ones.
  for (let run = 0; run < 20; run += 1) {
    await history.write(2);
    if (run === 19) await history.full();
    await copy(history.archive, store);
  }
  await retain(await opened(store), { keepFulls: 1, keepMs: 0 }, { clock, signal: never });

  expect(await copy(history.archive, store)).toMatchObject({ ...INTACT, fullsCopied: 0, fullsPruned: 1 });
});

test('a damaged retention of the copy is not blamed on the original', async () => {
  const { from } = await lived();
  await storeRule(from, { keepFulls: 10, keepMs: 0 }, never);
  const store = createMemoryArchiveStore();
  await copy(from, store);
  const key = [...store.objects.keys()].find((name) => name.startsWith('retention/')) ?? expect.unreachable();
  store.objects.set(key, Buffer.from('{'));

  expect(await copy(from, store)).toMatchObject({
    problems: [],
    copyProblems: [expect.stringContaining(key)],
  });
});

test('a thinned archive is copied whole', async () => {
  const store = createMemoryArchiveStore();
  const { archive: from } = await yearArchive(store, clock.wallMs());
  const fresh = createMemoryArchiveStore();
  const policy = { keepFulls: 2, keepMs: 0, thinning: { daily: 0, weekly: 0, monthly: 12 } };
  await storeRule(from, policy, never);
  await retain(from, policy, { clock, signal: never });

  expect(await copy(from, fresh)).toMatchObject({ ...INTACT, fullsPruned: 0 });
  expect(await copy(from, fresh)).toMatchObject({ ...INTACT, fullsCopied: 0 });
});

test('a thinned backup that the copy has lost is copied again', async () => {
  const { archive: from } = await yearArchive(createMemoryArchiveStore(), clock.wallMs(), { days: 70 });
  const policy = { keepFulls: 2, keepMs: 0, thinning: { daily: 0, weekly: 0, monthly: 12 } };
  await storeRule(from, policy, never);
  await retain(from, policy, { clock, signal: never });
  const store = createMemoryArchiveStore();
  await copy(from, store);

  const [{ name } = expect.unreachable()] = await allFulls(from, never);
  for (const key of [...store.objects.keys()]) if (key.includes(name)) store.objects.delete(key);

  expect(await copy(from, store)).toMatchObject({ ...INTACT, fullsCopied: 1, fullsPruned: 0 });
});

test('what the original gets during a run, or may still withdraw, is not missed', async () => {
  const { from, history } = await lived();
  await history.full(`${FINAL_FULL_REASON}r1`);
  const store = createMemoryArchiveStore();
  const put: ArchiveStore['put'] = async (key, ...rest) => {
    // The reports are copied last.
    if (key.startsWith('recoveries/')) await history.write(2).then(async () => await history.full());
    return await store.put(key, ...rest);
  };

  const result = await copy(from, { ...store, put });

  expect(result).toMatchObject({ ...INTACT, restorable: { revision: String(history.last - 2n) } });
});

test('a gap that damage in the original has left is blamed on the original, also by a later run', async () => {
  const { store, from } = await lived();
  const segment = segmentKey(1, 2);
  store.objects.set(segment, altered(store.objects.get(segment) ?? expect.unreachable()));
  const to = createMemoryArchiveStore();

  for (const { problems, copyProblems } of [await copy(from, to), await copy(from, to)]) {
    expect(problems.join('\n')).toContain(segment);
    expect(copyProblems).toEqual([]);
  }
});

test('an epoch that has got more revisions after the next one began is no damage', async () => {
  const history = await SampleHistory.begin(createMemoryArchiveStore(), 2);
  await history.write(5);
  const { position } = history.log;
  const logEnd = { ...position, lastRevision: String(position.lastRevision) };
  const parent = { epoch: 1, forkRevision: logEnd.lastRevision, logEnd };
  await beginEpoch(history.archive, { epoch: 2, clusterId: 'abd', parent, atMs: 1e6 }, never);
  await history.write(5);

  expect((await verifyArchive(history.archive, { signal: never })).problems).toEqual([]);
  expect(await copy(history.archive, createMemoryArchiveStore())).toMatchObject(INTACT);
});
