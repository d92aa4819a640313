import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../src/base/ports.ts';
import { readOnceStarted } from '../../src/cli/backup/follower-status.ts';
import type { FollowerStatus, ServedStatus } from '../../src/protocol/api/follower-status.ts';
import { AWAY, sampleFollower } from '../follower/sample-follower.ts';
import { sampleArchive } from '../framework/sample-view.ts';

const NEVER = Number.POSITIVE_INFINITY;
const WITHOUT_ETCD = sampleFollower({
  role: 'starting',
  endpoints: [AWAY],
  archive: sampleArchive({ state: 'no-member', problem: 'refused' }),
});
const UNLISTED = sampleFollower({ archive: sampleArchive({ lastSurvey: null }) });

test.for<[string, number, FollowerStatus, number, number]>([
  ['is ready at once', 0, WITHOUT_ETCD, 0, 0],
  ['has yet to reach etcd', 1_000, WITHOUT_ETCD, 45_000, 45_000],
  ['has yet to list its archive', 1_000, UNLISTED, 5_000, 5_000],
  ['is never ready', 20_000, WITHOUT_ETCD, NEVER, 40_000],
  ['has run for a minute', 60_000, WITHOUT_ETCD, NEVER, 0],
])(
  'how long `backup status` waits for a follower that %s',
  async ([, uptimeMs, before, readyAtMs, waitMs]) => {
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
    const read = async (): Promise<ServedStatus> => ({
      ...(nowMs < readyAtMs ? before : sampleFollower()),
      uptimeMs,
    });
    const { healthy } = await readOnceStarted(read, clock);

    expect([nowMs, healthy]).toEqual([waitMs, readyAtMs !== NEVER]);

    const reasons = before === WITHOUT_ETCD ? ['Note: the follower waits: refused\n'] : [];
    const expected = waitMs === 0 ? [] : [expect.stringContaining('has just started'), ...reasons];
    expect(notes.mock.calls.flat()).toEqual(expected);
  },
);
