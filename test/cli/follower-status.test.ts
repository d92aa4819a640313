import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../src/base/ports.ts';
import { readOnceStarted } from '../../src/cli/backup/follower-status.ts';
import type { FollowerView } from '../../src/protocol/api/follower-view.ts';
import { AWAY, END_PIN, STANDBY, sampleFollower } from '../follower/sample-follower.ts';
import { sampleArchive } from '../framework/sample-view.ts';

const OPENING: Partial<FollowerView> = {
  role: 'starting',
  endpoints: [AWAY],
  archive: sampleArchive({ state: 'starting', lastFull: null }),
};
const BEFORE_FIRST_BACKUP: Partial<FollowerView> = { archive: sampleArchive({ lastFull: null }) };
const WITHOUT_ETCD: Partial<FollowerView> = {
  ...OPENING,
  archive: sampleArchive({ state: 'no-member', lastFull: null }),
};
const WITHOUT_STORE: Partial<FollowerView> = { archive: sampleArchive({ state: 'away' }) };

test.for<[string, Partial<FollowerView>, Partial<FollowerView>, number, boolean]>([
  ['becomes the writer', OPENING, {}, 45_000, true],
  ['becomes a standby', OPENING, STANDBY, 45_000, true],
  ['takes its first backup', BEFORE_FIRST_BACKUP, {}, 45_000, true],
  ['finds no etcd', OPENING, WITHOUT_ETCD, 45_000, false],
  ['never ends its start', OPENING, OPENING, 60_000, false],
  ['cannot store', WITHOUT_STORE, {}, 0, false],
  ['has no etcd', WITHOUT_ETCD, {}, 0, false],
  ['has only a warning', { endPins: [END_PIN] }, {}, 0, true],
])('how long `backup status` waits for a follower that %s', async ([, first, later, waitMs, healthy]) => {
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
  const status = await readOnceStarted(async () => sampleFollower(nowMs < 45_000 ? first : later), clock);

  expect([nowMs, status.healthy]).toEqual([waitMs, healthy]);
  expect(notes).toHaveBeenCalledTimes(waitMs === 0 ? 0 : 1);
});
