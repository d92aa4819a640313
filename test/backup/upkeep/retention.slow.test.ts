import { describe, expect, test } from 'vitest';
import { fullDataKey, fullKey, fullName, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { beginEpoch, createArchive } from '../../../src/backup/log/archive.ts';
import { markThinned, revisionOf } from '../../../src/backup/log/full.ts';
import { findBounds } from '../../../src/backup/log/log-search.ts';
import { findAncestry } from '../../../src/backup/restore/ancestry.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import {
  cautiousClock,
  planRemovals,
  removalsOf,
  removePlanned,
  retain,
} from '../../../src/backup/upkeep/retention.ts';
import { type RetentionPolicy, whatToKeep } from '../../../src/backup/upkeep/retention-policy.ts';
import { storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock } from '../../wait.ts';
import { listFulls } from '../listings.ts';
import { never, sampleRevisions, sampleWriter } from '../sample-log.ts';
import { DAY_MS, put, putFull } from './fake-full.ts';

/** Builds a 60-day archive with ten revisions and one full backup per day, and one segment per revision. */
async function sixtyDays({ upgradeOnDay = 60 } = {}) {
  const store = createMemoryArchiveStore({ grows: false });
  const archive = await createArchive(store, { archiveId: 'a1', owner: 'etcd', atMs: 0 }, never);
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'abc', parent: null, atMs: 0 }, never);
  const log = await sampleWriter({ archive, epoch }, 1);
  const fulls: string[] = [];
  for (let day = 0; day < 60; day += 1) {
    const version = day < upgradeOnDay ? '3.5.30' : '3.6.16';
    fulls.push(await putFull(archive, epoch, BigInt(day * 10), day, version));
    for (let revision = BigInt(day * 10 + 1); revision <= BigInt(day * 10 + 10); revision += 1n) {
      await log.write({ atMs: day * DAY_MS, leases: [], revisions: sampleRevisions(revision, revision) });
    }
  }
  return { store, archive, epoch, fulls };
}

const NOTHING = { fulls: [], logs: [], epochs: [], leftovers: [] };

test('an epoch that a restore has abandoned stays restorable for the retention period', async () => {
  const archive = await createArchive(
    createMemoryArchiveStore(),
    { archiveId: 'a1', owner: 'etcd', atMs: 0 },
    never,
  );
  const begin = async (epoch: number, day: number) => {
    const parent = epoch === 1 ? null : { epoch: 1, forkRevision: '5', logEnd: null };
    return await beginEpoch(archive, { epoch, clusterId: `c${epoch}`, parent, atMs: day * DAY_MS }, never);
  };
  const plan = async (day: number) =>
    await planRemovals(archive, { keepFulls: 1, keepMs: 10 * DAY_MS }, day * DAY_MS, never);
  await putFull(archive, await begin(1, 0), 5n, 0);
  await putFull(archive, await begin(2, 1), 1_000_000_005n, 1);
  const third = await begin(3, 50);
  expect(await plan(99)).toMatchObject({ fulls: [], epochs: [], held: expect.any(String) });
  await putFull(archive, third, 2_000_000_005n, 50);
  expect(await plan(59)).toMatchObject({ fulls: [], epochs: [], held: null });
  expect(await plan(61)).toMatchObject({ epochs: [1, 2], fullsKept: 1 });
});

