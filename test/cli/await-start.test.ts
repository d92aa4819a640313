import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { awaitStart } from '../../src/cli/backup/await-start.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { SchedulerClientError } from '../../src/runtime/http/scheduler-client.ts';
import { sampleArchive } from '../framework/sample-view.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

beforeEach(() => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
});
afterEach(() => {
  vi.restoreAllMocks();
});

test.for<[string, Partial<PublishedArchive> | SchedulerClientError, number, number]>([
  ['a scheduler without a view', new SchedulerClientError('not-ready', 'it starts'), 10_000, 10_000],
  ['a scheduler before its first pass', { state: 'waiting' }, 10_000, 10_000],
  ['a follower that watches for another', { state: 'starting', problem: 'watching' }, 45_000, 45_000],
  ['a start that never ends', { state: 'starting' }, 3_600_000, 90_000],
  ['a standby', { state: 'waiting', problem: 'this is a standby' }, 10_000, 0],
  ['an archive that is away', { state: 'away' }, 10_000, 0],
  ['a scheduler without an archive', new SchedulerClientError('refused', 'there is none'), 10_000, 0],
])('how long `backup now` waits for %s', async ([, answer, lastsMs, waitedMs]) => {
  const clock = createVirtualClock();
  const read = async (): Promise<PublishedArchive> => {
    if (clock.monotonicMs() >= lastsMs) return sampleArchive();
    if (answer instanceof Error) throw answer;
    return sampleArchive(answer);
  };

  await clock.during(awaitStart(read, clock), 120_000);

  expect(clock.monotonicMs()).toBe(waitedMs);
});
