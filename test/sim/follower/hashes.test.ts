import { expect, test } from 'vitest';
import { FollowerWorld } from './follower-world.ts';

test.each([
  { mebibytes: 1, isHashed: true },
  { mebibytes: 200, isHashed: false },
])('only a small database is hashed: $mebibytes MiB', async ({ mebibytes, isHashed }) => {
  const world = new FollowerWorld({ seed: 1, members: 3, followers: 1, hasCopy: true });
  world.etcd.current.store.fileBytes = mebibytes * 2 ** 20;
  world.startAll();
  await world.run(25_000, 5);
  const writer = await world.awaitWriter();

  world.requestFull();
  await world.run(3_000, 1);
  writer.stop();
  await world.runUntil('the follower ends', () => writer.follower === null, 30_000);

  expect(world.etcd.isHashed).toBe(isHashed);
});