describe('pruning a 60-day archive', () => {
  const pruned = async (policy: RetentionPolicy) => {
    const place = await sixtyDays();
    const plan = await planRemovals(place.archive, policy, 60 * DAY_MS, never);
    await removePlanned(place.archive, plan, { signal: never });
    const left = await listFulls(place.archive, place.epoch, never);
    const { runs } = await findAncestry(place.archive, null, never);
    return { ...place, plan, left: left.map(({ name }) => place.fulls.indexOf(name)), runs };
  };

  test('keeps the newest full backups and the log that follows them', async () => {
    const { plan, left, runs, archive, epoch } = await pruned({ keepFulls: 5, keepMs: 0 });
    expect(left).toEqual([55, 56, 57, 58, 59]);
    expect(plan).toMatchObject({ fullsKept: 5, held: null, epochs: [], leftovers: [] });
    expect(plan.fulls).toHaveLength(55);
    expect(plan.logs).toEqual([{ epoch: 1, first: 1, last: 550 }]);
    expect(runs).toEqual([{ after: 549n, last: 600n }]);
    expect((await findBounds(archive, epoch, never))?.first).toBe(551);
    const { epochs } = await surveyArchive(archive, never);
    expect(epochs[0]?.log).toMatchObject({ base: '549', lastRevision: '600' });
  });

  test('keeps the retention window and the last full backup before the window', async () => {
    const { left, runs } = await pruned({ keepFulls: 1, keepMs: 10.5 * DAY_MS });
    expect(left[0]).toBe(49);
    expect(left).toHaveLength(11);
    expect(runs).toEqual([{ after: 489n, last: 600n }]);
  });

  test('keeps the retention window even if a full backup’s timestamp is off by a year', async () => {
    const place = await sixtyDays();
    await putFull(place.archive, place.epoch, 301n, 30 + 365);
    await putFull(place.archive, place.epoch, 555n, 55 - 365 * 2 + 1000);
    const plan = await planRemovals(
      place.archive,
      { keepFulls: 1, keepMs: 10.5 * DAY_MS },
      60 * DAY_MS,
      never,
    );
    await removePlanned(place.archive, plan, { signal: never });
    const left = await listFulls(place.archive, place.epoch, never);
    expect(left.map(revisionOf).toSorted((one, other) => Number(one - other))).toEqual([
      ...[490n, 500n, 510n, 520n, 530n, 540n, 550n, 555n, 560n, 570n, 580n, 590n],
    ]);
  });

  test('deletes nothing extra while the clock is briefly ahead', async () => {
    const { archive } = await sixtyDays();
    const policy = { keepFulls: 1, keepMs: 50.5 * DAY_MS };
    const virtual = createVirtualClock({ startMs: 60 * DAY_MS });
    const options = { clock: cautiousClock(virtual), signal: never };
    expect(await virtual.during(retain(archive, policy, options))).toBeGreaterThan(0);
    virtual.jumpWall(30 * DAY_MS);
    expect(await virtual.during(retain(archive, policy, options))).toBe(0);
    virtual.jumpWall(-30 * DAY_MS);
    expect(await virtual.during(retain(archive, policy, options))).toBe(0);
  });

  test('always keeps one full backup and the end of the log', async () => {
    const { left, runs, plan } = await pruned({ keepFulls: 1, keepMs: 0 });
    expect(left).toEqual([59]);
    // The newest segments are kept because the next writer needs to read them.
    expect(plan.logs).toEqual([{ epoch: 1, first: 1, last: 584 }]);
    expect(runs).toEqual([{ after: 583n, last: 600n }]);
  });

  test('keeps everything if the policy covers the entire archive', async () => {
    const { plan } = await pruned({ keepFulls: 60, keepMs: 0 });
    expect(plan).toMatchObject(NOTHING);
    const young = await pruned({ keepFulls: 1, keepMs: 60 * DAY_MS });
    expect(young.plan).toMatchObject(NOTHING);
  });

  test('deletes nothing on a second run', async () => {
    const { archive } = await pruned({ keepFulls: 5, keepMs: 0 });
    const options = { clock: { ...clock, wallMs: () => 60 * DAY_MS }, signal: never };
    expect(await retain(archive, { keepFulls: 5, keepMs: 0 }, options)).toBe(0);
  });
});

