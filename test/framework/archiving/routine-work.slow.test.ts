import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { compressInline } from '../../sim/inline-compression.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { FORMED, world } from './archiving-world.ts';

const [CHUNKS, CHUNK_MS] = [20, 100];

/** The member sends a snapshot in two seconds, the copy reads one in one, and the member has fallen behind. */
function setUp() {
  compressInline();
  const { clock, member, store, begin } = world(createMemoryArchiveStore({ grows: false }));
  const { snapshot } = member;
  const snapshots: { readonly fromMs: number; tookMs?: number }[] = [];
  member.snapshot = async function* () {
    const taken: (typeof snapshots)[number] = { fromMs: clock.monotonicMs() };
    snapshots.push(taken);
    const database = Buffer.concat(await Array.fromAsync(snapshot())).subarray(0, -32);
    const chunks = [database, ...Array.from({ length: CHUNKS }, () => Buffer.alloc(1024 * 1024))];
    for (const chunk of chunks) yield await clock.sleep(CHUNK_MS).then(() => chunk);
    taken.tookMs = clock.monotonicMs() - taken.fromMs;
    yield createHash('sha256').update(Buffer.concat(chunks)).digest();
  };
  const second = createMemoryArchiveStore();
  const readings: number[] = [];
  const read: ArchiveStore['read'] = async function* (key, options) {
    const bytes = Buffer.concat(await Array.fromAsync(store.read(key, options)));
    if (!key.endsWith('/data') || options.range !== undefined) return yield bytes;
    const [fromMs, step] = [clock.monotonicMs(), Math.ceil(bytes.length / 10)];
    for (let at = 0; at < bytes.length; at += step)
      yield await clock.sleep(CHUNK_MS).then(() => bytes.subarray(at, at + step));
    readings.push(clock.monotonicMs() - fromMs);
  };
  const upkeep = { limits: { segmentMs: 0 }, retain: null, verification: null, testRestore: readBackOnly };
  const { archiving } = begin(FORMED, {
    isPaced: true,
    fullSchedule: scheduleOf('* * * * *'),
    connect: (url) => {
      const client = member.connect(url);
      return {
        ...client,
        status: async (signal) => ({ ...(await client.status(signal)), raftAppliedIndex: '1' }),
      };
    },
    openToRead: () => Promise.resolve({ ...store, read }),
    copy: { ...upkeep, location: '/mnt/copy', open: () => Promise.resolve(second) },
  });
  const until = (condition: () => boolean): Promise<void> => clock.runUntil(condition, 180_000);
  return { clock, member, archiving, snapshots, readings, until };
}

test('a scheduled backup and its copy yield, but the first ones do not, and the log goes on', async () => {
  const { clock, member, archiving, snapshots, readings, until } = setUp();
  await until(() => snapshots.length === 2);
  member.write(1);
  await clock.advance(500);
  expect(archiving.view().archivedRevision).toBe(String(member.revision));
  await until(() => readings.length === 2);
  expect(snapshots.map(({ tookMs = 0 }) => Math.floor(tookMs / 2000))).toEqual([1, 4]);
  expect(readings.map((tookMs) => Math.round(tookMs / 1000))).toEqual([1, 5]);
});

test('a scheduled backup stops yielding when an operator asks for one', async () => {
  const { clock, archiving, snapshots, until } = setUp();
  await until(() => snapshots.length === 2);
  await clock.advance(1000);
  await clock.during(archiving.fullNow('by hand'));
  expect(snapshots.map(({ tookMs = 0 }) => Math.round(tookMs / 1000))).toEqual([2, 3, 2]);
});
