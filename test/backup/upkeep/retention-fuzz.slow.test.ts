import { expect } from 'vitest';
import {
  CATALOGUE_PREFIX,
  epochKey,
  fullDataKey,
  startOfFull,
} from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, createArchive, type Epoch } from '../../../src/backup/log/archive.ts';
import { revisionOf } from '../../../src/backup/log/full.ts';
import { findAncestry, readLogs } from '../../../src/backup/restore/ancestry.ts';
import { planRemovals, removalsOf, retain } from '../../../src/backup/upkeep/retention.ts';
import { fuzzTest } from '../../fuzz.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { clock } from '../../wait.ts';
import { never, sampleRevisions, sampleWriter } from '../sample-log.ts';
import { DAY_MS, putFull } from './fake-full.ts';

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

/**
 * Returns, for each epoch but the newest, its last backup before the period. An earlier one may be kept for an epoch that
 * branches off sooner, and then need not lead to this one.
 */
function startsOfEndedEpochs(
  restorables: readonly string[],
  gone: ReadonlySet<string>,
  sinceMs: number,
): ReadonlyMap<string, string> {
  const pairs = restorables.toSorted().map((name) => name.split(' ') as [string, string]);
  const newest = pairs.at(-1)?.[0];
  return new Map(
    pairs.filter(([epoch, full]) => epoch !== newest && !gone.has(full) && startOfFull(full) <= sinceMs),
  );
}

function copyOf(store: MemoryArchiveStore): MemoryArchiveStore {
  const copy = createMemoryArchiveStore({ grows: store.growing !== null });
  for (const [key, bytes] of store.objects) copy.objects.set(key, bytes);
  return copy;
}

const dataKeysIn = ({ objects }: MemoryArchiveStore): readonly string[] =>
  [...objects.keys()].filter((key) => !key.startsWith(CATALOGUE_PREFIX)).toSorted();

/**
 * A snapshot without its `full.json` does not tell its revision, so an epoch that was restored from its own may need it. It
 * may then stay for as long as its epoch does, and so may the documents of the later epochs, which date it.
 */
function sparedAfter(lastRemoved: string | undefined, kept: readonly string[]): readonly string[] {
  const [, backup, digits] = /^(epochs\/(\d+)\/fulls\/[^/]+)\/full\.json$/.exec(lastRemoved ?? '') ?? [];
  const epoch = Number(digits);
  if (backup === undefined || !kept.includes(epochKey(epoch))) return [];

  const later = [2, 3, 4].filter((number) => number > epoch).map(epochKey);
  if (!later.some((key) => kept.includes(key))) return [];

  return [`${backup}/data`, ...later.filter((key) => !kept.includes(key))];
}

fuzzTest(
  'retained data in a random archive remains restorable after every deletion',
  6,
  { 'full backups are removed': 0.1, 'epochs are removed': 0 },
  () => async (random, reach) => {
    const { store, archive, nowMs } = await randomArchive(random);
    const policy = { keepFulls: random.integer(1, 6), keepMs: Math.round(random.between(0, 30) * DAY_MS) };
    const before = await restorable(archive);
    const plan = await planRemovals(archive, policy, nowMs, never);
    if (plan.fulls.length > 0) reach('full backups are removed');
    if (plan.epochs.length > 0) reach('epochs are removed');
    const gone = new Set(plan.fulls.map(({ name }) => name));
    const starts = startsOfEndedEpochs([...before.keys()], gone, nowMs - policy.keepMs);
    const keys = (await Array.fromAsync(removalsOf(archive, plan, never))).flat();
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
        if (full < (starts.get(epoch) ?? '')) continue;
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
      const wanted = dataKeysIn(whole);
      const spared = sparedAfter(keys[stop - 1], wanted);
      expect(dataKeysIn(place.store).filter((key) => !spared.includes(key))).toEqual(wanted);
    }
  },
);
