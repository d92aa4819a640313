import { expect, test } from 'vitest';
import { SmallWorld } from './small-world.ts';

function worldWithoutFiles(size: number, slots: readonly string[]) {
  const world = new SmallWorld(size);
  world.nameShares = true;
  world.until(() => world.isWhole() && world.record.seats.every(({ nameTask }) => nameTask !== null));
  world.story.length = 0;

  const members = slots.map((slot) => world.member(slot));
  for (const member of members) member.lostFiles = 'its WAL is gone';
  return { world, members };
}

test.for([[['etcd-0']], [['etcd-0', 'etcd-1', 'etcd-2']]] as const)(
  'if all of %j have lost their files, each serves until its successor has joined',
  ([slots]) => {
    const { world, members } = worldWithoutFiles(slots.length, slots);
    world.step();
    expect(world.last?.health).toMatchObject({
      state: 'degraded',
      healthyVoters: 0,
      votersWithoutFiles: slots.length,
    });

    world.until(() => {
      const voting = members.filter(({ memberId }) => world.voters().includes(memberId ?? ''));
      expect(voting.every(({ up, phase }) => up && phase === 'running')).toBe(true);
      expect(world.voters().length).toBeGreaterThanOrEqual(Math.max(1, slots.length - 1));
      return world.isWhole();
    }, 300);
    expect(world.story.filter((line) => line.startsWith('member-add'))).toHaveLength(slots.length);
  },
);

test('while there is no room, it keeps its DNS name, and no member is stopped', () => {
  const { world } = worldWithoutFiles(3, ['etcd-1']);
  world.offersFit = false;
  for (let step = 0; step < 10; step += 1) world.step();
  expect(world.story).toEqual([]);

  const command = { kind: 'pod', by: 'operator' } as const;
  for (const verb of ['restart', 'pause'] as const) {
    expect(String(world.tell({ ...command, verb, slot: 'etcd-1', force: true }).message)).toContain(
      'could not start again',
    );
    expect(String(world.tell({ ...command, verb, slot: 'etcd-0', force: false }).message)).toContain(
      'etcd-1 has lost files',
    );
  }
  expect(world.record.disruption).toBeNull();
});

test('a member whose files come back keeps its seat', () => {
  const { world, members } = worldWithoutFiles(3, ['etcd-1']);
  world.offersFit = false;
  world.step();

  for (const member of members) member.lostFiles = undefined;
  world.until(() => world.isWhole());
  expect(world.story).toEqual([]);
});
