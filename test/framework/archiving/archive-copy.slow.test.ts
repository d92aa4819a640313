import { describe, expect, test } from 'vitest';
import type { PlaceAccess } from '../../../src/archiving/archive-access.ts';
import { archiveWarningsOf } from '../../../src/archiving/archive-warnings.ts';
import { testOldBackups } from '../../../src/backup/catalogue/test-results.ts';
import { REPORTS_PREFIX } from '../../../src/backup/format/object-keys.ts';
import { loadEpoch, openArchive } from '../../../src/backup/log/archive.ts';
import { putFull } from '../../../src/backup/log/full.ts';
import { createTurns, serialStore } from '../../../src/backup/store/serial-store.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { pinBackup } from '../../../src/backup/upkeep/pins.ts';
import { openPresent } from '../../../src/framework/archiving/restore-source.ts';
import { resolveRestore } from '../../../src/framework/recovery/archive-queries.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { FINAL_FULL_REASON } from '../../../src/protocol/released-sentences.ts';
import { bestPlace } from '../../../src/reconcile/places/best-place.ts';
import { meaningOf } from '../../backup/copy/sample-history.ts';
import { failingStore } from '../../backup/failing-store.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { probe, status } from '../fake-master.ts';
import { RECOVERY_REPORT } from '../sample-recovery.ts';
import { FORMED, KNOWN, memberOn, world } from './archiving-world.ts';

const MINUTE_MS = 60_000;
const ANY = { archiveId: null, owner: null };

const fullsIn = ({ objects }: MemoryArchiveStore) =>
  [...objects.keys()].filter((key) => key.endsWith('full.json'));

