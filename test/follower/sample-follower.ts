import { assessFollower } from '../../src/follower/follower-status.ts';
import type { FollowerStatus } from '../../src/protocol/api/follower-status.ts';
import type { FollowedEndpoint, FollowerView } from '../../src/protocol/api/follower-view.ts';
import { sampleArchive } from '../framework/sample-view.ts';

export const SERVING: FollowedEndpoint = {
  url: 'http://a:2379',
  state: 'serving',
  problem: null,
  revision: '9',
};
export const AWAY: FollowedEndpoint = {
  url: 'http://b:2379',
  state: 'away',
  problem: 'refused',
  revision: null,
};
export const END_PIN = { name: 'end-of-epoch-1', epoch: 1, atMs: 0 };
export const STANDBY: Partial<FollowerView> = {
  role: 'standby',
  archive: sampleArchive({ state: 'waiting', lastFull: null, lastVerification: null }),
};

/** A healthy writer, unless `changes` say otherwise. */
export function sampleFollower(changes: Partial<FollowerView> = {}): FollowerStatus {
  const view: FollowerView = {
    atMs: Date.UTC(2026, 0, 2, 3, 5),
    role: 'writer',
    epoch: 1,
    endpoints: [SERVING],
    archive: sampleArchive(),
    endPins: [],
    usersProblem: null,
    isTooLargeToHash: false,
  };
  return assessFollower({ ...view, ...changes }, []);
}
