import { expect, test } from 'vitest';
import { createLagMeter } from '../../../src/backup/archiver/archiver-status.ts';
import { decodeBatch } from '../../../src/backup/format/batch.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMember } from '../fake-member.ts';
import { encodeBatch } from '../first-format/writers.ts';
import { listFulls } from '../listings.ts';
import { never, sampleArchive, sampleQueue, sampleRevisions } from '../sample-log.ts';
import { type RunOptions, start } from './archiver-run.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Creates an archiver that has taken its first full backup and whose wall clock can jump. */
async function createWorld(options: RunOptions) {
  const clock = createVirtualClock({ settleTurns: 4 });
  const member = createFakeMember();
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  let jumpMs = 0;
  const connect = (url: string) => {
    clock.jumpWall(jumpMs);
    jumpMs = 0;
    return member.connect(url);
  };
  const run = start(member, place, { clock, connect, ...options });
  await clock.runUntil(() => run.archiver.status().lastFull !== null, MINUTE_MS);
  return {
    clock,
    run,
    fulls: async () => (await listFulls(place.archive, place.epoch, never)).length,
    jumpAtNextCall: (byMs: number): void => {
      jumpMs = byMs;
    },
  };
}

test('a failed verification leads to one full backup, even if the clock is set back by an hour at that moment', async () => {
  const run = () => {
    // The next call belongs to the full backup.
    world.jumpAtNextCall(-HOUR_MS);
    return Promise.resolve({ revision: '1', proofsCompared: 1, problems: ['a hash differs'], lost: null });
  };
  const world = await createWorld({ verification: { schedule: scheduleOf('0 * * * *'), run } });
  await world.clock.advance(90 * MINUTE_MS);
  expect(await world.fulls()).toBe(2);
  expect(world.run.archiver.status()).toMatchObject({
    fullWanted: null,
    lastVerification: { problems: [{}] },
  });
  await world.run.stop();
});

test('an archive that was verified while the clock was a year ahead is verified again when it is due', async () => {
  let runs = 0;
  const verification = {
    schedule: scheduleOf('0 * * * *'),
    run: () => {
      runs += 1;
      return Promise.resolve({ revision: '1', proofsCompared: 1, problems: [], lost: null });
    },
  };
  const { clock, run } = await createWorld({ verification });
  clock.jumpWall(365 * 24 * HOUR_MS);
  await clock.advance(2 * MINUTE_MS);
  clock.jumpWall(-365 * 24 * HOUR_MS);
  expect(runs).toBe(1);
  await clock.advance(3 * HOUR_MS);
  expect(runs).toBe(4);
  await run.stop();
});

test('the lag measures elapsed time, even if the wall clock jumps', async () => {
  const clock = createVirtualClock();
  const lagOf = createLagMeter(clock);
  expect(lagOf(null)).toBe(0);
  const cameAtMs = clock.wallMs();
  const lags: number[] = [];
  for (const jumpMs of [0, HOUR_MS, -2 * HOUR_MS, HOUR_MS]) {
    clock.jumpWall(jumpMs);
    lags.push(lagOf(cameAtMs));
    await clock.advance(MINUTE_MS);
  }
  expect(lags).toEqual([0, MINUTE_MS, 2 * MINUTE_MS, 3 * MINUTE_MS]);
});

test('revisions keep their own times in the queue, even after the clock was set back', async () => {
  const queue = sampleQueue();
  const times = [6, 6.5, 5, 5.5, 7].map((hours) => hours * HOUR_MS);
  for (const [index, atMs] of times.entries()) {
    const revision = BigInt(index + 1);
    queue.addRevisions({ atMs, leases: [], revisions: sampleRevisions(revision, revision) });
  }
  const written: number[] = [];
  for (let entry = await queue.peek(never); entry?.kind === 'batch'; entry = await queue.peek(never)) {
    const { atMs, revisions } = decodeBatch('batch', encodeBatch(entry.batch));
    written.push(...revisions.map((revision) => revision.atMs ?? atMs));
    await queue.drop();
  }
  expect(written).toEqual(times);
});