describe('the backup for rolling back an etcd upgrade', () => {
  const policy = { keepFulls: 3, keepMs: 0 };
  const nowMs = 60 * DAY_MS;
  const indexes = ({ left, fulls }: { left: readonly { name: string }[]; fulls: readonly string[] }) =>
    left.map(({ name }) => fulls.indexOf(name));

  test('is the newest pre-upgrade full backup and is kept regardless of age', async () => {
    const { archive, epoch, fulls } = await sixtyDays({ upgradeOnDay: 30 });
    const plan = await planRemovals(archive, policy, nowMs, never);
    expect(plan).toMatchObject({ wayBack: fulls[29], fullsKept: 4 });
    await removePlanned(archive, plan, { signal: never });
    expect(indexes({ left: await listFulls(archive, epoch, never), fulls })).toEqual([29, 57, 58, 59]);
    // The log that follows the rollback backup is not kept.
    const { runs } = await findAncestry(archive, null, never);
    expect(runs).toEqual([{ after: 569n, last: 600n }]);
    const back = await planRestore(
      archive,
      { kind: 'time', atMs: 29 * DAY_MS + 1000 },
      { nowMs, signal: never },
    );
    expect(back).toMatchObject({ revision: 290n, fulls: [{ name: fulls[29] }] });
    expect(await planRemovals(archive, policy, nowMs, never)).toMatchObject(NOTHING);
  });

  test('is not used to restore to a later time whose log was pruned', async () => {
    const { archive } = await sixtyDays({ upgradeOnDay: 30 });
    await removePlanned(archive, await planRemovals(archive, policy, nowMs, never), { signal: never });
    const ask = async (day: number) =>
      await planRestore(archive, { kind: 'time', atMs: day * DAY_MS }, { nowMs, signal: never });
    await expect(ask(40)).rejects.toMatchObject({ code: 'unreachable' });
    expect(await ask(58.5)).toMatchObject({ revision: 590n });
  });

  test('is replaced at the next upgrade, and is treated as a normal backup while the policy keeps it', async () => {
    const young = await planRemovals((await sixtyDays({ upgradeOnDay: 58 })).archive, policy, nowMs, never);
    expect(young).toMatchObject({ wayBack: null, fullsKept: 3 });
    const { archive, epoch, fulls } = await sixtyDays({ upgradeOnDay: 30 });
    fulls.push(await putFull(archive, epoch, 600n, 60, '3.7.0'));
    const plan = await planRemovals(archive, { ...policy, keepFulls: 1 }, nowMs + DAY_MS, never);
    expect(plan).toMatchObject({ wayBack: fulls[59], fullsKept: 2 });
  });
});

describe('an unusable full backup', () => {
  const policy = { keepFulls: 2, keepMs: 0 };

  test('is kept, but not counted, if its data is missing or truncated', async () => {
    const { store, archive, fulls } = await sixtyDays();
    store.objects.delete(fullDataKey(1, fulls[59] ?? ''));
    store.objects.set(fullDataKey(1, fulls[58] ?? ''), Buffer.alloc(39));
    const { fulls: gone } = await planRemovals(archive, policy, 60 * DAY_MS, never);
    const names = gone.map(({ name }) => fulls.indexOf(name));
    expect(names).toEqual(Array.from({ length: 56 }, (_, day) => day));
  });

  test('blocks pruning if no other backup can restore the latest revision', async () => {
    const { archive, epoch } = await sixtyDays();
    const log = await sampleWriter({ archive, epoch }, 2);
    await log.writeGap({ reason: 'lost', from: '601', to: '650' });
    for (const to of [650n, 655n]) {
      if (to > 650n) await log.write({ atMs: 1, leases: [], revisions: sampleRevisions(651n, to) });
      const plan = await planRemovals(archive, policy, 60 * DAY_MS, never);
      expect(plan).toMatchObject(NOTHING);
      expect(plan.held).toContain('the latest revision of the newest epoch cannot be restored');
    }
    await putFull(archive, epoch, 650n, 60);
    expect((await planRemovals(archive, policy, 60 * DAY_MS, never)).fulls).toHaveLength(59);
  });

  test('stays for the retention period if it never completed, because its full.json may only be away', async () => {
    const { store, archive } = await sixtyDays();
    const leftover = (day: number): string => fullDataKey(1, fullName(day * DAY_MS, 2));
    for (const day of [10, 48.5, 49.5, 59.5]) await store.put(leftover(day), Buffer.alloc(7), put);
    const plan = await planRemovals(archive, { keepFulls: 1, keepMs: 10.5 * DAY_MS }, 60 * DAY_MS, never);
    expect(plan.leftovers).toEqual([leftover(10), leftover(48.5)]);
  });

  test('stops no pruning if its full.json is damaged, and goes when its time is over', async () => {
    const { store, archive, fulls } = await sixtyDays();
    const [old = '', young = ''] = [fulls[10], fulls[59]];
    for (const name of [old, young]) store.objects.set(fullKey(1, name), Buffer.from('{'));
    const plan = await planRemovals(archive, policy, 60 * DAY_MS, never);
    expect(plan.fulls).toHaveLength(56);
    expect(plan.leftovers).toEqual([fullDataKey(1, old), fullKey(1, old)]);
  });

  test.for([fullDataKey, fullKey])('stays if it is the one for rolling etcd back', async (keyOf) => {
    const { store, archive, fulls } = await sixtyDays({ upgradeOnDay: 30 });
    const name = fulls[29] ?? '';
    await storeRule(archive, policy, never);
    await markThinned(archive, 1, name, never);
    store.objects.delete(keyOf(1, name));
    const plan = await planRemovals(archive, policy, 60 * DAY_MS, never);
    expect((await Array.fromAsync(removalsOf(archive, plan, never))).flat().join()).not.toContain(name);
  });
});