function setUp(second = createMemoryArchiveStore()) {
  const all = world(createMemoryArchiveStore({ grows: false }));
  const faults = {
    fails: false,
    isArchiveAway: false,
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
  const copy: PlaceAccess = {
    location: '/mnt/copy',
    open: () => Promise.resolve(store),
    limits: { segmentMs: 0 },
    testRestore: readBackOnly,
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
  const spool = createMemoryArchiveStore();
  const access = {
    copy,
    openToRead: () => Promise.resolve(all.store),
    open: () => Promise.resolve(failingStore(all.store, () => faults.isArchiveAway)),
    openSpool: () => Promise.resolve({ store: spool, bytesMax: 1e6 }),
  };
  const kept = all.begin(FORMED, access);
  const view = () => kept.archiving.view().copy ?? expect.unreachable();
  const until = async (condition: () => boolean) => await all.clock.runUntil(condition, 10 * MINUTE_MS);
  return {
    ...all,
    second,
    spool,
    access,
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

test('a stop just as the first copying ends leaves nothing running', async () => {
  const { clock, store, second, kept, until } = setUp();
  const listed = store.list.bind(store);
  // The reports are the last that a copying reads.
  const list: ArchiveStore['list'] = async function* (prefix, options) {
    yield* listed(prefix, options);
    if (prefix === REPORTS_PREFIX && fullsIn(second).length > 0) kept.stop.abort();
  };
  Object.assign(store, { list });

  await until(() => kept.stop.signal.aborted);
  await clock.advance(10 * MINUTE_MS);

  expect(clock.pending).toBe(0);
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
  kept.archiving.afterPass({
    record: kept.record,
    seen,
    decision: { members: kept.members(), fullWanted: null },
  });
  await until(() => faults.pruned === 1);
  expect(faults.pruned).toBe(1);
});

test('a copy that is not mounted at a restart is filled with a warning, which outlasts the next restart', async () => {
  const { clock, second, kept, access, begin, copied, until } = setUp();
  await copied();

  let last = kept;
  for (const meanwhile of [() => second.objects.clear(), () => undefined]) {
    last.stop.abort();
    await clock.during(last.done);
    meanwhile();

    last = begin({ ...last.record, generation: last.record.generation + 1 }, access);
    const found = () => last.archiving.view().copy?.lastSurvey;
    await until(() => found()?.reachesPresent === true);
    expect(found()?.damage).toEqual([expect.stringContaining('it was empty')]);
  }
});

test.for(['while it runs', 'just before a survey', 'at a restart'])(
  'the warning about a copy that was not mounted ends once it is mounted again %s',
  async (when) => {
    const { clock, member, second, kept, access, begin, copied, until } = setUp();
    await copied();
    await until(() => kept.archiving.view().copy?.lastSurvey?.reachesPresent === true);

    let last = kept;
    const copy = () => last.archiving.view().copy;
    const mount = async (objects: ReadonlyMap<string, Buffer>, restarts: boolean, writes = 3) => {
      if (restarts) {
        last.stop.abort();
        await clock.during(last.done);
      }
      const hidden = new Map(second.objects);
      second.objects.clear();
      for (const [key, bytes] of objects) second.objects.set(key, bytes);
      if (restarts) last = begin({ ...last.record, generation: last.record.generation + 1 }, access);

      const mountedAtMs = clock.wallMs();
      member.write(writes);
      await until(() => copy()?.copiedRevision === String(member.revision));
      await until(
        () => (copy()?.lastSurvey?.atMs ?? 0) > mountedAtMs && copy()?.lastSurvey?.reachesPresent === true,
      );
      return hidden;
    };

    let bare = new Map<string, Buffer>();
    for (const problem of ['it was empty', 'it had gone back']) {
      const mounted = await mount(bare, true);
      expect(copy()?.lastSurvey?.damage).toEqual([expect.stringContaining(problem)]);

      const isIdle = when === 'just before a survey';
      const surveyAtMs = (copy()?.lastSurvey?.atMs ?? 0) + MINUTE_MS;
      if (isIdle) await until(() => clock.wallMs() >= surveyAtMs - 1000);

      bare = await mount(mounted, when === 'at a restart', isIdle ? 0 : 3);
      expect(copy()?.lastSurvey?.damage).toEqual([]);
    }
  },
);

test('two locations with one URL on two servers are not taken for each other', async () => {
  const { clock, member, kept, access, begin, until } = setUp();
  kept.stop.abort();
  const named = { location: 's3://bucket/etcd', sharesUrl: true };
  const both = { ...access, ...named, server: 'one', copy: { ...access.copy, ...named, server: 'other' } };

  let record = kept.record;
  for (let starts = 0; starts < 2; starts += 1) {
    const last = begin({ ...record, generation: record.generation + 1 }, both);
    member.write(3);
    const dueMs = clock.monotonicMs() + 3 * MINUTE_MS;
    await until(() => clock.monotonicMs() > dueMs);

    const view = last.archiving.view();
    expect([view.lastSurvey, view.copy?.lastSurvey]).toMatchObject([{ damage: [] }, { damage: [] }]);
    last.stop.abort();
    await clock.during(last.done);
    ({ record } = last);
  }
});

test('without a choice about its key, a new second location stays empty, and one that is in use goes on', async () => {
  const { clock, member, second, faults, kept, access, begin, until } = setUp();
  kept.stop.abort();
  let last = kept;
  const copy = () => last.archiving.view().copy;
  const restart = async (isKeyUnchosen: boolean): Promise<void> => {
    last.stop.abort();
    await clock.during(last.done);
    const record = { ...last.record, generation: last.record.generation + 1 };
    last = begin(record, { ...access, copy: { ...access.copy, isKeyUnchosen } });
  };

  await restart(true);
  await until(() => copy()?.state === 'refused');
  expect(copy()?.problem).toMatch(/--archive-copy-key-file.*--archive-key-file.none/);
  faults.isArchiveAway = true;
  member.write(1);
  await clock.advance(MINUTE_MS);
  expect([copy()?.state, second.objects.size]).toEqual(['refused', 0]);

  faults.isArchiveAway = false;
  await restart(false);
  await until(() => copy()?.lastSurvey?.reachesPresent === true);
  for (const meanwhile of [() => undefined, () => second.objects.clear()]) {
    await restart(true);
    meanwhile();
    member.write(1);
    await until(() => copy()?.copiedRevision === String(member.revision));
  }
});

test('a place that holds another archive is refused, and an emptied one is filled again', async () => {
  const { second, view, until, copied, codes } = setUp();
  await sampleArchive(second, 'another');
  await until(() => view().state === 'refused');
  expect(view().problem).toContain('those of archive another');
  second.objects.clear();
  await copied();
  await until(() => view().lastSurvey != null);
  expect(codes()).toEqual([]);

  second.objects.clear();
  await until(() => second.objects.has('archive.json'));
  await copied();
  expect(fullsIn(second)).toHaveLength(1);
  expect([codes(), view().lastSurvey?.damage]).toEqual([
    ['archive-copy-damaged'],
    [expect.stringContaining('it was empty')],
  ]);

  for (const key of second.objects.keys()) if (key.includes('/fulls/')) second.objects.delete(key);
  await until(() => view().lastSurvey?.damage[0]?.startsWith('full backup') === true);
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

test('a hole in the copy is reported, and a full backup mends it', async () => {
  const { member, second, view, until, copied, codes } = setUp(createMemoryArchiveStore({ grows: false }));
  await copied();
  for (const count of [2, 2, 2]) {
    member.write(count);
    await copied();
  }
  const segments = [...second.objects.keys()].filter((key) => key.includes('/log/'));
  second.objects.delete(segments.toSorted().at(-2) ?? '');
  await until(() => codes().length > 0);
  expect(view().lastSurvey?.reachesPresent).toBe(false);
  await until(() => view().lastSurvey?.reachesPresent === true);
  expect(fullsIn(second)).toHaveLength(2);
});

test('a pinned backup that fails its scheduled test shows in the status', async () => {
  const { second, copied, until, codes, view } = setUp();
  await copied();
  const archive = await openArchive(second, ANY, never);
  await pinBackup(archive, { name: 'audit', full: null, atMs: 1 }, never);
  await testOldBackups(archive, () => Promise.resolve('a byte has changed'), never);
  await until(() => codes().includes('archive-copy-damaged'));
  expect(view().lastSurvey?.damage).toEqual([expect.stringContaining('has failed its last scheduled test')]);
});

test('an archive that is only slow to open still gives a new copy its history', async () => {
  const { clock, member, store, second, kept, access, begin, copied, until, view } = setUp();
  await copied();
  member.write(5);
  await copied();
  kept.stop.abort();
  await until(() => view().state === 'waiting');
  second.objects.clear();
  const open = () => clock.sleep(8_000).then(() => store);
  const { archiving } = begin(
    { ...kept.record, generation: kept.record.generation + 1 },
    { ...access, open },
  );
  await until(() => archiving.view().copy?.copiedRevision === String(member.revision));
  expect(fullsIn(second)).toEqual(fullsIn(store));
});

describe('while the archive is away', () => {
  async function fed() {
    const all = setUp();
    await all.copied();
    all.faults.isArchiveAway = true;
    all.member.write(5);
    await all.copied();
    expect(all.view().isFed).toBe(true);
    return all;
  }

  test('a requested full backup says that only the copy has it', async () => {
    const { clock, faults, kept, view, until } = await fed();
    expect((await clock.during(kept.archiving.fullNow('test'))).onlyIn).toBe('/mnt/copy');

    faults.isArchiveAway = false;
    await until(() => view().isFed === undefined);
    expect((await clock.during(kept.archiving.fullNow('test'))).onlyIn).toBeUndefined();
  });

  test('the copy gets the writes, and follows again once the archive has caught up', async () => {
    const { member, faults, kept, view, until, copied, archived, codes, choose } = await fed();
    expect(await choose()).toMatchObject({ name: 'copy', restorable: { revision: String(member.revision) } });
    faults.isArchiveAway = false;
    await until(() => view().isFed === undefined);
    member.write(5);
    await archived(kept);
    await copied();
    expect(await choose()).toMatchObject({
      name: 'archive',
      restorable: { revision: String(member.revision) },
    });
    expect([kept.archiving.view().gaps, codes()]).toMatchObject([[{ reason: 'begin' }], []]);
  });

  test('a replaced scheduler stops feeding the copy for good', async () => {
    const { member, kept, access, begin, view, until, clock } = await fed();
    const { archiving } = begin({ ...kept.record, generation: kept.record.generation + 1 }, access);
    await until(() => archiving.view().copy?.isFed === true);
    for (const count of [1, 1, 1]) {
      const dueMs = clock.monotonicMs() + 35_000;
      member.write(count);
      await until(() => clock.monotonicMs() > dueMs);
    }
    expect(view()).toMatchObject({ state: 'refused', problem: expect.stringContaining('another writer') });
    expect(archiving.view().copy).toMatchObject({
      state: 'following',
      copiedRevision: String(member.revision),
    });
  });

  test.for(['archive', 'cluster'])(
    'a scheduler with another %s ID writes nothing to the copy',
    async (what) => {
      const { second, kept, access, begin, until } = await fed();
      kept.stop.abort();
      await until(() => kept.archiving.view().copy?.isFed === undefined);
      const before = new Map(second.objects);
      const { record } = kept;
      const other =
        what === 'archive' ? { archive: KNOWN } : { epoch: { ...record.epoch, clusterId: 'dead' } };
      const { archiving } = begin({ ...record, ...other }, access);
      await until(() => archiving.view().copy?.state === 'refused');
      expect(second.objects).toEqual(before);
    },
  );

  test('the spool continues a copy that was away too, even for the next scheduler', async () => {
    const { member, faults, kept, access, begin, until, spool, view } = await fed();
    faults.fails = true;
    member.write(5);
    await until(() => view().state === 'away');
    kept.stop.abort();
    await until(() => view().isFed === undefined);
    faults.fails = false;
    const before = new Map(spool.objects);
    const next = begin({ ...kept.record, generation: kept.record.generation + 1 }, access);
    next.members = () => [];
    let best: unknown;
    void next.archiving.survey(never, true).then((places) => {
      best = bestPlace(places);
    });
    await until(() => best !== undefined);
    expect(best).toMatchObject({
      name: 'copy',
      hasWaiting: true,
      restorable: { revision: String(member.revision) },
    });
    expect(spool.objects).toEqual(before);
  });
});

describe('a restore without the first location', () => {
  async function loseFirst() {
    const all = setUp();
    const { clock, member, store, kept, copied } = all;
    const seen = () => probe({ clusterId: FORMED.epoch.clusterId ?? '', revision: String(member.revision) });
    kept.members = () => [memberOn('etcd-0-seat', { status: status({ phase: 'running', probe: seen() }) })];
    await copied();
    member.write(5);
    await copied();
    store.objects.clear();

    const resolve = (to: string) => clock.during(resolveRestore({ ...kept, clock }, { to, epoch: null }));
    return { ...all, resolve };
  }

  test('reads the second, but does not take its end for the present once it is behind', async () => {
    const { clock, member, resolve } = await loseFirst();
    const source = expect.stringContaining('second backup location');
    expect(await resolve('head')).toMatchObject({ revision: '6', source });

    member.write(1);
    await clock.advance(200);
    await expect(resolve('head')).rejects.toThrow('ends at revision 6');
    expect(await resolve('4')).toMatchObject({ revision: '4', source });
  });

  test.for(['stays away', 'is back'])(
    'leaves no final backup in the second once it is cancelled, if the first %s',
    async (first) => {
      const { clock, member, store, second, kept, copied, until } = setUp();
      await copied();
      const before = fullsIn(second);
      const objects = new Map(store.objects);
      store.objects.clear();
      member.write(1);
      await copied();

      const archive = await clock.during(openPresent(kept.archiving, never));
      const epoch = (await loadEpoch(archive, 1, never)) ?? expect.unreachable();
      const about = { memberId: 'f', etcdVersion: '3.5.30', revisionAtLeast: '1', madeFrom: null };
      const content = { data: member.snapshot(), about: { ...about, reason: `${FINAL_FULL_REASON}r1` } };
      await clock.during(putFull({ archive, epoch, generation: 1, clock }, content, never));
      expect(fullsIn(second)).toHaveLength(before.length + 1);

      if (first === 'is back') {
        for (const [key, bytes] of objects) store.objects.set(key, bytes);
        await until(() => kept.archiving.view().copy?.isFed === undefined);
      }
      const oldEpoch = { number: 1, clusterId: FORMED.epoch.clusterId ?? '' };
      const cancelled = {
        ...RECOVERY_REPORT,
        id: 'r1',
        kind: 'restore',
        state: 'cancelled',
        oldEpoch,
      } as const;
      kept.record = { ...kept.record, recoveries: [cancelled] };
      await clock.advance(MINUTE_MS);

      expect(fullsIn(second)).toEqual(before);
    },
  );
});

test('a revision that only the copy holds is observed as such', async () => {
  const { member, faults, kept, copied, until } = setUp();
  await copied();
  expect(kept.archiving.observe().isOnlyInCopy).toBeUndefined();
  faults.isArchiveAway = true;
  member.write(5);
  await until(() => kept.archiving.observe().archivedRevision === String(member.revision));
  expect(kept.archiving.observe().isOnlyInCopy).toBe(true);
});

test('a pause of the scheduler does not use up an uninstall’s wait for the last writes', async () => {
  const { clock, kept, copied } = setUp();
  await copied();
  const lastWrites = { state: 'open', revision: null } as const;
  kept.record = {
    ...kept.record,
    uninstall: { askedAtMs: 0, by: 'operator', confirmed: true, lastWrites, skipped: [] },
  };
  await clock.advance(1_000);
  const before = kept.archiving.observe().closing?.waitedMs ?? expect.unreachable();
  await clock.advance(5_000);
  Object.assign(clock, { pausedMs: () => 5_000 });
  expect(kept.archiving.observe().closing?.waitedMs).toBe(before);
});

test('a recovery that reads the archive also gets the full backup that only the copy could store', async () => {
  const { member, store, second, faults, kept, view, copied, until, choose } = setUp();
  await copied();
  faults.isArchiveAway = true;
  member.write(1);
  await until(() => view().isFed === true);
  const before = fullsIn(second).length;
  member.authRevision = 2n;
  await until(() => fullsIn(second).length > before);
  faults.isArchiveAway = false;
  await choose();
  const source = await kept.archiving.openSource(kept.record, never);
  const listed = await Array.fromAsync(source.store.list('', { signal: never }), ({ key }) => key);
  expect(listed).toContain(fullsIn(second).at(-1));
  expect(fullsIn(store)).not.toContain(fullsIn(second).at(-1));
});
