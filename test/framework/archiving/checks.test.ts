import { expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { archiveWarningsOf } from '../../../src/archiving/archive-warnings.ts';
import { lastTestOf } from '../../../src/assessment/archive-status.ts';
import { CATALOGUE_PREFIX } from '../../../src/backup/format/object-keys.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { FORMED, world } from './archiving-world.ts';

/* From the archive's contents and the results of test restores to the warnings, across restarts of the scheduler. */

const MINUTE_MS = 60_000;

async function startWorld() {
  const { clock, store, member, begin, archived } = world();
  const trouble = {
    ofNewest: null as string | Error | null,
    duringTest: (): void => undefined,
    ofFull: null as string | null,
    ofListing: null as Error | null,
    unreadable: '',
    refusesFulls: false,
  };
  const denied = () => new ArchiveStoreError('denied', `${trouble.unreadable} cannot be read: EACCES`);
  const access: Partial<ArchiveAccess> = {
    open: async () => ({
      ...store,
      async *list(prefix, options) {
        if (trouble.ofListing !== null) throw trouble.ofListing;
        for await (const one of store.list(prefix, options))
          yield options.marksUnreadable && one.key === trouble.unreadable
            ? { ...one, unreadable: denied() }
            : one;
      },
      async put(key, content, options) {
        if (trouble.refusesFulls && key.includes('/fulls/')) throw new ArchiveStoreError('full', 'no room');
        return await store.put(key, content, options);
      },
      async *read(key, options) {
        if (key === trouble.unreadable) throw denied();
        yield* store.read(key, options);
      },
    }),
    testRestore: async () => trouble.ofFull,
    verification: {
      schedule: scheduleOf('10 * * * *'),
      run: async () => {
        trouble.duringTest();
        const found = trouble.ofNewest;
        if (found instanceof Error) throw found;
        return { revision: '1', proofsCompared: 1, problems: found === null ? [] : [found], lost: null };
      },
    },
  };
  let kept = begin(FORMED, access, 1_000);
  const write = async (): Promise<void> => {
    member.write(3);
    await archived(kept);
    await clock.advance(10_000);
  };
  await archived(kept);
  await write();
  const view = () => kept.archiving.view();
  return {
    clock,
    store,
    trouble,
    view,
    codes: () => archiveWarningsOf(view(), clock.wallMs()).map(({ code }) => code),
    lastTest: () => lastTestOf(view(), clock.wallMs()),
    segments: () => [...store.objects.keys()].filter((key) => key.includes('/log/')).sort(),
    fulls: () => [...store.objects.keys()].filter((key) => key.includes('/fulls/')),
    backupNow: async () => {
      await clock.during(kept.archiving.fullNow('test'));
      await clock.advance(10_000);
    },
    restart: async (downMs = 0) => {
      kept.stop.abort();
      await clock.during(kept.done);
      await clock.advance(downMs);
      kept = begin({ ...kept.record, generation: kept.record.generation + 1 }, access, 1_000);
      await write();
    },
  };
}

test('a failed test outlasts a new full backup and a restart, until it is repeated and passes', async () => {
  const { clock, trouble, codes, view, lastTest, restart, backupNow } = await startWorld();
  trouble.ofNewest = 'a hash differs';
  await clock.advance(11 * MINUTE_MS);
  const { lastFull, lastVerification } = view();
  expect(lastFull?.verifiedAtMs).toBeGreaterThan(0);
  await restart();
  expect(view()).toMatchObject({ lastFull, lastVerification });
  expect(lastTest()).toEqual({ standing: 'bad', text: 'a hash differs' });
  await backupNow();
  expect(codes()).toEqual(['archive-verification-failed']);
  trouble.ofNewest = null;
  await backupNow();
  expect(codes()).toEqual([]);
});

test('the test of a full backup is the last test restore, also after a restart', async () => {
  const { trouble, codes, lastTest, restart, backupNow } = await startWorld();
  expect(lastTest()).toEqual({ standing: 'unknown', text: 'none' });
  trouble.ofFull = 'no room';
  await expect(backupNow()).rejects.toThrow('no room');
  await restart();
  expect([codes(), lastTest().standing]).toEqual([['archive-full-unverified'], 'bad']);
  trouble.ofFull = null;
  await backupNow();
  await restart();
  expect([codes(), lastTest().standing]).toEqual([[], 'good']);
});

test('a test that cannot run is a warning, also after a restart, until it has run', async () => {
  const { clock, trouble, codes, lastTest, restart } = await startWorld();
  trouble.ofNewest = new Error('no room');
  await clock.advance(11 * MINUTE_MS);
  await restart();
  expect(codes()).toEqual(['archive-untested']);
  expect(lastTest().text).toBe('none; the scheduled test restore cannot run: no room');
  trouble.ofNewest = null;
  await clock.advance(2 * MINUTE_MS);
  expect([codes(), lastTest().standing]).toEqual([[], 'good']);
});

test('a test that finds the location unmounted is repeated, and leaves no warning', async () => {
  const { clock, store, trouble, codes, lastTest } = await startWorld();
  const mounted = new Map<string, Buffer>();
  trouble.ofNewest = 'there is no full backup';
  trouble.duringTest = () => {
    for (const [key, bytes] of store.objects) mounted.set(key, bytes);
    store.objects.clear();
  };
  await clock.advance(11 * MINUTE_MS);
  expect(codes()).toContain('archive-unread');

  trouble.ofNewest = null;
  trouble.duringTest = () => undefined;
  for (const [key, bytes] of mounted) store.objects.set(key, bytes);
  await clock.advance(11 * MINUTE_MS);
  expect([codes(), lastTest().standing]).toEqual([[], 'good']);
});

test('a test that no scheduler was there to run is overdue, and is made up for', async () => {
  const { clock, codes, lastTest, restart } = await startWorld();
  await restart(75 * MINUTE_MS);
  expect(codes()).toEqual(['archive-untested']);
  await clock.advance(2 * MINUTE_MS);
  expect([codes(), lastTest().standing]).toEqual([[], 'good']);
});

test('damaged results are not trusted, and a test replaces them', async () => {
  const { clock, store, codes, restart } = await startWorld();
  for (const key of store.objects.keys())
    if (key.startsWith(CATALOGUE_PREFIX)) store.objects.set(key, Buffer.from('{'));
  await restart();
  expect(codes()).toEqual(['archive-damaged', 'archive-untested']);
  await clock.advance(2 * MINUTE_MS);
  await restart();
  expect(codes()).toEqual(['archive-damaged']);
});

test.for([
  ['an earlier', -2],
  ['the last', -1],
] as const)('%s segment that disappears is noticed and mended though nobody looks', async ([, at]) => {
  const { clock, store, trouble, codes, view, segments, restart } = await startWorld();
  await restart();
  await restart();
  expect(view().lastSurvey).toMatchObject({ reachesPresent: true, damage: [] });

  trouble.refusesFulls = true;
  store.objects.delete(segments().at(at) ?? '');
  await clock.advance(2 * MINUTE_MS);
  expect(codes()).toEqual(expect.arrayContaining(['archive-incomplete', 'archive-damaged']));

  trouble.refusesFulls = false;
  await clock.advance(5 * MINUTE_MS);
  expect([codes(), view().lastSurvey?.reachesPresent]).toEqual([['archive-damaged'], true]);
});

test('the loss of the only full backup is reported, although a new one is taken', async () => {
  const { clock, store, codes, view, fulls } = await startWorld();
  const lost = view().lastFull?.name;

  for (const key of fulls()) store.objects.delete(key);
  await clock.advance(3 * MINUTE_MS);
  expect(codes()).toEqual(['archive-damaged']);
  expect(view().lastSurvey).toMatchObject({
    reachesPresent: true,
    damage: [expect.stringMatching(`full backup ${lost} of .* is missing`)],
  });
});

test.for(['backupNow', 'restart'] as const)(
  '%s does not hide that the full backups are gone',
  async (step) => {
    const world = await startWorld();
    await world.backupNow();
    expect(world.codes()).toEqual([]);

    for (const key of world.fulls()) world.store.objects.delete(key);
    await world[step]();
    await world.clock.advance(3 * MINUTE_MS);
    expect([world.codes(), world.view().lastSurvey?.reachesPresent]).toEqual([['archive-damaged'], true]);
  },
);

test('a full backup that could not be read at a restart is not reported as lost', async () => {
  const { clock, trouble, codes, fulls, restart } = await startWorld();
  await clock.advance(11 * MINUTE_MS);

  trouble.unreadable = fulls().find((key) => key.endsWith('full.json')) ?? '';
  await restart();
  await clock.advance(2 * MINUTE_MS);
  expect(codes()).toEqual(['archive-damaged']);

  trouble.unreadable = '';
  await clock.advance(2 * MINUTE_MS);
  expect(codes()).toEqual([]);
});

test('a deleted full backup is taken again, but ever more rarely if each one is deleted', async () => {
  const { clock, store, codes, fulls } = await startWorld();

  let deletions = 0;
  for (let minute = 0; minute < 40; minute += 1) {
    if (fulls().length > 0) deletions += 1;
    for (const key of fulls()) store.objects.delete(key);
    await clock.advance(MINUTE_MS);
  }

  // The first backup, one at once, and one each after 1, 2, 4, 8 and 16 minutes.
  expect(deletions).toBe(7);
  expect(codes()).toContain('archive-incomplete');
});

test('an archive that takes writes but cannot be listed is not called restorable', async () => {
  const { clock, trouble, codes, view } = await startWorld();
  trouble.ofListing = new ArchiveStoreError('unavailable', 'access denied');
  await clock.advance(2 * MINUTE_MS);
  expect([codes(), view().lastSurvey?.reachesPresent]).toEqual([['archive-unread'], null]);
  trouble.ofListing = null;
  await clock.advance(2 * MINUTE_MS);
  expect(codes()).toEqual([]);
});

test('an unreadable segment is noticed, and this scheduler and the next go on from a new full backup', async () => {
  const { clock, trouble, codes, view, segments, restart } = await startWorld();
  await restart();
  await restart();
  trouble.unreadable = segments().at(-3) ?? '';
  await clock.advance(2 * MINUTE_MS);
  expect(codes()).toEqual(['archive-damaged']);
  expect(view().lastSurvey?.damage).toEqual([expect.stringContaining('EACCES')]);
  await restart();
  await clock.advance(2 * MINUTE_MS);
  expect([view().state, codes()]).toEqual(['following', ['archive-damaged']]);
});
