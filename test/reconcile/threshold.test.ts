import { expect, test } from 'vitest';
import { HOUR_MS } from '../../src/base/duration.ts';
import { writePin } from '../../src/protocol/artifact-pin.ts';
import type { DailyWindow } from '../../src/protocol/options/daily-window.ts';
import { SmallWorld } from './small-world.ts';

const MIB = 1024 ** 2;

/** A cluster that is led by etcd-0, and in whose files 60 % are free. Its clock shows a quarter past midnight. */
function fragmented({
  size = 3,
  etcd = '3.6.18',
  freeShare = 0.5,
  window = null as DailyWindow | null,
  sizeMb = 1000,
} = {}): SmallWorld {
  const world = new SmallWorld(size);
  const artifact = writePin({ id: 'image:a', etcd, source: { from: 'scheduler' } });
  world.spec = { ...world.spec, artifact, defragment: { freeShare, window } };
  world.until(() => world.isWhole());
  world.leader = world.member('etcd-0').memberId;
  fragment(world, sizeMb);
  return world;
}

function fragment(world: SmallWorld, sizeMb = 1000): void {
  for (const member of world.members.values())
    Object.assign(member, { sizeBytes: sizeMb * MIB, inUseBytes: 0.4 * sizeMb * MIB });
}

/** Returns the members that are defragmented in the next half minute. */
function defragmented(world: SmallWorld): string[] {
  world.story.length = 0;
  for (let step = 0; step < 30; step += 1) world.step(1_000);
  return world.story.flatMap((line) => /^defragment (.*)/.exec(line)?.[1] ?? []);
}

test('the members above the threshold are defragmented, leader last, and at most once an hour', () => {
  const world = fragmented();
  world.member('etcd-1').inUseBytes = 600 * MIB;
  expect(defragmented(world)).toEqual(['etcd-2', 'etcd-0']);
  fragment(world);
  expect(defragmented(world)).toEqual([]);
  world.nowMs += HOUR_MS;
  expect(defragmented(world)).toHaveLength(3);
});

test.for([
  { what: 'by default', given: { freeShare: 0 }, says: undefined },
  { what: 'for a few megabytes', given: { sizeMb: 100 }, says: undefined },
  { what: 'in a cluster of one', given: { size: 1 }, says: expect.stringContaining('defragment --force') },
  {
    what: 'with a defective etcd',
    given: { etcd: '3.6.17' },
    says: expect.stringContaining('fixed in 3.6.18'),
  },
])('nothing is defragmented $what', ({ given, says }) => {
  const world = fragmented(given);
  expect(defragmented(world)).toEqual([]);
  expect(world.last?.blocked.find(({ code }) => code === 'defragment-waits')?.message).toEqual(says);
});

test('a round waits until every member is healthy', () => {
  const world = fragmented({ size: 5 });
  world.member('etcd-4').up = false;
  expect(defragmented(world)).toEqual([]);
  world.member('etcd-4').up = true;
  expect(defragmented(world)).toHaveLength(5);
});

test('no member is begun outside a window that includes midnight', () => {
  const world = fragmented({ window: { fromMs: 23 * HOUR_MS, untilMs: HOUR_MS } });
  world.until(() => world.story.includes('defragment etcd-1'));
  world.nowMs += 2 * HOUR_MS;
  expect(defragmented(world)).toEqual([]);
  world.nowMs += 21 * HOUR_MS;
  expect(defragmented(world)).toEqual(['etcd-2', 'etcd-0']);
});

test('after a round has failed, the next one waits for a day', () => {
  const world = fragmented();
  world.refuse.add('defragment');
  world.step();
  world.until(() => world.record.space === null, 500, 5_000);
  world.refuse.clear();
  world.nowMs += 23 * HOUR_MS;
  expect(defragmented(world)).toEqual([]);
  world.nowMs += HOUR_MS;
  expect(defragmented(world)).toHaveLength(3);
});
