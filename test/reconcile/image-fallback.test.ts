import { expect, test } from 'vitest';
import { readPin, writePin } from '../../src/protocol/artifact-pin.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { SmallWorld } from './small-world.ts';

const TARBALL = 'a'.repeat(64);
const image = (etcd: string): string =>
  writePin({
    id: `image:etcd-mesos:${etcd}`,
    etcd,
    source: { from: 'image', image: `etcd-mesos:${etcd}`, containerizer: 'mesos' },
    fallbackSha256: TARBALL,
    filesSha256: 'f'.repeat(64),
  });

type Kind = 'image' | 'tarball';
const kindOf = ({ pinned }: Seat): Kind =>
  readPin(pinned.artifact).imageFailure === undefined ? 'image' : 'tarball';

/** The default disk is too small for a copy of the program. */
function cluster(etcd = '3.6.16', diskMb = 1024): SmallWorld {
  const world = new SmallWorld();
  world.clusterVersion = etcd.replace(/\d+$/, '0');
  world.spec = { ...world.spec, artifact: image(etcd), resources: { ...world.spec.resources, diskMb } };
  world.until(() => world.isWhole());
  return world;
}

/** Terminates the task of etcd-1. Returns what was launched until the member ran again, or the first three launches. */
function relaunches(world: SmallWorld, broken: readonly Kind[], state = 'TASK_FAILED'): readonly Kind[] {
  const launched: Kind[] = [];
  world.failing = (seat) => {
    launched.push(kindOf(seat));
    return broken.includes(kindOf(seat));
  };
  world.step(60_000);
  world.end('etcd-1', 'ended', state);
  world.until(() => launched.length === 3 || (launched.length > 0 && world.isWhole()));
  world.step();
  return launched;
}

test('a member that crashed is relaunched from its image', () => {
  expect(relaunches(cluster(), [])).toEqual(['image']);
});

test('a member whose image does not start runs from the tarball, and no update is due', () => {
  const world = cluster();
  const { id } = world.seat('etcd-1');
  expect(relaunches(world, ['image'])).toEqual(['image', 'tarball']);
  expect(world.seat('etcd-1').id).toBe(id);
  expect(readPin(world.seat('etcd-1').pinned.artifact).imageFailure).toBe('ended by the test');
  expect(world.record.rollout).toBeNull();
});

test('a member keeps the tarball after a crash, and tries the image again after a planned restart', () => {
  const world = cluster();
  relaunches(world, ['image']);
  expect(relaunches(world, [])).toEqual(['tarball']);
  expect(relaunches(world, [], 'TASK_KILLED')).toEqual(['image']);
});

test('a denied launch is not blamed on the image', () => {
  const world = cluster();
  world.end('etcd-1', 'never-ran', 'TASK_ERROR', 'REASON_TASK_UNAUTHORIZED');
  const { id, task } = world.seat('etcd-1');
  world.offered.set(id, { volume: true, complete: true });
  world.until(() => world.seat('etcd-1').task !== task);
  expect(kindOf(world.seat('etcd-1'))).toBe('image');
});

test('image and tarball take turns while neither starts', () => {
  expect(relaunches(cluster(), ['image', 'tarball'])).toEqual(['image', 'tarball', 'image']);
});

test('a scheduler without a tarball keeps trying the image', () => {
  const world = cluster();
  world.spec = { ...world.spec, isImageOnly: true };
  expect(new Set(relaunches(world, ['image']))).toEqual(new Set(['image']));
});

test('the tarball never replaces an image if that would downgrade etcd', () => {
  const world = cluster();
  world.spec = { ...world.spec, artifact: image('3.5.30') };
  expect(new Set(relaunches(world, ['image']))).toEqual(new Set(['image']));
  expect(world.seat('etcd-1').pinned.artifact).toBe(image('3.6.16'));
});

test('a replacement on another agent tries the image of its predecessor', () => {
  const world = cluster();
  relaunches(world, ['image']);
  world.spec = { ...world.spec, artifact: image('3.6.17') };
  const { id } = world.seat('etcd-1');
  const replacement = () => world.record.seats.find((seat) => seat.slot === 'etcd-1' && seat.id !== id);
  world.loseAgent('etcd-1');
  world.until(() => replacement() !== undefined);
  expect(replacement()?.pinned.artifact).toBe(image('3.6.16'));
});

test('an upgraded scheduler falls back to the tarball that matches the old image', () => {
  const world = cluster();
  world.spec = {
    ...world.spec,
    artifact: image('3.6.17'),
    kept: new Map([[TARBALL, 'http://scheduler/old']]),
  };
  expect(relaunches(world, ['image'])).toEqual(['image', 'tarball']);
  expect(readPin(world.seat('etcd-1').pinned.artifact).etcd).toBe('3.6.16');
});

test('a failed image does not upgrade etcd to the next minor version', () => {
  const world = cluster('3.5.30');
  world.spec = { ...world.spec, artifact: image('3.6.17') };
  expect(new Set(relaunches(world, ['image']))).toEqual(new Set(['image']));
});

test('after a planned restart, a member returns to the copy on its volume if its image still fails', () => {
  const world = cluster('3.5.30', 6656);
  relaunches(world, ['image']);
  world.spec = { ...world.spec, artifact: image('3.6.17') };
  expect(relaunches(world, ['image'], 'TASK_KILLED')).toEqual(['image', 'tarball']);
  expect(readPin(world.seat('etcd-1').pinned.artifact).etcd).toBe('3.5.30');
});

test('a failed image does not upgrade etcd to the next minor version if the volume has no copy either', () => {
  const world = cluster('3.5.30', 6656);
  world.spec = { ...world.spec, artifact: image('3.6.17') };
  world.failing = () => true;
  world.end('etcd-1', 'ended');
  world.until(() => kindOf(world.seat('etcd-1')) === 'tarball');
  const { task } = world.seat('etcd-1');
  const end = { state: 'TASK_FAILED', standing: 'ended', source: 'SOURCE_EXECUTOR', reason: '' } as const;
  const message = 'Command exited with status 11';
  world.tasks.set(task, { kind: 'over', agentId: null, end: { ...end, message, atMs: world.nowMs } });
  world.until(() => world.seat('etcd-1').task !== task);
  expect(world.seat('etcd-1').pinned.artifact).toBe(image('3.5.30'));
});

test.each([true, false])(
  'a wrong image can be corrected before the cluster forms (image only: %s)',
  (isImageOnly) => {
    const world = new SmallWorld();
    world.spec = { ...world.spec, artifact: image('3.6.99'), isImageOnly };
    world.failing = (seat) => readPin(seat.pinned.artifact).etcd === '3.6.99';
    world.until(() => world.record.seats.length === 3);
    for (const { slot } of world.record.seats) world.end(slot, 'ended');
    world.until(() => world.record.seats.some((seat) => seat.quickEnds > 1));
    world.spec = { ...world.spec, artifact: image('3.6.17') };
    world.until(() => world.isWhole());
    expect(world.record.seats.map((seat) => seat.pinned.artifact)).toEqual(Array(3).fill(image('3.6.17')));
  },
);
