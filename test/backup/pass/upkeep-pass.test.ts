import { expect, onTestFinished, test, vi } from 'vitest';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { scheduleOf } from '../../../src/protocol/options/schedule.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { type RunOptions, start } from '../archiver/archiver-run.ts';
import { createFakeMember } from '../fake-member.ts';
import { listFulls } from '../listings.ts';
import { never, sampleArchive } from '../sample-log.ts';

/** An archiver that has taken its first full backup. */
async function startSite(options: RunOptions) {
  const clock = createVirtualClock({ settleTurns: 4 });
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  const member = createFakeMember();
  const { archiver, stop } = start(member, place, { clock, ...options });
  onTestFinished(() => clock.during(stop()));
  await clock.runUntil(() => archiver.status().lastFull !== null, MINUTE_MS);

  const reasons = async () =>
    (await listFulls(place.archive, place.epoch, never)).slice(1).map(({ document }) => document.reason);
  return { clock, member, archiver, reasons };
}

test('a test and a pruning that hang hold up neither a full backup nor the log', async () => {
  const hang = () => vi.fn(() => new Promise<never>(() => undefined));
  const [retain, run] = [hang(), hang()];
  const verification = { schedule: scheduleOf('* * * * *'), run };
  const { clock, member, archiver, reasons } = await startSite({ retain, verification });
  await clock.advance(2 * MINUTE_MS);

  member.write(3);
  member.authRevision = 4n;
  await clock.advance(10_000);

  expect(await reasons()).toEqual([expect.stringContaining('users or roles were changed')]);
  expect(archiver.status().archivedRevision).toBe(member.revision);
  expect([retain.mock.calls.length, run.mock.calls.length]).toEqual([1, 1]);
});

test('a backup that a host wants gets ever rarer, and is not taken once the host has stopped asking', async () => {
  const { clock, archiver, reasons } = await startSite({});
  const startMs = clock.monotonicMs();
  const minutes: number[] = [];
  const settle = (): void => void minutes.push(Math.floor((clock.monotonicMs() - startMs) / MINUTE_MS));

  while (clock.monotonicMs() - startMs < 10 * MINUTE_MS) {
    await clock.advance(5_000);
    archiver.request({ reason: 'a loss', verify: false, cause: 'loss', settle });
  }
  await clock.advance(20 * MINUTE_MS);

  expect(minutes).toEqual([0, 1, 3, 7]);
  expect(await reasons()).toHaveLength(4);
});

test('a member that never tells TTLs causes ever fewer full backups', async () => {
  const member = createFakeMember();
  const connect = (url: string) => ({
    ...member.connect(url),
    leaseTtl: () => Promise.reject(new Error('busy')),
  });
  const { clock, archiver, reasons } = await startSite({ connect });

  // Every fourth write has a lease.
  for (let seconds = 0; seconds < 120; seconds += 3) {
    member.write(4);
    await clock.advance(3_000);
  }

  // One at once, and one each after 5, 10, 20 and 40 seconds.
  expect(await reasons()).toEqual(Array(5).fill('the log lacks the TTLs of some leases'));
  expect(archiver.status().fullWanted).toBeNull();
});
