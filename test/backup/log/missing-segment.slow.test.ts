import { describe, expect, test } from 'vitest';
import { findArchiveEnd } from '../../../src/archiving/archive-end.ts';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { resolveRestore } from '../../../src/framework/recovery/archive-queries.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock, until } from '../../wait.ts';
import { start } from '../archiver/archiver-run.ts';
import { createFakeMember } from '../fake-member.ts';
import { listFulls } from '../listings.ts';
import { buildInMemory } from '../recovery/build-in-memory.ts';
import { hashOf, ModelArchive, puts, snapshotOf } from '../recovery/model-archive.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

test('all segments before a missing one are read before the error is thrown', async () => {
  const store = createMemoryArchiveStore({ grows: false });
  const { archive, epoch } = await sampleArchive(store);
  const log = await sampleWriter({ archive, epoch }, 1);
  for (const revision of sampleRevisions(1n, 9n))
    await log.write({ atMs: 1, leases: [], revisions: [revision] });
  store.objects.delete(segmentKey(1, log.position.sequence - 4));
  const read: bigint[] = [];
  const reading = async () => {
    for await (const item of readLog(archive, epoch, { end: log.position, signal: never })) {
      if (item.kind === 'batch') read.push(item.position.lastRevision);
    }
  };
  await expect(reading()).rejects.toMatchObject({ code: 'missing' });
  expect(read).toEqual([1n, 2n, 3n, 4n]);
});

const HEAD = 23;
const hashAt = async (revision: number): Promise<number> => await hashOf(await snapshotOf(puts(2, revision)));

// A search for the end meets only some positions, so try them all. Each segment holds two revisions.
describe.for([4, 6, 8, 10, 12, 14, 16, 18, 20])('if the segment of revision %i is missing', (lost) => {
  const setUp = async () => {
    const model = await ModelArchive.create();
    await model.full(await snapshotOf(puts(2, 3)));
    const keys = new Map<number, string>();
    for (let first = 4; first < HEAD; first += 2) keys.set(first, await model.log(puts(first, first + 1)));
    const missing = keys.get(lost) ?? '';
    model.store.objects.delete(missing);
    return { model, missing };
  };
  const recover = async ({ store }: ModelArchive) =>
    await buildInMemory({ kind: 'archive', epoch: 1, target: 'head' }, { archive: store });

  test('a recovery takes what can be read, and says that there was more', async () => {
    const { model } = await setUp();
    expect(await findArchiveEnd(model.archive, never)).toMatchObject({
      highestRevision: String(HEAD),
      restorable: { revision: String(lost - 1) },
    });
    const { bytes, notes } = await recover(model);
    expect(await hashOf(bytes)).toBe(await hashAt(lost - 1));
    expect(notes).toContainEqual(expect.stringContaining(`The archive ends at revision ${HEAD}`));
  });

  test('a later full backup or disk is continued to the end', async () => {
    const { model } = await setUp();
    const later = await snapshotOf(puts(2, lost + 1));
    const fromDisk = await buildInMemory(
      { kind: 'disk', addArchive: true },
      { archive: model.store, salvaged: { committed: later, 'whole-log': later } },
    );
    expect(await hashOf(fromDisk.bytes)).toBe(await hashAt(HEAD));
    await model.full(later);
    expect((await findArchiveEnd(model.archive, never)).restorable?.revision).toBe(String(HEAD));
    expect(await hashOf((await recover(model)).bytes)).toBe(await hashAt(HEAD));
  });

  test('the preview of a restore refuses everything from there on', async () => {
    const { model, missing } = await setUp();
    const archiving = { open: () => Promise.resolve(model.archive), view: () => null };
    const preview = async (to: string) => await resolveRestore({ archiving, clock }, { to, epoch: null });
    const at = (atMs: number): string => new Date(atMs).toISOString();
    for (const to of [String(lost), String(HEAD), at(lost + 1), at(HEAD + 1)])
      await expect(preview(to), to).rejects.toMatchObject({ code: 'unreachable' });
    await expect(preview('head')).rejects.toThrow(`${missing} is missing, with revisions`);
    for (const to of [String(lost - 1), at(lost - 1)])
      expect((await preview(to)).revision).toBe(String(lost - 1));
  });

  test('a verification names it, and reads on', async () => {
    const { model, missing } = await setUp();
    await model.full(await snapshotOf(puts(2, lost + 1)));
    const { problems, epochs } = await verifyArchive(model.archive, { signal: never });
    expect(problems.map(({ object }) => object)).toEqual([missing]);
    expect(epochs[0]?.restorable.map(({ toRevision }) => Number(toRevision))).toEqual([lost - 1, HEAD]);
  });

  test('the next writer continues at the true end', async () => {
    const { model, missing } = await setUp();
    const writer = await sampleWriter(model, 100);
    expect([writer.position.lastRevision, model.store.objects.has(missing)]).toEqual([BigInt(HEAD), false]);
  });
});

test.for([3, 5, 6])('an archiver that finds segment %i missing takes a full backup', async (lost) => {
  const store = createMemoryArchiveStore({ grows: false });
  const [place, member] = [await sampleArchive(store), createFakeMember()];
  const first = start(member, place);
  await until('a full backup exists', 20_000, () => first.archiver.status().lastFull);
  for (let round = 0; round < 8; round += 1) {
    member.write(1);
    await until('it is archived', 20_000, () => first.archiver.status().archivedRevision === member.revision);
  }
  await first.stop();
  store.objects.delete(segmentKey(1, lost));
  const second = start(member, place, { generation: 2 });
  const fulls = async () => await listFulls(place.archive, place.epoch, never);
  await until('there is a second full backup', 20_000, async () => (await fulls()).length === 2);
  await second.stop();
  expect(store.objects.has(segmentKey(1, lost))).toBe(false);
  expect((await findArchiveEnd(place.archive, never)).restorable?.revision).toBe(String(member.revision));
});

test.for([
  ['one segment', (sequence: number) => sequence === 513],
  ['a long stretch', (sequence: number) => sequence > 1 && sequence < 900],
  ['every other segment', (sequence: number) => sequence < 900 && sequence % 2 === 0],
] as const)('a long log that lacks %s is opened with few requests', async ([, isLost]) => {
  const store = createMemoryArchiveStore({ grows: false });
  const model = await ModelArchive.create(store);
  await model.log(puts(2, 1100));
  await model.full(await snapshotOf(puts(2, 1000)));
  for (let sequence = 1; sequence < 1100; sequence += 1)
    if (isLost(sequence)) store.objects.delete(segmentKey(1, sequence));
  let requests = 0;
  const counted =
    <A extends unknown[], R>(call: (...args: A) => R) =>
    (...args: A): R => {
      requests += 1;
      return call(...args);
    };
  const counting: ArchiveStore = {
    ...store,
    ...{ head: counted(store.head), read: counted(store.read), list: counted(store.list) },
  };
  const archive = { ...model.archive, store: counting };
  expect((await planRestore(archive, { kind: 'head' }, { nowMs: 1e6, signal: never })).revision).toBe(1100n);
  expect(requests).toBeLessThan(250);
});
