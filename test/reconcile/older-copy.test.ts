import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { SmallWorld } from './small-world.ts';

/** A healthy cluster, and the records that it had before the first member was started. */
function bootstrapped(): { world: SmallWorld; preparing: ClusterRecord; go: ClusterRecord } {
  const world = new SmallWorld();
  let preparing = world.record;
  let go = world.record;
  for (let step = 0; step < 60 && !world.isWhole(); step += 1) {
    const { phase } = world.record.epoch;
    if (phase === 'preparing' && world.record.seats.length === 3) preparing = world.record;
    if (phase === 'go') go = world.record;
    world.step();
  }
  expect([preparing.seats.length, preparing.epoch.phase, go.epoch.phase]).toEqual([3, 'preparing', 'go']);
  return { world, preparing, go };
}

const clusterIdsOf = (world: SmallWorld) =>
  new Set([...world.members.values()].map(({ identity }) => identity?.clusterId));

describe('an older copy of the record', () => {
  it('taken before bootstrap is rebuilt from the volumes, and nothing is prepared again', () => {
    const { world, preparing } = bootstrapped();
    const before = clusterIdsOf(world);
    world.record = preparing;
    world.story.length = 0;
    world.step();
    world.until(() => world.isWhole());
    expect(world.record.epoch).toMatchObject({
      phase: 'formed',
      source: { kind: 'adopted' },
      number: 1,
      clusterId: [...before][0],
    });
    expect(world.story.filter((line) => /prepare|bootstrap|add|remove/.test(line))).toEqual([]);
    expect(clusterIdsOf(world)).toEqual(before);
  });

  it('taken during bootstrap finds the existing cluster', () => {
    const { world, go } = bootstrapped();
    world.record = go;
    world.step();
    world.until(() => world.isWhole());
    expect(world.record.epoch).toMatchObject({ phase: 'formed', source: { kind: 'bootstrap' } });
  });

  it('taken during a failed bootstrap attempt is rebuilt from the volumes of the next attempt', () => {
    const { world, go } = bootstrapped();
    for (const one of world.members.values()) {
      if (one.identity !== null) one.identity = { ...one.identity, attempt: go.epoch.attempt + 1 };
    }
    world.record = go;
    world.step();
    world.until(() => world.isWhole());
    expect(world.record.epoch).toMatchObject({ source: { kind: 'adopted' }, attempt: go.epoch.attempt + 1 });
  });

  it('gets a higher generation than any that the supervisors have accepted', () => {
    const { world } = bootstrapped();
    for (const one of world.members.values()) one.fence = { epoch: 1, generation: 7 };
    expect(world.record.generation).toBeLessThan(7);
    world.step();
    expect(world.record.generation).toBe(8);
    world.until(() => [...world.members.values()].every(({ fence }) => fence.generation === 8));
  });

  it('adopts a task that was launched after the copy was taken', () => {
    const { world } = bootstrapped();
    const before = world.record;
    const [first] = before.seats;
    const end = { standing: 'ended', state: 'TASK_FAILED', source: '', reason: '', message: '' } as const;
    const over = { kind: 'over', end: { ...end, atMs: 0 }, agentId: first?.agentId ?? '' } as const;
    world.tasks.set(first?.task ?? '', over);
    world.offered.set(first?.id ?? '', { volume: true, complete: true });
    world.until(() => world.record.seats[0]?.task !== first?.task);
    world.until(() => world.isWhole());
    const relaunched = world.record.seats[0]?.task;
    expect(relaunched).not.toBe(first?.task);
    world.record = { ...before, generation: world.record.generation };
    world.offered.clear();
    world.story.length = 0;
    world.step();
    world.until(() => world.isWhole());
    expect(world.record.seats[0]?.task).toBe(relaunched);
    expect(world.story.filter((line) => /kill|launch/.test(line))).toEqual([]);
  });

  it('starts no stopped cluster while an unknown member runs, which may belong to a later epoch', () => {
    const { world } = bootstrapped();
    for (const { slot } of world.record.seats) world.end(slot, 'ended');
    world.tasks.set('etcd-0__later', {
      kind: 'alive',
      state: 'TASK_RUNNING',
      agentId: 'other',
      healthy: true,
    });
    world.story.length = 0;
    for (let step = 0; step < 60; step += 1) world.step(500);
    expect(world.story.filter((line) => line.startsWith('start'))).toEqual([]);
    expect(world.last?.blocked.map(({ code }) => code)).toContain('record-in-doubt');
    world.tasks.delete('etcd-0__later');
    world.until(() => world.isWhole());
  });

  it.for([
    ['on an agent that is gone', 'etcd-0__later', 'gone'],
    ['in a slot without a recorded member', 'etcd-3__unrecorded', 'other'],
  ] as const)('starts a stopped cluster although an unknown task is %s', ([, task, agentId]) => {
    const { world } = bootstrapped();
    for (const { slot } of world.record.seats) world.end(slot, 'ended');
    world.agentsGone.add('gone');
    world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
    world.story.length = 0;
    for (let step = 0; step < 60; step += 1) world.step(500);
    expect(world.story.filter((line) => line.startsWith('start'))).toHaveLength(3);
  });

  it('is not confused with the current record of a new cluster', () => {
    const { world } = bootstrapped();
    expect(world.record).toMatchObject({ generation: 1, epoch: { source: { kind: 'bootstrap' } } });
  });
});
