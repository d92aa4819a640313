import { describe, expect, it } from 'vitest';
import { newEpoch } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { type SmallMember, SmallWorld } from './small-world.ts';

function wholeWorld(size = 3, storage: Seat['storage'] = 'persistent'): SmallWorld {
  const world = new SmallWorld(size);
  world.storage = storage;
  world.until(() => world.isWhole());
  return world;
}

/** Terminates every task and reduces the cluster record to the information in the reservation labels. */
function forget(world: SmallWorld): void {
  const { seats, leaving } = world.record;
  const found = [...seats, ...leaving.map(({ seat }) => seat)];
  world.record = {
    ...world.record,
    epoch: {
      ...newEpoch({ number: 1, attempt: 1, token: 'not-read-yet', openedAtMs: 0 }),
      source: { kind: 'adopted' },
      phase: 'adopting',
    },
    seats: found.map((seat) => ({ ...seat, data: null, lost: null, taskEnd: null, quickEnds: 0 })),
    leaving: [],
    intent: null,
  };
  for (const seat of found) end(world, seat);
  world.maintenance.clear();
  world.refuse.clear();
  world.story.length = 0;
  world.last = null;
}

function end(world: SmallWorld, seat: Seat): void {
  const over = { standing: 'ended', source: 'SOURCE_EXECUTOR', reason: '', message: '' } as const;
  const taskEnd = { ...over, state: 'TASK_KILLED', atMs: world.nowMs };
  world.tasks.set(seat.task, { kind: 'over', end: taskEnd, agentId: seat.agentId });
  member(world, seat.id).up = false;
  if (seat.storage === 'persistent') world.offered.set(seat.id, { volume: true, complete: true });
}

function keepRunning(world: SmallWorld, { id, task, agentId }: Seat): void {
  world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
  world.offered.delete(id);
  member(world, id).up = true;
}

function member(world: SmallWorld, seat: string): SmallMember {
  const found = world.members.get(seat);
  if (found === undefined) throw new Error(`${seat} never ran`);
  return found;
}

/** Makes the volume look as if etcd had never been started on it. */
function unstart(one: SmallMember): void {
  one.phase = 'prepared';
  one.memberId = null;
  if (one.identity !== null) {
    one.identity = { ...one.identity, started: false, clusterId: null, memberId: null };
  }
}

function steps(world: SmallWorld, count: number, elapsedMs = 500): void {
  for (let step = 0; step < count; step += 1) world.step(elapsedMs);
}

function codes(world: SmallWorld): readonly string[] {
  return world.last?.blocked.map(({ code }) => code) ?? [];
}

function did(world: SmallWorld, what: string): readonly string[] {
  return world.story.filter((line) => line.startsWith(what));
}

