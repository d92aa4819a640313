import { describe, expect, test } from 'vitest';
import { tarballId, writePin } from '../../src/protocol/artifact-pin.ts';
import type { Seat, TaskEnd } from '../../src/protocol/record/seat.ts';
import { keepsFailing } from '../../src/reconcile/recovery/fates.ts';
import { hasVolumeCopy } from '../../src/reconcile/versions/volume-copy.ts';
import { SmallWorld } from './small-world.ts';

const tarball = (digit: string, etcd = '3.6.17'): string =>
  writePin({
    id: tarballId(digit.repeat(64)),
    etcd,
    source: { from: 'scheduler' },
    filesSha256: digit.repeat(64),
  });
const KILLED: TaskEnd = {
  state: 'TASK_FAILED',
  standing: 'ended',
  source: 'SOURCE_EXECUTOR',
  reason: '',
  message: 'Command terminated with signal Killed',
  atMs: 0,
};

function cluster(): SmallWorld {
  const world = new SmallWorld();
  world.clusterVersion = '3.6.0';
  world.spec = {
    ...world.spec,
    artifact: tarball('a'),
    resources: { ...world.spec.resources, diskMb: 6656 },
  };
  world.until(() => world.isWhole());
  return world;
}

const exited = (status: number): TaskEnd => ({ ...KILLED, message: `Command exited with status ${status}` });

test.for<[string, Partial<Seat>, readonly string[]]>([
  ['was killed', {}, ['a']],
  ['never prepared the volume', { data: null }, []],
  ['found damaged files', { taskEnd: exited(11) }, []],
  ['could not be fetched', { taskEnd: { ...KILLED, reason: 'REASON_CONTAINER_LAUNCH_FAILED' } }, ['a', 'b']],
  ['fetched the wrong bytes', { taskEnd: exited(9) }, ['a', 'b']],
])('which tarballs are looked for on the volume after a task that %s', ([, changes, expected]) => {
  const seat = { ...cluster().seat('etcd-1'), taskEnd: KILLED, ...changes };
  const isTried = (digit: string) => hasVolumeCopy(seat, { ...seat.pinned, artifact: tarball(digit) });
  expect(['a', 'b'].filter(isTried)).toEqual(expected);
});

test('a missing copy is not a failed launch, so the download follows without a delay', () => {
  const world = cluster();
  const { task } = world.seat('etcd-1');
  world.end('etcd-1', 'ended');
  world.tasks.set(task, { kind: 'over', agentId: null, end: exited(11) });
  world.until(() => world.seat('etcd-1').task !== task);
  expect(world.seat('etcd-1').quickEnds).toBe(0);
});

test('a member keeps its version although the scheduler lacks the tarball, until the copy is damaged', () => {
  const world = cluster();
  world.spec = { ...world.spec, artifact: tarball('b') };
  const relaunchedAfter = (message: string): string => {
    const { task } = world.seat('etcd-1');
    world.end('etcd-1', 'ended');
    world.tasks.set(task, { kind: 'over', agentId: null, end: { ...KILLED, message } });
    world.until(() => world.seat('etcd-1').task !== task && world.isWhole());
    return world.seat('etcd-1').pinned.artifact;
  };
  expect(relaunchedAfter(KILLED.message)).toBe(tarball('a'));
  expect(relaunchedAfter('Command exited with status 11')).toBe(tarball('b'));
});

describe('a member whose copy is unusable, and whose tarball the scheduler lacks and cannot replace', () => {
  function failToFindCopy(world: SmallWorld): void {
    const { task } = world.seat('etcd-1');
    world.end('etcd-1', 'ended');
    world.tasks.set(task, { kind: 'over', agentId: null, end: { ...exited(11), atMs: world.nowMs } });
    world.step();
  }
  function blocked(): SmallWorld {
    const world = cluster();
    world.spec = { ...world.spec, artifact: tarball('b', '3.5.30') };
    failToFindCopy(world);
    return world;
  }

  test('tries the copy again after a minute', () => {
    const world = blocked();
    world.step(59_000);
    expect(world.last?.blocked.map(({ code }) => code)).toContain('artifact-missing');
    expect(world.seat('etcd-1').launches).toBe(1);
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1')).toMatchObject({ launches: 2, pinned: { artifact: tarball('a') } });
  });

  test('counts each attempt as a failed launch, so that a recovery does not wait for it forever', () => {
    const world = blocked();
    for (let attempt = 1; attempt <= 4; attempt += 1) {
      world.step(60_000);
      expect(world.seat('etcd-1').launches).toBe(1 + attempt);
      failToFindCopy(world);
    }
    expect(keepsFailing(world.seat('etcd-1'))).toBe(true);
  });
});
