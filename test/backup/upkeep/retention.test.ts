import { describe, expect, test } from 'vitest';
import { encodeDocument, type FullDocument } from '../../../src/backup/format/documents.ts';
import { fullDataKey, fullKey, fullName, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, createArchive, type Epoch } from '../../../src/backup/log/archive.ts';
import { listFulls, revisionOf } from '../../../src/backup/log/full.ts';
import { findBounds } from '../../../src/backup/log/log-search.ts';
import { findAncestry, readLogs } from '../../../src/backup/restore/ancestry.ts';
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
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createChance, type RandomStream } from '../../sim/prng.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock } from '../../wait.ts';
import { never, sampleRevisions, sampleWriter } from '../sample-log.ts';

const DAY_MS = 86_400_000;
const put = { ifAbsent: true, signal: never };

/** Stores a fake full backup with the given revision and date. */
async function putFull(
  archive: Archive,
  epoch: Epoch,
  revision: bigint,
  day: number,
  etcdVersion = '3.5.30',
): Promise<string> {
  const atMs = Math.round(day * DAY_MS);
  const name = fullName(atMs, 1);
  const number = epoch.document.epoch;
  const document: FullDocument = {
    format: 'etcd-mesos full',
    version: 1,
    archiveId: archive.id,
    epoch: number,
    clusterId: epoch.document.clusterId,
    generation: 1,
    memberId: 'abc',
    etcdVersion,
    sizeBytes: 40,
    sha256: '0'.repeat(64),
    revision: String(revision),
    revisionAtLeast: String(revision),
    authRevision: '1',
    startedAtMs: atMs,
    finishedAtMs: atMs + 1000,
    reason: 'a test',
    madeFrom: null,
    lineage: null,
  };
  await archive.store.put(fullDataKey(number, name), Buffer.alloc(40), put);
  await archive.store.put(fullKey(number, name), encodeDocument(document), put);
  return name;
}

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
    expect([...removalsOf(plan)]).toEqual([]);
    const young = await pruned({ keepFulls: 1, keepMs: 60 * DAY_MS });
    expect([...removalsOf(young.plan)]).toEqual([]);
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
    expect([...removalsOf(await planRemovals(archive, policy, nowMs, never))]).toEqual([]);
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

  test('is not counted if its data is missing or truncated', async () => {
    const { store, archive, fulls } = await sixtyDays();
    store.objects.delete(fullDataKey(1, fulls[59] ?? ''));
    store.objects.set(fullDataKey(1, fulls[58] ?? ''), Buffer.alloc(39));
    const { fulls: gone } = await planRemovals(archive, policy, 60 * DAY_MS, never);
    const names = gone.map(({ name }) => fulls.indexOf(name));
    expect(names).toEqual([...Array.from({ length: 56 }, (_, day) => day), 58, 59]);
  });

  test('blocks pruning if no other backup can restore the latest revision', async () => {
    const { archive, epoch } = await sixtyDays();
    const log = await sampleWriter({ archive, epoch }, 2);
    await log.writeGap({ reason: 'lost', from: '601', to: '650' });
    for (const to of [650n, 655n]) {
      if (to > 650n) await log.write({ atMs: 1, leases: [], revisions: sampleRevisions(651n, to) });
      const plan = await planRemovals(archive, policy, 60 * DAY_MS, never);
      expect([...removalsOf(plan)]).toEqual([]);
      expect(plan.held).toContain('the latest revision of the newest epoch cannot be restored');
    }
    await putFull(archive, epoch, 650n, 60);
    expect((await planRemovals(archive, policy, 60 * DAY_MS, never)).fulls).toHaveLength(59);
  });

  test('is removed a day after it started if it never completed', async () => {
    const { store, archive } = await sixtyDays();
    const leftover = (day: number): string => fullDataKey(1, fullName(day * DAY_MS, 2));
    for (const day of [10, 58.9, 59.5]) await store.put(leftover(day), Buffer.alloc(7), put);
    const plan = await planRemovals(archive, { keepFulls: 100, keepMs: 0 }, 60 * DAY_MS, never);
    expect([...removalsOf(plan)]).toEqual([leftover(10), leftover(58.9)]);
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
    return { ...place, segments };
  }

  test('keeps its epoch and is reported, while the other epochs are pruned', async () => {
    const { store, archive, segments } = await damaged();
    const before = [...store.objects.keys()];
    const parent = { epoch: 1, forkRevision: '600', logEnd: null };
    const epoch = await beginEpoch(archive, { epoch: 2, clusterId: 'c2', parent, atMs: 60 * DAY_MS }, never);
    const [old, newest] = [await putFull(archive, epoch, 600n, 61), await putFull(archive, epoch, 601n, 62)];
    expect(await planRemovals(archive, policy, 99 * DAY_MS, never)).toMatchObject({
      fulls: [{ name: old }],
      logs: [],
      epochs: [],
      fullsKept: 61,
      damagedEpochs: [{ epoch: 1, problem: expect.stringContaining('none of the last 16 segments') }],
    });
    await expect(retain(archive, policy, options)).rejects.toThrow('epoch 1 is kept');
    expect((await listFulls(archive, epoch, never)).map(({ name }) => name)).toEqual([newest]);
    expect(before.filter((key) => !store.objects.has(key))).toEqual([]);

    for (const key of segments) store.objects.delete(key);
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

/** Builds a random archive with forked epochs, full backups, gaps and late appends by stale writers. */
async function randomArchive(random: RandomStream) {
  const store = createMemoryArchiveStore({ grows: random.chance(0.5) });
  const archive = await createArchive(store, { archiveId: 'a1', owner: 'etcd', atMs: 0 }, never);
  let day = 0;
  let minor = 4;
  const ends: { epoch: Epoch; first: bigint; last: bigint; logEnd: Position }[] = [];
  for (let number = 1; number <= random.integer(1, 4); number += 1) {
    const from = ends.length === 0 ? null : random.pick(ends);
    const fork = from === null ? 0n : BigInt(random.integer(Number(from.first), Number(from.last)));
    const parent =
      from === null
        ? null
        : { epoch: from.epoch.document.epoch, forkRevision: String(fork), logEnd: from.logEnd };
    const birth = { epoch: number, clusterId: `c${number}`, parent, atMs: Math.round(day * DAY_MS) };
    const epoch = await beginEpoch(archive, birth, never);
    const segmentBytesMax = random.integer(500, 3000);
    const log = await sampleWriter({ archive, epoch }, number, { segmentBytesMax });
    let last = fork;
    const takeFull = async (revision: bigint, atDay: number): Promise<string> =>
      await putFull(archive, epoch, revision, atDay, `3.${minor}.30`);
    for (let step = random.integer(5, 60); step > 0; step -= 1) {
      day += random.between(0, 1);
      if (minor < 6 && random.chance(0.02)) minor += 1;
      const count = BigInt(random.integer(1, 9));
      if (random.chance(0.04)) {
        await log.writeGap({ reason: 'lost', from: String(last + 1n), to: String(last + count) });
        last += count;
        await takeFull(last, day - 0.001);
      }
      const revisions = sampleRevisions(last + 1n, last + count);
      await log.write({ atMs: day * DAY_MS, leases: [], revisions });
      last += count;
      // A member may lag.
      const behind = last - BigInt(random.integer(0, 4));
      if (random.chance(0.15)) await takeFull(behind > fork ? behind : last, day);
    }
    await log.close();
    if (random.chance(0.9)) await takeFull(last, day + 0.01);
    const { sequence, hash, lastRevision } = log.position;
    ends.push({ epoch, first: fork + 1n, last, logEnd: { sequence, hash, lastRevision: `${lastRevision}` } });
  }
  return { store, archive, nowMs: Math.round((day + 1) * DAY_MS) };
}
interface Position {
  sequence: number;
  hash: string;
  lastRevision: string;
}

/** Returns the restorable revisions of each existing epoch, keyed by the full backup that they start from. */
async function restorable(archive: Archive): Promise<ReadonlyMap<string, bigint>> {
  const found = new Map<string, bigint>();
  for (let number = 1; number <= 4; number += 1) {
    const ancestry = await findAncestry(archive, number, never).catch(() => null);
    if (ancestry === null) continue;
    for (const full of ancestry.fulls) {
      const revision = revisionOf(full);
      const run = ancestry.runs.find(({ after, last }) => after <= revision && revision <= last);
      found.set(`${number} ${full.name}`, run?.last ?? revision);
    }
  }
  return found;
}

/** Reads all data needed to restore the latest revision from the oldest full backup. */
async function assertReadable(archive: Archive, from: bigint): Promise<void> {
  const ancestry = await findAncestry(archive, null, never);
  let next = from + 1n;
  for await (const item of readLogs(archive, ancestry, from + 1n, never)) {
    if (item.kind === 'segment' && item.header.gap !== null) next = BigInt(item.header.gap.to) + 1n;
    if (item.kind !== 'batch') continue;
    for (const { revision } of item.batch.revisions) {
      if (revision < next) continue;
      expect(revision).toBe(next);
      next += 1n;
    }
  }
  expect(next).toBe(ancestry.head + 1n);
}

function copyOf(store: MemoryArchiveStore): MemoryArchiveStore {
  const copy = createMemoryArchiveStore({ grows: store.growing !== null });
  for (const [key, bytes] of store.objects) copy.objects.set(key, bytes);
  return copy;
}

test.for(Array.from({ length: 20 }, (_, seed) => seed))(
  'retained data in random archive %i remains restorable after every deletion',
  async (seed) => {
    const random = createChance(seed).stream('archive');
    const { store, archive, nowMs } = await randomArchive(random);
    const policy = { keepFulls: random.integer(1, 6), keepMs: Math.round(random.between(0, 30) * DAY_MS) };
    const before = await restorable(archive);
    const plan = await planRemovals(archive, policy, nowMs, never);
    const gone = new Set(plan.fulls.map(({ name }) => name));
    const keys = [...removalsOf(plan)];
    const stops = new Set([
      0,
      keys.length,
      ...Array.from({ length: 4 }, () => random.integer(0, keys.length)),
    ]);
    for (const stop of [...stops].toSorted((left, right) => left - right)) {
      const place = { ...archive, store: copyOf(store) };
      for (const key of keys.slice(0, stop)) await place.store.remove(key, never);
      const left = await restorable(place);
      for (const [name, last] of before) {
        const [epoch = '', full = ''] = name.split(' ');
        if (gone.has(full) || plan.epochs.includes(Number(epoch))) continue;
        const what = `${name} after ${stop} removals of ${keys.length}`;
        if (full !== plan.wayBack) expect(left.get(name), what).toBe(last);
        // Only the full backup itself must remain restorable.
        else expect(left.has(name), what).toBe(true);
      }
      const ancestry = await findAncestry(place, null, never);
      for (const { name, document } of ancestry.fulls) {
        expect(place.store.objects.has(fullDataKey(document.epoch, name)), `${name} has its data`).toBe(true);
      }
      const oldest = ancestry.fulls.find(({ name }) => name !== plan.wayBack);
      if (oldest !== undefined) await assertReadable(place, revisionOf(oldest));
      // Pruning again after a crash must reach the same final state.
      await retain(place, policy, { clock: { ...clock, wallMs: () => nowMs }, signal: never });
      const whole = copyOf(store);
      for (const key of keys) await whole.remove(key, never);
      expect([...place.store.objects.keys()].toSorted()).toEqual([...whole.objects.keys()].toSorted());
    }
  },
);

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