describe('the slots of an adopted cluster', () => {
  const GAP = ['etcd-2', 'etcd-3', 'etcd-4'];

  /** Five members have become the three with the highest numbers. Returns a seat that they had to leave behind. */
  function withGap(): { readonly world: SmallWorld; readonly former: Seat } {
    const world = wholeWorld(5);
    const former = world.seat('etcd-0');
    world.loseAgent('etcd-0');
    world.loseAgent('etcd-1');
    world.spec = { ...world.spec, size: 3 };
    world.until(() => world.record.size === 3 && world.isWhole(), 200);
    return { world, former };
  }

  function forgetSlots(world: SmallWorld, option: number | null): void {
    forget(world);
    const { slots: _, ...record } = world.record;
    world.record = { ...record, size: option ?? 3, sizeOption: null, scaling: null };
    world.spec = { ...world.spec, size: option };
  }

  it.each([3, null])('cover all members if --cluster-size is %s', (option) => {
    const world = wholeWorld(5);
    forgetSlots(world, option);
    world.until(() => world.isWhole());

    expect(world.record).toMatchObject({ size: 5, sizeOption: 3 });
    expect(did(world, 'member-remove')).toEqual([]);
  });

  it('keep their gap', () => {
    const { world } = withGap();
    forgetSlots(world, 3);
    world.until(() => world.isWhole());

    expect(world.record).toMatchObject({ size: 3, sizeOption: null, slots: GAP });
    expect([...did(world, 'member-remove'), ...did(world, 'place')]).toEqual([]);
  });

  it('include a listed member that was not found', () => {
    const { world } = withGap();
    forgetSlots(world, 3);
    world.record = { ...world.record, seats: world.record.seats.filter(({ slot }) => slot !== 'etcd-4') };
    world.until(() => world.record.epoch.voters !== undefined, 60, 500);
    expect(world.record).toMatchObject({ size: 3, slots: GAP });

    world.until(() => world.isWhole(), 200, 1_000);
    expect(world.listed.map(({ name }) => name).sort()).toEqual(GAP);
  });

  it('grow to the member list if only a majority was found', () => {
    const world = wholeWorld(5);
    forgetSlots(world, 3);
    world.record = { ...world.record, seats: world.record.seats.slice(0, 3) };
    world.until(() => world.record.epoch.voters !== undefined, 60, 500);

    expect(world.record).toMatchObject({ size: 5, sizeOption: 3 });
    expect(did(world, 'member-remove')).toEqual([]);
  });

  it('get no successors for members that know of their removal', () => {
    const world = wholeWorld(5);
    const running = world.record.seats;
    world.spec = { ...world.spec, size: 3 };
    world.until(() => world.voters().length === 3);
    world.record = { ...world.record, seats: running, leaving: [] };
    forgetSlots(world, 3);
    for (const seat of running) keepRunning(world, seat);
    world.until(() => world.record.epoch.voters !== undefined && world.isWhole(), 200, 500);

    expect([world.record.size, did(world, 'place')]).toEqual([3, []]);
  });

  it('leave out the volume of a member that a scale-down has removed', () => {
    const { world, former } = withGap();
    world.agentsGone.clear();
    world.record = { ...world.record, leaving: [{ seat: former, reason: 'surplus', sinceMs: 0 }] };
    forgetSlots(world, 3);
    world.until(() => world.record.epoch.voters !== undefined && world.isWhole(), 200, 500);

    expect(world.record).toMatchObject({ size: 3, sizeOption: null, slots: GAP });
    expect(did(world, 'member-add')).toEqual([]);
  });
});

