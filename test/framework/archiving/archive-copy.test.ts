import { describe, expect, test } from 'vitest';
import { openArchive } from '../../../src/backup/log/archive.ts';
import { createTurns, serialStore } from '../../../src/backup/store/serial-store.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import type { CopyAccess } from '../../../src/framework/archiving/archive-access.ts';
import { archiveWarningsOf } from '../../../src/framework/view/archive-warnings.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { bestPlace } from '../../../src/reconcile/places/best-place.ts';
import { meaningOf } from '../../backup/copy/sample-history.ts';
import { failingStore } from '../../backup/failing-store.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { status } from '../fake-master.ts';
import { FORMED, world } from './archiving-world.ts';

const MINUTE_MS = 60_000;
const ANY = { archiveId: null, owner: null };

const fullsIn = ({ objects }: MemoryArchiveStore) =>
  [...objects.keys()].filter((key) => key.endsWith('full.json'));

function setUp() {
  const all = world(createMemoryArchiveStore({ grows: false }));
  const second = createMemoryArchiveStore();
  const faults = {
    fails: false,
    hangs: null as Promise<void> | null,
    hung: 0,
    problems: [] as string[],
    pruned: 0,
  };
  const head: ArchiveStore['head'] = async (key, signal) => {
    if (faults.hangs !== null) faults.hung += 1;
    await faults.hangs;
    return await second.head(key, signal);
  };
  const inTurn = createTurns({ place: 'memory', clock: all.clock, callMsMax: 30_000 });
  const store = serialStore(
    failingStore({ ...second, head }, () => faults.fails),
    inTurn,
  );
  const copy: CopyAccess = {
    place: '/mnt/copy',
    open: () => Promise.resolve(store),
    limits: { segmentMs: 0 },
    testRestore: readBackOnly,
    openFirst: () => Promise.resolve(all.store),
    retain: () => {
      faults.pruned += 1;
      return Promise.resolve();
    },
    verification: {
      schedule: scheduleOf('@hourly'),
      run: () =>
        Promise.resolve({ revision: '1', proofsCompared: 0, problems: [...faults.problems], lost: null }),
    },
  };
  const kept = all.begin(FORMED, { copy });
  const view = () => kept.archiving.view().copy ?? expect.unreachable();
  const until = async (condition: () => boolean) => await all.clock.runUntil(condition, 10 * MINUTE_MS);
  return {
    ...all,
    second,
    faults,
    kept,
    view,
    until,
    copied: async () =>
      await until(
        () => view().copiedRevision === String(all.member.revision) && view().state === 'following',
      ),
    codes: () => archiveWarningsOf(kept.archiving.view(), all.clock.wallMs()).map(({ code }) => code),
    choose: async () => {
      let isDone = false;
      const choice = kept.archiving.survey(never, true).then(bestPlace);
      void Promise.allSettled([choice]).then(() => {
        isDone = true;
      });
      await until(() => isDone);
      return await choice;
    },
  };
}

test('the copy follows the archive within seconds, and is tested at once', async () => {
  const { clock, member, store, second, view, copied, until, codes } = setUp();
  await copied();
  await until(() => view().lastVerification !== null && clock.monotonicMs() > 20_000);
  member.write(5);
  const startMs = clock.monotonicMs();
  await copied();
  expect(clock.monotonicMs() - startMs).toBeLessThan(2_000);
  expect(view().lagMs).toBe(0);
  expect(codes()).toEqual([]);
  expect(await meaningOf(await openArchive(second, ANY, never))).toEqual(
    await meaningOf(await openArchive(store, ANY, never)),
  );
});

test.for(['fails', 'hangs'])(
  'a copy that %s delays no backup, is reported, and catches up',
  async (fault) => {
    const { clock, member, faults, kept, archived, view, copied, until, codes, choose } = setUp();
    await copied();
    const back = Promise.withResolvers<void>();
    Object.assign(faults, fault === 'fails' ? { fails: true } : { hangs: back.promise });
    member.write(5);
    await archived(kept);
    await until(() => view().lagMs > 3 * MINUTE_MS);
    expect(codes()).toEqual(['archive-copy-stalled']);
    expect(faults.hung).toBe(fault === 'hangs' ? 1 : 0);
    const startMs = clock.monotonicMs();
    expect(await choose()).toMatchObject({
      name: 'archive',
      restorable: { revision: String(member.revision) },
    });
    expect(clock.monotonicMs() - startMs).toBeLessThan(fault === 'hangs' ? 6_000 : 1_000);
    Object.assign(faults, { fails: false, hangs: null });
    back.resolve();
    await copied();
    expect(codes()).toEqual([]);
  },
);

test('archiving ends while the copy hangs', async () => {
  const { clock, member, faults, kept, copied, until } = setUp();
  await copied();
  faults.hangs = new Promise(() => undefined);
  member.write(1);
  await until(() => faults.hung > 0);
  let hasEnded = false;
  kept.stop.abort();
  void kept.done.then(() => {
    hasEnded = true;
  });
  await clock.runUntil(() => hasEnded, 1_000);
  expect(hasEnded).toBe(true);
});

test('a failed test of the copy leads to a full backup, and is then repeated', async () => {
  const { faults, second, view, until, codes } = setUp();
  faults.problems = ['a segment is damaged'];
  await until(() => view().lastVerification !== null);
  expect(codes()).toEqual(['archive-copy-damaged']);
  faults.problems = [];
  await until(() => codes().length === 0);
  expect(fullsIn(second)).toHaveLength(2);
});

test('the copy is pruned once a second clock confirms the time', async () => {
  const { clock, faults, kept, copied, until } = setUp();
  await copied();
  expect(faults.pruned).toBe(0);
  const members = new Map([
    ['a', { status: status({ wallMs: clock.wallMs() }), ageMs: 0, failingMs: 0, notServingMs: 0 }],
  ]);
  const seen = { archive: kept.archiving.observe(), wallMs: clock.wallMs(), members };
  kept.archiving.passed({
    record: kept.record,
    seen,
    decision: { members: kept.members(), fullWanted: null },
  });
  await until(() => faults.pruned === 1);
  expect(faults.pruned).toBe(1);
});

test('a place that holds another archive is refused, and an emptied one is filled again', async () => {
  const { second, view, until, copied } = setUp();
  await sampleArchive(second, 'another');
  await until(() => view().state === 'refused');
  expect(view().problem).toContain('holds archive another');
  second.objects.clear();
  await copied();
  second.objects.clear();
  await until(() => second.objects.has('archive.json'));
  await copied();
  expect(fullsIn(second)).toHaveLength(1);
});

describe('a recovery reads the copy if the archive', () => {
  test.for([
    ['is empty', () => true, 'cannot be read'],
    ['has lost its full backups', (key: string) => key.includes('/fulls/'), 'restores nothing'],
    ['has lost its log', (key: string) => key.includes('/log/'), 'restores only up to revision'],
  ] as const)('%s', async ([, isLost, why]) => {
    const { member, store, kept, copied, choose, codes } = setUp();
    await copied();
    member.write(5);
    await copied();
    kept.members = () => [];
    for (const key of store.objects.keys()) if (isLost(key)) store.objects.delete(key);
    expect(await choose()).toMatchObject({
      standsIn: expect.stringContaining(why),
      restorable: { revision: String(member.revision) },
    });
    expect(codes()).toContain('archive-copy-used');
  });

  test('but an empty copy does not pass for an archive without backups', async () => {
    const { store, second, kept, copied, choose } = setUp();
    await copied();
    kept.stop.abort();
    for (const { objects } of [store, second]) objects.clear();
    expect(await choose()).toBeNull();
  });
});
