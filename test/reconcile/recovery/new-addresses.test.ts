import { expect, test } from 'vitest';
import { RecoveryWorld } from './recovery-world.ts';

/** Mesos offers the members' volumes at other addresses. These could be clones. */
function renumbered(tasks: 'unreachable' | 'ended', ...slots: readonly string[]): RecoveryWorld {
  const world = new RecoveryWorld();
  world.offersFit = false;
  if (tasks === 'unreachable') world.cutOff(...slots);
  else for (const slot of slots) world.end(slot, 'ended');
  for (const [at, slot] of slots.entries())
    world.offered.set(world.seat(slot).id, { volume: true, complete: false, elsewhere: `10.9.9.${at}` });
  return world;
}

/** Returns the seats that are to be launched at a new address within the next seconds. */
function followedBy(world: RecoveryWorld): readonly string[] {
  const wants = Array.from({ length: 15 }, () => world.step(1_000).wants).flat();
  return [
    ...new Set(wants.flatMap((want) => (want.kind === 'relaunch' && want.isElsewhere ? want.seat : []))),
  ];
}

test('the offer of a volume does not count as evidence that its member has stopped', () => {
  const world = renumbered('unreachable', 'etcd-1', 'etcd-2');
  expect(followedBy(world)).toEqual([]);
  expect(world.record.recovery).toBeNull();
  expect(world.approve().outcome).toBe('refused');
  expect(world.approve({ hostsOff: ['host-2', 'host-3'] }).outcome).toBe('done');
  expect(followedBy(world)).toEqual(['seat-2', 'seat-3']);
});

test('a disk is not followed while its member answers at the old address', () => {
  const world = renumbered('ended', 'etcd-1', 'etcd-2');
  world.addresses.set('host-2', 'answers');
  expect(followedBy(world)).toEqual(['seat-3']);
});

test('a disk is not followed while the cluster has a quorum', () => {
  const world = renumbered('ended', 'etcd-2');
  expect(followedBy(world)).toEqual([]);
});