describe('seats whose record was lost', () => {
  it('matching volumes are adopted without reserving or preparing a seat', () => {
    const world = wholeWorld();
    const before = world.record;
    forget(world);
    world.until(() => world.isWhole());
    const { attempt, token, clusterId } = before.epoch;
    expect(world.record.epoch).toMatchObject({ phase: 'formed', attempt, token, clusterId });
    expect(world.record.seats.map((seat) => seat.data?.memberId)).toEqual(
      before.seats.map((seat) => seat.data?.memberId),
    );
    expect([...did(world, 'prepare'), ...did(world, 'place')]).toEqual([]);
  });

  it('adoption picks a higher generation than any supervisor has accepted', () => {
    const world = wholeWorld();
    forget(world);
    member(world, 'seat-2').fence = { epoch: 1, generation: 7 };
    world.until(() => world.isWhole());
    expect(world.record.generation).toBe(8);
  });

  it('no member starts while the volumes contradict each other', () => {
    const world = wholeWorld();
    forget(world);
    const odd = member(world, 'seat-3');
    if (odd.identity !== null) odd.identity = { ...odd.identity, clusterId: 'c2' };
    steps(world, 60);
    expect(codes(world)).toContain('adoption-contradiction');
    expect(world.last?.blocked.find(({ code }) => code === 'adoption-contradiction')?.message).toContain(
      'c2 on etcd-2 on host-3',
    );
    expect([...did(world, 'start'), ...did(world, 'prepare'), ...did(world, 'place')]).toEqual([]);
  });

  it('members of an earlier epoch than a reservation’s never start, and become old disks on an operator’s word', () => {
    const world = wholeWorld();
    forget(world);
    world.record = { ...world.record, epoch: { ...world.record.epoch, number: 2 } };
    steps(world, 60);
    expect(world.last?.blocked[0]?.message).toContain(
      'only members of epoch 1, but the cluster has reached epoch 2',
    );
    expect(did(world, 'start')).toEqual([]);
    world.spec = { ...world.spec, adoptsMinority: true };
    world.until(() => world.record.outage !== null);
    expect(world.record).toMatchObject({ epoch: { number: 2, phase: 'formed' }, recovery: null });
    expect(world.record.oldDisks).toHaveLength(3);
    expect(did(world, 'start')).toEqual([]);
  });

  it('adoption waits until a quorum of the members is found', () => {
    const world = wholeWorld();
    forget(world);
    world.record = { ...world.record, seats: world.record.seats.slice(0, 1) };
    steps(world, 60);
    expect(codes(world)).toContain('adoption-incomplete');
    expect([...did(world, 'start'), ...did(world, 'prepare'), ...did(world, 'place')]).toEqual([]);
  });

  it('the only remaining member is started to read the member list', () => {
    const world = wholeWorld();
    world.listed = world.listed.slice(0, 1);
    forget(world);
    for (const seat of ['seat-2', 'seat-3']) member(world, seat).phase = 'removed';
    world.until(() => world.record.epoch.phase === 'formed');
    expect(did(world, 'start')).toEqual([expect.stringContaining('start etcd-0')]);
  });

  it('a running minority of the slots is adopted if its members are a quorum', () => {
    const world = wholeWorld();
    world.listed = world.listed.slice(0, 1);
    forget(world);
    keepRunning(world, world.seat('etcd-0'));
    for (const seat of world.record.seats.slice(1)) world.agentsGone.add(seat.agentId);
    world.until(() => world.isWhole(), 200);
    expect(world.record.epoch).toMatchObject({ phase: 'formed', clusterId: 'c1' });
  });

  it('a running cluster is adopted without a restart, and a member that it does not list is replaced', () => {
    const world = wholeWorld();
    const running = world.record.seats.slice(0, 2);
    world.listed = world.listed.slice(0, 2);
    forget(world);
    for (const seat of running) keepRunning(world, seat);
    world.until(() => world.isWhole(), 200);
    expect(world.record.seats.map(({ id }) => id)).toEqual(['seat-1', 'seat-2', 'seat-4']);
    expect([did(world, 'relaunch'), did(world, 'start')]).toEqual([
      ['relaunch etcd-2'],
      [expect.stringContaining('etcd-2')],
    ]);
  });

  it('a minority that was found running is adopted without a quorum, so that it can be recovered', () => {
    const world = wholeWorld();
    forget(world);
    world.record = { ...world.record, seats: world.record.seats.slice(0, 1) };
    keepRunning(world, world.seat('etcd-0'));
    steps(world, 60);
    expect([world.record.epoch.phase, world.record.outage?.quorum]).toEqual(['formed', expect.any(String)]);
    expect(world.last?.outlook?.notFound).toEqual(['etcd-1', 'etcd-2']);
  });

  it('the few members of a recovered cluster are started, and adopted once they are a quorum', () => {
    const world = wholeWorld(5);
    world.listed = world.listed.slice(0, 2);
    forget(world);
    world.record = { ...world.record, seats: world.record.seats.slice(0, 2) };
    for (const one of world.members.values()) one.identity &&= { ...one.identity, epoch: 2 };
    world.until(() => world.record.epoch.phase === 'formed', 60, 500);
    expect(world.record.epoch.number).toBe(2);
  });

  it('are started to read the member list if the others never had a member', () => {
    const world = wholeWorld();
    world.listed = world.listed.slice(0, 1);
    forget(world);
    world.spec = { ...world.spec, size: 1 };
    world.record = { ...world.record, sizeOption: 1, seats: world.record.seats.slice(0, 2) };
    unstart(member(world, 'seat-2'));
    world.until(() => world.record.epoch.phase === 'formed');
    expect(did(world, 'start')).toEqual([expect.stringContaining('start etcd-0')]);
  });

  it('adoption expects as many members as --cluster-size specifies', () => {
    const world = wholeWorld(1);
    forget(world);
    world.record = { ...world.record, size: 3 };
    world.spec = { ...world.spec, size: 3 };
    steps(world, 60);
    expect(codes(world)).toContain('adoption-incomplete');
    world.spec = { ...world.spec, size: 1 };
    world.until(() => world.isWhole());
    expect(world.record.scaling).toBeNull();
  });

  it('are started without an unresponsive seat, which is never prepared again', () => {
    const world = wholeWorld();
    forget(world);
    world.offered.delete('seat-3');
    world.until(() => world.record.epoch.phase === 'formed', 60, 500);
    expect(world.record.seats[2]?.data).toMatchObject({ started: true });
    world.until(() => world.last?.health.healthyVoters === 2);
    world.offered.set('seat-3', { volume: true, complete: true });
    world.until(() => world.isWhole());
    expect(did(world, 'prepare')).toEqual([]);
  });

  it('are started to read the cluster ID if no volume has it', () => {
    const world = wholeWorld();
    forget(world);
    for (const one of world.members.values()) {
      if (one.identity !== null) one.identity = { ...one.identity, clusterId: null };
    }
    world.until(() => world.isWhole());
    expect(world.record.epoch).toMatchObject({ phase: 'formed', clusterId: 'c1' });
  });

  it('unused volumes are prepared for a new cluster', () => {
    const world = wholeWorld();
    const { attempt } = world.record.epoch;
    forget(world);
    world.listed = [];
    for (const one of world.members.values()) unstart(one);
    world.until(() => world.isWhole());
    expect(world.record.epoch).toMatchObject({ phase: 'formed', attempt: attempt + 1 });
    expect(did(world, 'place')).toEqual([]);
  });

  it('are waited for even if all are lost, unless --bootstrap=new requests an empty cluster', () => {
    const world = wholeWorld();
    forget(world);
    for (const seat of world.record.seats) world.agentsGone.add(seat.agentId);
    steps(world, 60);
    expect(world.last?.blocked).toContainEqual(
      expect.objectContaining({ code: 'adopting', message: expect.stringContaining('--bootstrap=new') }),
    );
    expect(did(world, 'place')).toEqual([]);
    world.spec = { ...world.spec, beginsAnew: true };
    world.listed = [];
    world.until(() => world.isWhole());
    expect(world.record.epoch.phase).toBe('formed');
  });

  it('are not prepared for a new cluster while one of their volumes cannot be read', () => {
    const world = wholeWorld();
    forget(world);
    for (const one of world.members.values()) unstart(one);
    member(world, 'seat-1').dataProblem = 'corrupt';
    steps(world, 60);
    expect(codes(world)).toContain('adoption-contradiction');
    expect([...did(world, 'start'), ...did(world, 'prepare')]).toEqual([]);
  });

  it('a pending addition gives way to the removal of a dead voter whose seat was not found', () => {
    const world = wholeWorld(5);
    forget(world);
    world.listed = world.listed.slice(0, 4);
    member(world, 'seat-5').phase = 'removed';
    world.record = { ...world.record, seats: world.record.seats.filter(({ id }) => id !== 'seat-4') };
    const dead = member(world, 'seat-4').memberId;
    world.refuse.add('member-add');
    world.until(() => world.record.intent?.reason === 'the slot has no member', 200);
    world.until(() => world.listed.every(({ id }) => id !== dead), 400, 1_000);
    world.refuse.clear();
    world.until(() => world.isWhole(), 200);
  });

  it('are replaced if the cluster has removed their member', () => {
    const world = wholeWorld();
    forget(world);
    const removed = member(world, 'seat-3');
    removed.phase = 'removed';
    world.listed = world.listed.filter(({ id }) => id !== removed.memberId);
    world.until(() => world.isWhole(), 200);
    expect(world.record.seats.map(({ id }) => id)).not.toContain('seat-3');
    expect(world.voters()).toHaveLength(3);
  });
});

