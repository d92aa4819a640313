import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../src/base/ports.ts';
import { readOnceStarted } from '../../src/cli/backup/follower-status.ts';
import type { FollowerStatus } from '../../src/protocol/api/follower-status.ts';
import { sampleFollower } from '../follower/sample-follower.ts';

const NEVER = Number.POSITIVE_INFINITY;

test.for<[string, number | undefined, number, number]>([
  ['is healthy at once', 0, 0, 0],
  ['watches for another writer', 1_000, 45_000, 45_000],
  ['never becomes healthy', 20_000, NEVER, 40_000],
  ['has run for a minute', 60_000, NEVER, 0],
  ['does not tell its age', undefined, NEVER, 0],
])('how long `backup status` waits for a follower that %s', async ([, uptimeMs, healthyAtMs, waitMs]) => {
  const notes = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => notes.mockRestore());

  let nowMs = 0;
  const clock: Clock = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    sleep: async (durationMs) => {
      nowMs += durationMs;
    },
  };
  // The age stands still, as that of a follower which starts again and again.
  const read = async (): Promise<FollowerStatus> => ({
    ...sampleFollower(),
    healthy: nowMs >= healthyAtMs,
    uptimeMs,
  });
  const { healthy } = await readOnceStarted(read, clock);

  expect([nowMs, healthy]).toEqual([waitMs, healthyAtMs !== NEVER]);
  expect(notes).toHaveBeenCalledTimes(waitMs === 0 ? 0 : 1);
});
