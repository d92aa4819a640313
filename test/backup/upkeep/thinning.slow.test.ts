import { describe, expect, test } from 'vitest';
import type { Place } from '../../../src/archiving/places.ts';
import { openBackend } from '../../../src/backup/backend/backend.ts';
import { databaseIn } from '../../../src/backup/backend/snapshot-file.ts';
import { forgetLosses } from '../../../src/backup/catalogue/listing.ts';
import { testOldBackups } from '../../../src/backup/catalogue/test-results.ts';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { encodeDocument } from '../../../src/backup/format/documents.ts';
import {
  CATALOGUE_PREFIX,
  fullDataKey,
  fullKey,
  retentionKey,
} from '../../../src/backup/format/object-keys.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { changeRetention, readRetention } from '../../../src/backup/log/stored-retention.ts';
import { restoreAsRecovery, testRestore } from '../../../src/backup/restore/recovery-restore.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';
import { allFulls } from '../../../src/backup/restore/single-backup.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { pinBackup, unpinBackup, writesAfter } from '../../../src/backup/upkeep/pins.ts';
import { planRemovals, removePlanned } from '../../../src/backup/upkeep/retention.ts';
import { storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { DAY_MS, YEAR_MS } from '../../../src/base/duration.ts';
import { openRestoreSource } from '../../../src/framework/archiving/restore-source.ts';
import { windowPanel } from '../../../src/framework/page/window-picture.ts';
import { NO_THINNING } from '../../../src/protocol/options/thinning.ts';
import { provenPage, windowOf } from '../../framework/page/sample-page.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fullAt } from '../aged-archive.ts';
import { failingStore } from '../failing-store.ts';
import { listEpochs } from '../listings.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { fixedIds, never } from '../sample-log.ts';
import { yearArchive } from './year-archive.ts';

/** A Friday. The epochs begin on 2025-12-12, 2026-04-21 and 2026-08-29. */
const NOW_MS = Date.parse('2027-01-15T04:00:00Z');
const WINDOW = { keepFulls: 1, keepMs: 3 * DAY_MS };
const RULE = { ...WINDOW, thinning: { daily: 6, weekly: 4, monthly: 12 } };
const THINNED = [
  ...['01', '02', '03', '04', '05', '06', '07', '08', '09', '10', '11', '12'].map(
    (month) => `2026-${month}-01`,
  ),
  ...['2026-12-14', '2026-12-21', '2026-12-28', '2027-01-01', '2027-01-04'],
  ...['2027-01-09', '2027-01-10', '2027-01-11'],
];
const KEPT = [...THINNED, '2027-01-12', '2027-01-13', '2027-01-14', '2027-01-15'];

const built = await yearArchive(createMemoryArchiveStore({ grows: true }), NOW_MS);
const on = (date: string) => built.backups.find((one) => one.date === date) ?? expect.fail(date);

async function year() {
  const store = createMemoryArchiveStore({ grows: true });
  const source = built.archive.store as typeof store;
  for (const [key, bytes] of source.objects) store.objects.set(key, bytes);
  return { objects: store.objects, archive: { ...built.archive, store: store as ArchiveStore } };
}

async function prune(
  archive: Archive,
  policy: Parameters<typeof planRemovals>[1] = WINDOW,
  nowMs = NOW_MS,
): Promise<number> {
  return await removePlanned(archive, await planRemovals(archive, policy, nowMs, never), { signal: never });
}

async function thinned() {
  const place = await year();
  await storeRule(place.archive, RULE, never);
  await prune(place.archive);
  return place;
}

const datesIn = async (archive: Archive): Promise<readonly string[]> =>
  (await allFulls(archive, never)).map(({ document }) =>
    new Date(document.startedAtMs).toISOString().slice(0, 10),
  );

const plan = (archive: Archive, to: string) =>
  planRestore(archive, parseTarget(to), { nowMs: NOW_MS, signal: never });

async function restored(archive: Archive, to: string): Promise<bigint> {
  const work = createMemoryWorkDirectory();
  const { file } = await restoreAsRecovery({ archive, plan: await plan(archive, to), work, signal: never });
  return (await openBackend(databaseIn(file))).revision;
}

const pin = (archive: Archive, name: string, date: string) =>
  pinBackup(archive, { name, full: on(date).name, atMs: 1 }, never);

async function copy(
  from: Archive,
  store: ArchiveStore = createMemoryArchiveStore({ grows: false }),
): Promise<Archive> {
  const to = await openCopy(from, { store, keyHint: '' }, never);
  const copier = new Copier({ from, to, clock, ids: fixedIds, onDamage: expect.fail }, never);
  await copier.copyAll().finally(() => copier.close());
  return to;
}

async function problemsIn(archive: Archive): Promise<readonly string[]> {
  const { damaged, epochs } = await surveyArchive(archive, never);
  return [...damaged, ...epochs.flatMap((epoch) => [...epoch.damaged, ...epoch.holes])].map(
    ({ problem }) => problem,
  );
}

describe('a year with three epochs', () => {
  test.for(['the archive', 'a copy that is thinned by itself', 'a copy of the thinned archive'])(
    'is thinned, and every backup that is kept restores from %s',
    async (which) => {
      let { archive } = await year();
      await storeRule(archive, RULE, never);
      if (which.includes('by itself')) archive = await copy(archive);
      await prune(archive);
      if (which.includes('of the thinned')) archive = await copy(archive);

      expect(await datesIn(archive)).toEqual(KEPT);
      for (const { name, atMs, revision } of KEPT.map(on))
        for (const to of [name, new Date(atMs).toISOString()])
          expect(await restored(archive, to)).toBe(revision);
      expect(await restored(archive, '2027-01-12T13:00:00Z')).toBe(on('2027-01-13').revision);

      const survey = await surveyArchive(archive, never);
      const { epochs, problems } = await verifyArchive(archive, {
        work: createMemoryWorkDirectory(),
        signal: never,
      });
      expect([await problemsIn(archive), problems]).toEqual([[], []]);
      const listed = survey.epochs.flatMap(({ fulls }) =>
        fulls.flatMap(({ name, isThinned }) => (isThinned ? name : [])),
      );
      const verified = epochs.flatMap(({ restorable }) =>
        restorable.flatMap(({ full, isThinned }) => (isThinned ? full : [])),
      );
      expect([listed, verified]).toEqual(Array(2).fill(THINNED.map((date) => on(date).name)));
      expect(survey.epochs.map(({ log }) => log !== null)).toEqual([false, false, true]);
      const page = String(await windowPanel({ ...provenPage(), window: { ...windowOf([]), survey } }));
      expect(page.match(/\d+ full backups(, \d+ thinned)?( · \d+ gap)?/g)).toEqual([
        '4 full backups, 4 thinned',
        '4 full backups, 4 thinned',
        '16 full backups, 12 thinned',
      ]);
      expect(page.split('legend')[0]).not.toMatch(/void|nothing can/);

      await prune(archive);
      expect(await datesIn(archive)).toEqual(KEPT);
      for (const nowMs of [NOW_MS + YEAR_MS, NOW_MS - YEAR_MS, 0])
        expect(await prune(archive, WINDOW, nowMs)).toBe(0);
    },
  );

  test('is the same if it is pruned after each backup', async () => {
    const { archive } = await yearArchive(createMemoryArchiveStore({ grows: true }), NOW_MS, {
      afterFull: async (growing, nowMs) => {
        await storeRule(growing, RULE, never);
        await prune(growing, WINDOW, nowMs);
      },
    });
    expect([await datesIn(archive), await problemsIn(archive)]).toEqual([KEPT, []]);
  });

  test('is the same if the pruning fails again and again', async () => {
    const { archive } = await year();
    await storeRule(archive, RULE, never);
    const first = await planRemovals(archive, WINDOW, NOW_MS, never);
    for (
      let calls = 0, limit = 1, next = first;
      next.thinned.length > 0;
      [calls, limit] = [0, 2 * limit + 1]
    ) {
      const store = failingStore(archive.store, () => ++calls > limit);
      await removePlanned({ ...archive, store }, next, { signal: never }).catch(() => undefined);
      expect(await problemsIn(archive)).toEqual([]);
      next = await planRemovals(archive, WINDOW, NOW_MS, never);
    }
    expect(await datesIn(archive)).toEqual(KEPT);
    expect(await prune(archive)).toBe(0);
  });

  test('loses nothing to a backup that a clock has dated a year ahead', async () => {
    const { archive } = await thinned();
    const epoch = (await listEpochs(archive, never)).at(-1) ?? expect.fail('no epoch');
    await fullAt({ archive, epoch }, Number(on('2027-01-15').revision), NOW_MS + YEAR_MS);
    expect(await prune(archive)).toBe(0);
  });

  test.for([
    ['2026-06-15T00:00:00Z', '2026-06-01', '2026-07-01'],
    // The restore has discarded the first, and the second belongs to the next epoch.
    ['2026-04-10T00:00:00Z', '2026-04-01', '2026-05-01'],
    ['2026-04-25T00:00:00Z', '2026-04-01', '2026-05-01'],
    ['2027-01-11T20:00:00Z', '2027-01-11', '2027-01-12'],
    [String(on('2026-10-09').revision), '2026-10-01', '2026-11-01'],
  ] as const)('refuses %s, and names the nearest backups', async ([to, before, after]) => {
    await expect(plan((await thinned()).archive, to)).rejects.toMatchObject({
      code: 'unreachable',
      message: expect.stringContaining('the archive was thinned there'),
      hint: expect.stringMatching(`${on(before).name} .* and ${on(after).name}`),
    });
  });

  test('refuses a thinned time even if no key has changed, because users may have', async () => {
    const { archive, backups } = await yearArchive(createMemoryArchiveStore(), NOW_MS, { isIdle: true });
    await storeRule(archive, RULE, never);
    await prune(archive);
    await expect(plan(archive, '2026-10-09T00:00:00Z')).rejects.toThrow('thinned there');
    const { name } = backups.find(({ date }) => date === '2026-10-01') ?? expect.fail('no backup');
    expect((await plan(archive, name)).fulls).toMatchObject([{ name }]);
  });
});

describe('the stored rule', () => {
  const SHORT = { ...WINDOW, thinning: { ...NO_THINNING, monthly: 1 } };

  test('is shortened only by an operator, and only in the place that the operator prunes', async () => {
    const { archive } = await thinned();
    const second = await copy(archive);
    for (const policy of [WINDOW, SHORT]) {
      expect((await storeRule(archive, policy, never)).thinning).toEqual(RULE.thinning);
      expect(await prune(archive, policy)).toBe(0);
    }
    await changeRetention(archive, () => ({ thinning: SHORT.thinning }), never);
    await copy(archive, second.store);
    await prune(second);
    expect(await datesIn(second)).toEqual(KEPT);
    await changeRetention(second, () => ({ thinning: SHORT.thinning }), never);
    await copy(archive, second.store);
    for (const place of [archive, second]) {
      await prune(place);
      expect(await datesIn(place)).toEqual(['2026-12-01', '2027-01-01', ...KEPT.slice(-4)]);
      expect(
        [...(place.store as ReturnType<typeof createMemoryArchiveStore>).objects.keys()].join(),
      ).not.toMatch(/epochs\/0+[12]\//);
    }
  });

  test.for(['damaged', 'missing', 'denied'])('stops every pruning while it is %s', async (how) => {
    const { archive: whole, objects } = await thinned();
    if (how === 'damaged') objects.set(retentionKey(1), Buffer.from('{}'));
    if (how === 'missing') objects.delete(retentionKey(1));
    const read: ArchiveStore['read'] = (key, options) => {
      if (how === 'denied' && key === retentionKey(1)) throw new ArchiveStoreError('denied', 'no access');
      return whole.store.read(key, options);
    };
    const archive = { ...whole, store: { ...whole.store, read } };
    const before = [...objects.keys()];
    for (const change of [
      () => prune(archive),
      () => storeRule(archive, SHORT, never),
      () => pin(archive, 'x', '2026-06-01'),
    ])
      await expect(change()).rejects.toThrow(/nothing in .* is pruned/);
    expect([...objects.keys()]).toEqual(before);
    expect(await problemsIn(archive)).toEqual([expect.stringContaining('is pruned, because')]);
    expect(await restored(archive, on('2026-06-01').name)).toBe(on('2026-06-01').revision);
  });

  test('loses no change among writers that race, and keeps few versions', async () => {
    const { archive, objects } = await year();
    for (const round of [0, 1, 2, 3, 4]) {
      const pins = [0, 1, 2, 3, 4].map((at) => ({ name: `p${round}${at}`, epoch: 1, full: '', atMs: 1 }));
      await Promise.all(
        pins.map((one) => changeRetention(archive, (stored) => ({ pins: [...stored.pins, one] }), never)),
      );
    }
    expect((await readRetention(archive, never)).pins).toHaveLength(25);
    expect([...objects.keys()].filter((key) => key.startsWith('retention/'))).toHaveLength(20);
  });
});

describe('a pin', () => {
  const [date, LAST] = ['2026-04-10', KEPT.slice(-4)];

  test('outlives its epoch, reaches a copy that has pruned that, and ends there when it is removed', async () => {
    const { archive } = await year();
    const second = await copy(archive);
    await prune(second);
    await pin(archive, 'audit', date);
    await prune(archive);
    await copy(archive, second.store);
    for (const place of [archive, second]) {
      await prune(place, WINDOW, NOW_MS);
      expect([await datesIn(place), await problemsIn(place)]).toEqual([[date, ...LAST], []]);
      expect(await restored(place, 'pin:audit')).toBe(on(date).revision);
    }
    await unpinBackup(archive, 'audit', never);
    await copy(archive, second.store);
    for (const place of [archive, second]) {
      await prune(place);
      expect(await datesIn(place)).toEqual(LAST);
      await expect(plan(place, 'pin:audit')).rejects.toThrow('has no pin "audit"');
    }
  });

  test.for([
    ['2027-01-15', { writes: 0, epochs: 0 }],
    ['2027-01-06', { writes: 9, epochs: 0 }],
    [date, { writes: 11, epochs: 2 }],
  ] as const)('of %s knows what it lacks', async ([day, lacks]) => {
    const { archive } = await year();
    expect(await writesAfter(archive, await pin(archive, 'audit', day), never)).toEqual(lacks);
  });

  test('stays in the copy if the archive loses it', async () => {
    const { archive, objects } = await year();
    await pin(archive, 'audit', date);
    const second = await copy(archive);
    objects.delete(retentionKey(1));
    await pin(archive, 'other', '2027-01-15');
    await prune(await copy(archive, second.store));
    expect(await datesIn(second)).toEqual([date, ...LAST]);
  });

  test('does not make a pruned log of the copy begin again', async () => {
    const { archive } = await year();
    await pin(archive, 'audit', '2026-06-01');
    const second = await copy(archive);
    await prune(second);
    expect(await prune(await copy(archive, second.store))).toBe(0);
  });

  test('is obeyed by a pruning that was planned before it', async () => {
    const { archive } = await year();
    const planned = await planRemovals(archive, WINDOW, NOW_MS, never);
    await pin(archive, 'late', date);
    await removePlanned(archive, planned, { signal: never });
    expect(await restored(archive, 'pin:late')).toBe(on(date).revision);
    expect((await verifyArchive(archive, { signal: never })).problems).toEqual([]);
  });

  test('fails, and is not kept, if its backup is pruned meanwhile', async () => {
    const { archive } = await year();
    const put: ArchiveStore['put'] = async (...call) => {
      await prune(archive);
      return await archive.store.put(...call);
    };
    await expect(pin({ ...archive, store: { ...archive.store, put } }, 'late', date)).rejects.toThrow(
      'pruned just now',
    );
    expect((await readRetention(archive, never)).pins).toEqual([]);
  });

  test('can be repeated but not moved, and is damage once its backup is gone', async () => {
    const { archive, objects } = await year();
    await pin(archive, 'audit', date);
    await pin(archive, 'audit', date);
    await expect(pin(archive, 'audit', '2026-06-01')).rejects.toThrow('already keeps');
    objects.delete(fullKey(1, on(date).name));
    expect(await problemsIn(archive)).toEqual([`full backup ${on(date).name} of pin audit is missing`]);
  });
});

test('without a rule, a clock that is far behind prunes nothing', async () => {
  const { archive } = await year();
  await prune(archive, { keepFulls: 1, keepMs: 30 * DAY_MS });
  expect(await prune(archive, { keepFulls: 1, keepMs: 30 * DAY_MS }, NOW_MS - YEAR_MS)).toBe(0);
});

describe('a backup that the rule keeps', () => {
  const missing = (date: string): unknown =>
    expect.stringMatching(`${on(date).name}( of ${date}.*|/data) (is missing|no longer exists)`);
  function lose(objects: Map<string, unknown>, part: string): void {
    for (const key of objects.keys()) if (key.includes(part)) objects.delete(key);
  }

  test.for([
    ['its folder', on('2026-06-01').name, ['2026-06-01']],
    ['its data', `${on('2026-06-01').name}/data`, ['2026-06-01']],
    ['its epoch', 'epochs/00000001/', THINNED.slice(0, 4)],
    ['its folder, before it is thinned,', on('2027-01-13').name, ['2027-01-13']],
  ] as const)('is missed when %s is deleted, until it is forgotten', async ([, part, dates]) => {
    const { archive, objects } = await thinned();
    lose(objects, part);
    await prune(archive);
    await prune(archive);
    expect(await problemsIn(archive)).toEqual(dates.map(missing));
    const { problems } = await verifyArchive(archive, { signal: never });
    expect(problems.map(({ problem }) => problem)).toEqual(dates.map(missing));
    await prune(archive, { forgetsMissing: true });
    await forgetLosses(archive, never);
    expect(await problemsIn(archive)).toEqual([]);
  });

  test('is missed no longer than the rule would have kept it, even if the rule then grows', async () => {
    const { archive, objects } = await thinned();
    lose(objects, on('2027-01-09').name);
    expect(await problemsIn(archive)).toEqual([missing('2027-01-09')]);
    const epoch = (await listEpochs(archive, never)).at(-1) ?? expect.fail('no epoch');
    await fullAt({ archive, epoch }, Number(on('2027-01-15').revision), NOW_MS + DAY_MS);
    await prune(archive, {}, NOW_MS + DAY_MS);
    await storeRule(archive, { ...WINDOW, thinning: { ...NO_THINNING, daily: 60 } }, never);
    expect(await problemsIn(archive)).toEqual([]);
  });

  test('is in a catalogue whose damage is reported, and mended by the next pruning', async () => {
    const { archive, objects } = await thinned();
    for (const key of objects.keys())
      if (key.startsWith(CATALOGUE_PREFIX)) objects.set(key, Buffer.from('{}'));
    expect(await problemsIn(archive)).toEqual([expect.stringContaining(CATALOGUE_PREFIX)]);
    await prune(archive);
    expect(await problemsIn(archive)).toEqual([]);
  });
});

describe('the scheduled tests', () => {
  test('get round to every large thinned or pinned backup, a few at a time', async () => {
    const { archive, objects } = await thinned();
    await pin(archive, 'audit', '2027-01-14');
    for (const { name, document } of await allFulls(archive, never))
      objects.set(fullKey(document.epoch, name), encodeDocument({ ...document, sizeBytes: 8 * 1024 ** 3 }));
    const tested: string[] = [];
    const note = (_: Archive, { name }: { readonly name: string }): Promise<null> => {
      tested.push(name);
      return Promise.resolve(null);
    };
    for (let run = 0; run < 11; run += 1) await testOldBackups(archive, note, never);
    expect(tested).toEqual([...THINNED, '2027-01-14', '2026-01-01'].map((date) => on(date).name));
  });

  test('report a changed byte until the backup passes again', async () => {
    const { archive, objects } = await thinned();
    const work = createMemoryWorkDirectory();
    const run = () =>
      testOldBackups(archive, (place, full) => testRestore(place, full, { work, signal: never }), never);
    const { epoch, name } = on('2026-03-01');
    const intact = objects.get(fullDataKey(epoch, name)) ?? expect.fail('no data');
    objects.set(
      fullDataKey(epoch, name),
      Buffer.from(intact.map((byte, at) => (at === 40 ? byte ^ 1 : byte))),
    );
    await run();
    expect(await problemsIn(archive)).toEqual([
      expect.stringContaining(`${name} has failed its last scheduled test`),
    ]);
    objects.set(fullDataKey(epoch, name), intact);
    await run();
    expect(await problemsIn(archive)).toEqual([]);
  });
});

describe('a restore of the cluster', () => {
  async function placeFor(to: string, archive: Archive, open: () => Promise<Archive>): Promise<string> {
    const archiving = {
      open: () => Promise.resolve(archive),
      places: [{ name: 'copy', access: { location: 'second' }, open } as unknown as Place],
    };
    const then = { ...clock, wallMs: () => NOW_MS };
    return (await openRestoreSource(archiving, { target: parseTarget(to) }, then, never)).chosen.name;
  }

  test('reads the copy for what only the copy has', async () => {
    const { archive } = await year();
    const { archive: second } = await year();
    await prune(archive);
    const { name } = await pin(second, 'audit', '2026-04-10');
    for (const to of ['pin:audit', name, '2026-06-15T00:00:00Z', String(on('2026-10-09').revision)])
      expect(await placeFor(to, archive, () => Promise.resolve(second))).toBe('second');
    for (const to of ['head', on('2027-01-14').name, 'pin:unknown'])
      expect(await placeFor(to, archive, () => Promise.resolve(second))).toBe('first');
  });

  test('reads the copy for the newest revision if the archive has lost its full backups', async () => {
    const { archive, objects } = await year();
    for (const { epoch, name } of built.backups) objects.delete(fullKey(epoch, name));
    expect(await placeFor('head', archive, () => Promise.resolve(built.archive))).toBe('second');
  });

  test('names a copy that it needs and cannot read', async () => {
    const away = () => Promise.reject(new ArchiveStoreError('unavailable', 'no answer'));
    expect(await placeFor('head', built.archive, away)).toBe('first');
    await expect(placeFor('pin:audit', built.archive, away)).rejects.toThrow(
      /no pin.*second backup location cannot be read: no answer/,
    );
  });
});