it('releases the unused seats of a slot, however many come before the one that has the member', () => {
  const world = wholeWorld(1);
  const [held] = world.record.seats as [Seat];
  const unused = ['a', 'b'].map((id) => ({
    ...held,
    id,
    task: `task-${id}`,
    host: `host-${id}`,
    data: null,
  }));
  world.record = { ...world.record, seats: [...unused, held] };
  world.step();
  expect(world.record.seats.map(({ id }) => id)).toEqual([held.id]);
});

describe('two seats of one slot, whose record was lost,', () => {
  /** Moves the only member to another agent, while supervisors reject orders of this kind. */
  function moveUntil(kind: string, done: (world: SmallWorld) => boolean): SmallWorld {
    const world = wholeWorld(1);
    world.refuse.add(kind);
    world.maintenance.set(world.seat('etcd-0').agentId, world.nowMs);
    world.until(() => done(world));
    return world;
  }
  const isRunning = (world: SmallWorld) => world.members.get('seat-2')?.phase === 'running';
  const expectWhole = (world: SmallWorld) => {
    world.until(() => world.isWhole(), 200);
    expect(world.voters()).toHaveLength(1);
    expect(world.record.seats).toHaveLength(1);
  };

  it('are reduced to the one that was started, if the other was only prepared', () => {
    const world = moveUntil('member-add', (world) => world.members.get('seat-2')?.phase === 'prepared');
    forget(world);
    expectWhole(world);
    expect(world.record.seats[0]?.id).toBe('seat-1');
  });

  it('complete the replacement if the successor was added but not started', () => {
    const world = moveUntil('start', (world) => world.listed.length === 2);
    forget(world);
    expectWhole(world);
    expect(world.record.seats[0]?.id).toBe('seat-2');
  });

  it('complete the replacement if the successor is a learner', () => {
    const world = moveUntil('member-promote', isRunning);
    forget(world);
    world.notServingMs = 10_000;
    expectWhole(world);
    expect(world.record.seats[0]?.id).toBe('seat-2');
  });

  it('two voters in one slot are both started, then one is removed', () => {
    const world = moveUntil('member-remove', (world) => world.voters().length === 2);
    forget(world);
    world.notServingMs = 10_000;
    expectWhole(world);
  });

  it('are started longest log first, and the removed member is never started', () => {
    const world = moveUntil('nothing', (world) => world.record.leaving.length > 0);
    forget(world);
    const [removed, stays] = [member(world, 'seat-1'), member(world, 'seat-2')];
    removed.phase = 'stopped';
    removed.floor = { term: '2', index: '100' };
    stays.floor = { term: '3', index: '9' };
    world.notServingMs = 10_000;
    expectWhole(world);
    expect(removed.phase).toBe('stopped');
    expect(world.record.seats[0]?.id).toBe('seat-2');
  });

  it('a slot gets a third seat if one member was removed and the other lost its data', () => {
    const world = wholeWorld();
    const removed = member(world, 'seat-3');
    removed.dataProblem = 'data-rolled-back';
    world.refuse.add('member-promote');
    world.until(() => world.members.get('seat-4')?.phase === 'running');
    forget(world);
    Object.assign(removed, { phase: 'stopped', dataProblem: null });
    Object.assign(member(world, 'seat-4'), { phase: 'failed', dataProblem: 'data-missing' });
    world.until(() => world.isWhole(), 200);
    expect(removed.phase).toBe('stopped');
    expect(world.record.seats.map(({ id }) => id)).toEqual(['seat-1', 'seat-2', 'seat-5']);
  });

  it('wait for an unresponsive seat until it is declared lost', () => {
    const world = moveUntil('member-promote', isRunning);
    forget(world);
    world.listed = world.listed.filter(({ isLearner }) => !isLearner);
    world.offered.delete('seat-2');
    steps(world, 60);
    expect(codes(world)).toContain('member-in-doubt');
    expect(did(world, 'start')).toEqual([]);
    world.until(() => world.isWhole() || world.record.leaving.length > 0, 400, 1_000);
    world.agentsGone.add('agent-2');
    expectWhole(world);
    expect(world.record.seats[0]?.id).toBe('seat-1');
  });
});

describe('data in sandboxes, whose record was lost,', () => {
  it('is adopted while its tasks run, and members whose tasks have ended are replaced', () => {
    const world = wholeWorld(3, 'sandbox');
    const running = world.record.seats.slice(0, 2);
    forget(world);
    for (const seat of running) keepRunning(world, seat);
    world.until(() => world.isWhole(), 400, 500);
    expect(world.record.seats.map(({ id }) => id).sort()).toEqual(['seat-1', 'seat-2', 'seat-4']);
    expect(did(world, 'relaunch')).toEqual([]);
  });
});
