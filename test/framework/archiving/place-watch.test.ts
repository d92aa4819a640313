import { expect, test } from 'vitest';
import { CatalogueVersions } from '../../../src/archiving/catalogue-versions.ts';
import { PlaceWatch } from '../../../src/archiving/place-watch.ts';
import { Passes } from '../../../src/framework/archiving/passes.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { sampleArchive } from '../sample-view.ts';

/** An open page, and an archive whose surveys each take `takesMs`. */
function startWorld(takesMs: number, outcome: 'fails' | 'succeeds') {
  const clock = createVirtualClock();
  const world = {
    view: sampleArchive(),
    surveys: 0,
    clock,
    open: (): Promise<unknown> => watch.window(),
    tick: (): void => void watch.tick(),
    problem: (): string | null | undefined => watch.published()?.problem,
    refreshFor: async (ms: number): Promise<number> => {
      for (let passed = 0; passed < ms; passed += 3_000) {
        void watch.window();
        await clock.advance(3_000);
      }
      return world.surveys;
    },
  };
  const open = async (signal: AbortSignal): Promise<null> => {
    world.surveys += 1;
    await clock.sleep(takesMs, signal);
    if (outcome === 'fails') throw new Error('no answer');
    return null;
  };
  const versions = new CatalogueVersions({ load: async () => [], save: async () => undefined });
  const shared = {
    passes: new Passes(() => undefined),
    versions,
    pace: undefined,
    log: silentLogger,
    clock,
    ended: new AbortController().signal,
  };
  const watch = new PlaceWatch({
    place: { name: 'archive', open, access: { location: 'there' } },
    progress: () => world.view,
    reopen: () => undefined,
    shared,
  });
  return world;
}

test('after a survey has hung, no other starts until the archiver has stored something', async () => {
  const world = startWorld(30_000, 'fails');
  await world.refreshFor(3_000);
  // This was stored before the mount hung.
  world.view = sampleArchive({ archivedRevision: '7' });
  expect(await world.refreshFor(300_000)).toBe(1);
  world.view = sampleArchive({ archivedRevision: '8' });
  expect(await world.refreshFor(300_000)).toBe(2);
});

test('a survey that an outage has failed is no problem after the outage, and is repeated soon', async () => {
  const world = startWorld(1_000, 'fails');
  for (const state of ['following', 'away', 'following'] as const) {
    world.view = sampleArchive({ state });
    world.tick();
    await world.clock.advance(2_500);
  }
  expect([world.surveys, world.problem()]).toEqual([1, null]);
  world.tick();
  await world.clock.advance(500);
  expect([world.surveys, world.problem()]).toEqual([2, null]);
  await world.clock.advance(2_000);
  expect([world.surveys, world.problem()]).toEqual([2, 'no answer']);
});

test('a survey that fails at once is repeated every minute', async () => {
  expect(await startWorld(1, 'fails').refreshFor(150_000)).toBe(3);
});

test('a slow survey is followed by a pause, even if the archive has changed', async () => {
  const world = startWorld(59_000, 'succeeds');
  expect(await world.refreshFor(648_000)).toBe(1);
  expect(await world.refreshFor(6_000)).toBe(2);
  world.view = sampleArchive({ lastFull: null });
  expect(await world.refreshFor(60_000)).toBe(2);
  expect(await world.refreshFor(6_000)).toBe(3);
});

test('the first requests wait for a survey that takes a moment, but not for a slow one', async () => {
  const answersAfter = async (takesMs: number) => {
    const { open, clock } = startWorld(takesMs, 'fails');
    const answers = [open(), open()];
    await clock.advance(3_000);
    return (await Promise.all(answers)).map((answer) => answer !== null);
  };
  expect(await answersAfter(2_000)).toEqual([true, true]);
  expect(await answersAfter(20_000)).toEqual([false, false]);
});

test('the archive is read again soon after the archiver has lost its members, and then left alone', async () => {
  const world = startWorld(1, 'succeeds');
  await world.refreshFor(6_000);
  world.view = sampleArchive({ archivedRevision: '420' });
  expect(await world.refreshFor(6_000)).toBe(1);
  world.view = sampleArchive({ archivedRevision: '420', state: 'no-member' });
  expect(await world.refreshFor(3_000)).toBe(2);
  expect(await world.refreshFor(45_000)).toBe(2);
});
