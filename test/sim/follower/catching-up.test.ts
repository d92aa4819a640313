import { expect, test } from 'vitest';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import { FollowerWorld } from './follower-world.ts';
import { endProcess } from './outage-faults.ts';

const AWAY_MS = 600_000;

test.for([
  { backlog: 'a backlog', writes: 2 },
  { backlog: 'no backlog', writes: 0 },
])('with $backlog, a follower counts its absence as lag only until it has caught up', async ({ writes }) => {
  const world = new FollowerWorld({ seed: 4, members: 1, followers: 1, hasCopy: false });
  world.startAll();
  await world.run(3_000, 10);
  const writer = await world.awaitWriter();
  await endProcess(world, writer, 'stop');
  world.etcd.write(writes);
  await world.run(AWAY_MS);

  writer.start();
  const status = () => assessFollower(writer.follower?.view() ?? expect.unreachable(), []);
  const lags: number[] = [];
  while (!status().healthy) {
    const { state, archivedRevision, lagMs } = status().archive;
    if (state === 'following' && archivedRevision !== String(world.etcd.revision)) lags.push(lagMs);
    await world.run(1);
  }

  expect(status().archive).toMatchObject({ archivedRevision: String(world.etcd.revision), lagMs: 0 });
  expect([lags.length > 0, lags.every((lagMs) => lagMs >= AWAY_MS)]).toEqual([writes > 0, true]);
});