describe('a log whose last segments are all unreadable', () => {
  const policy = { keepFulls: 1, keepMs: 0 };
  const options = { clock: { ...clock, wallMs: () => 99 * DAY_MS }, signal: never };

  async function damaged() {
    const place = await sixtyDays();
    const { last } = (await findBounds(place.archive, place.epoch, never)) ?? expect.fail('there is no log');
    const segments = Array.from({ length: 20 }, (_, back) => segmentKey(1, last - back));
    for (const key of segments) place.store.objects.set(key, Buffer.alloc(100, 7));
    return place;
  }

  test('goes with its epoch when that has expired', async () => {
    const { store, archive } = await damaged();
    const before = [...store.objects.keys()];
    const parent = { epoch: 1, forkRevision: '600', logEnd: null };
    const epoch = await beginEpoch(archive, { epoch: 2, clusterId: 'c2', parent, atMs: 60 * DAY_MS }, never);
    await putFull(archive, epoch, 601n, 62);
    await retain(archive, policy, options);
    expect(before.filter((key) => store.objects.has(key))).toEqual(['archive.json']);
  });

  test('prevents every removal if it belongs to the newest epoch', async () => {
    const { store, archive } = await damaged();
    const { size } = store.objects;
    await expect(retain(archive, policy, options)).rejects.toMatchObject({ code: 'corrupt' });
    expect(store.objects.size).toBe(size);
  });
});

test('every kind of request to a hung store times out', async () => {
  const { store, archive } = await sixtyDays();
  const policy = { keepFulls: 58, keepMs: 0 };
  const keysBefore = store.objects.size;
  let isOver = false;
  for (let at = 1; !isOver; at += 97) {
    let calls = 0;
    const hanging = hangingStore(store, () => {
      calls += 1;
      return calls >= at;
    });
    const virtual = createVirtualClock({ startMs: 60 * DAY_MS, settleTurns: 5 });
    const outcome = retain({ ...archive, store: hanging }, policy, { clock: virtual, signal: never }).then(
      () => 'done',
      (error: unknown) => error,
    );
    const result = await virtual.during(outcome, 3 * 60_000);
    isOver = result === 'done';
    if (!isOver) expect(result).toMatchObject({ code: 'unavailable' });
  }
  // Each attempt continued the work of the previous attempt.
  expect(store.objects.size).toBeLessThan(keysBefore);
});

/** A store whose calls never complete when `hangs` returns `true`. Only a hung `head` call can be aborted. */
function hangingStore(store: MemoryArchiveStore, hangs: () => boolean): ArchiveStore {
  const maybe = async (heeded?: AbortSignal): Promise<void> =>
    await new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new ArchiveStoreError('aborted', 'given up'));
      if (hangs()) heeded?.addEventListener('abort', giveUp);
      else resolve();
    });
  return {
    ...store,
    head: async (key, signal) => {
      await maybe(signal);
      return await store.head(key, signal);
    },
    remove: async (key, signal) => {
      await maybe();
      await store.remove(key, signal);
    },
    async *read(key, options) {
      await maybe();
      for await (const part of store.read(key, options)) {
        yield part;
        await maybe();
      }
    },
    async *list(prefix, options) {
      for await (const object of store.list(prefix, options)) {
        yield object;
        await maybe();
      }
    },
  };
}

test('a policy that keeps nothing is rejected', () => {
  expect(() => whatToKeep([], { keepFulls: 0, keepMs: 0 }, 0)).toThrow('invalid retention policy');
});
