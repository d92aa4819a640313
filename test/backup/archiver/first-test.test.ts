import { expect, test, vi } from 'vitest';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMember } from '../fake-member.ts';
import { contentOf, sampleArchive } from '../sample-log.ts';
import { start } from './archiver-run.ts';

const PASSED = { revision: '1', proofsCompared: 1, problems: [], lost: null };

/** Each call of `archiveFor` is one start of a follower. */
async function createSite(schedule: string) {
  const clock = createVirtualClock({ settleTurns: 4 });
  const store = createMemoryArchiveStore({ grows: true });
  const place = await sampleArchive(store);
  const member = createFakeMember();
  const run = vi.fn(() => Promise.resolve(PASSED));
  const verification = { schedule: scheduleOf(schedule), run };
  let generation = 0;

  const archiveFor = async (durationMs: number) => {
    generation += 1;
    const { archiver, stop } = start(member, place, { clock, generation, verification, testsAtOnce: true });
    await clock.advance(durationMs);
    const status = archiver.status();
    await clock.during(stop());
    return status;
  };
  return { store, place, run, archiveFor };
}

test('the first backup is tested once its hash is in the log, and not again after a restart', async () => {
  const { place, run, archiveFor } = await createSite('47 4 * * 0');
  let logged: readonly string[] = [];
  run.mockImplementation(async () => {
    logged = (await contentOf(place)).kinds;
    return PASSED;
  });

  expect((await archiveFor(5_000)).lastVerification).toMatchObject({ problems: [] });
  expect(logged).toContain('proof');

  await archiveFor(120_000);
  expect(run).toHaveBeenCalledTimes(1);
});

test('a test of full backups that are gone counts for nothing', async () => {
  const { store, run, archiveFor } = await createSite('47 4 * * 0');
  await archiveFor(5_000);
  for (const key of store.objects.keys()) if (key.includes('/fulls/')) store.objects.delete(key);

  expect(await archiveFor(1_000)).toMatchObject({ lastFull: {}, lastVerification: null });
  expect((await archiveFor(1_000)).lastVerification).toMatchObject({ problems: [] });
  expect(run).toHaveBeenCalledTimes(2);
});

test('a first test that a stop has prevented follows the next start', async () => {
  const { run, archiveFor } = await createSite('47 4 * * 0');

  expect(await archiveFor(1_000)).toMatchObject({ lastFull: {}, lastVerification: null });
  expect((await archiveFor(1_000)).lastVerification).toMatchObject({ problems: [] });
  expect(run).toHaveBeenCalledTimes(1);
});

test('a first test that cannot run is reported, and is not tried again at once', async () => {
  const { run, archiveFor } = await createSite('47 4 * * 0');
  run.mockRejectedValue(new Error('no room'));

  expect(await archiveFor(120_000)).toMatchObject({ lastVerification: null, testObstacle: 'no room' });
  expect(run).toHaveBeenCalledTimes(1);
});

test('without a schedule, the first backup is not tested either', async () => {
  const { run, archiveFor } = await createSite('none');

  expect(await archiveFor(120_000)).toMatchObject({ lastFull: {}, lastVerification: null });
  expect(run).not.toHaveBeenCalled();
});
