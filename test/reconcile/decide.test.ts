import { describe, expect, it } from 'vitest';
import { readPin, tarballId, writePin } from '../../src/protocol/artifact-pin.ts';
import { peerUrlOf } from '../../src/protocol/launch.ts';
import type { Want } from '../../src/reconcile/decision.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

/** Returns a pass's requests for offers, excluding name tasks. */
function placesWanted(world: SmallWorld): readonly Want[] {
  return world.step().wants.filter((want) => want.kind !== 'name');
}

describe('bootstrap', () => {
  it.each([1, 3, 5])('starts all %i members together once they are prepared', (size) => {
    const world = new SmallWorld(size);
    world.until(() => world.isWhole());
    const starts = world.story.filter((line) => line.startsWith('start '));
    expect(starts).toHaveLength(size);
    expect(world.story.filter((line) => line.startsWith('member-'))).toEqual([]);
    expect(world.record.epoch).toMatchObject({ phase: 'formed', clusterId: 'c1', attempt: 1 });
    expect(world.record.seats.every((seat) => seat.data?.memberId !== null)).toBe(true);
  });

  it('stores the `go` phase before starting any member', () => {
    const world = new SmallWorld();
    world.until(() => {
      const decision = world.step();
      const starting = decision.actions.some(
        (action) => action.kind === 'order' && action.body.kind === 'start',
      );
      if (starting) expect(decision.record.epoch.phase).not.toBe('preparing');
      return starting;
    });
    expect(world.record.seats.every((seat) => seat.data?.started === true)).toBe(true);
  });

  it('starts with a quorum after --bootstrap-window, and adds the others as learners', () => {
    const world = new SmallWorld();
    world.step();
    const late = world.member('etcd-2');
    late.up = false;
    const startMs = world.nowMs;
    world.until(() => world.record.epoch.phase === 'formed', 100);
    expect(world.record.epoch.members.map((member) => member.slot)).toEqual(['etcd-0', 'etcd-1']);
    expect(world.nowMs - startMs).toBeGreaterThanOrEqual(world.spec.bootstrapWindowMs);
    late.up = true;
    world.until(() => world.isWhole());
    expect(world.voters()).toHaveLength(3);
    expect(world.story.slice(-3)).toEqual([
      'member-add etcd-0',
      expect.stringMatching(/^start etcd-2/),
      expect.stringMatching(/^member-promote etcd-0/),
    ]);
  });

  it('starts the founder with the lowest peer URL before the others', () => {
    const world = new SmallWorld();
    world.servePeers = false;
    world.until(() => world.story.some((line) => line.startsWith('start ')));
    for (let step = 0; step < 5; step += 1) world.step();
    const first = world.record.seats.toSorted((left, right) =>
      peerUrlOf(left) < peerUrlOf(right) ? -1 : 1,
    )[0];
    const started = world.story.filter((line) => line.startsWith('start ')).map((line) => line.split(' ')[1]);
    expect(started).toEqual([first?.slot]);
    world.member(first?.slot ?? '').servesPeers = true;
    world.step();
    expect(world.story.filter((line) => line.startsWith('start '))).toHaveLength(3);
  });

  it('starts the other founders after 3 s even if the first does not serve its peers', () => {
    const world = new SmallWorld();
    world.servePeers = false;
    const beganMs = world.nowMs;
    world.until(() => world.isWhole(), 60);
    expect(world.nowMs - beganMs).toBeGreaterThanOrEqual(3_000);
  });

  it('starts no etcd while fewer than a quorum of the members are prepared', () => {
    const world = new SmallWorld();
    world.step();
    world.member('etcd-1').up = false;
    world.member('etcd-2').up = false;
    for (let step = 0; step < 100; step += 1) world.step(1000);
    expect(world.record.epoch.phase).toBe('preparing');
    expect(world.last?.blocked.map((one) => one.code)).toContain('forming');
  });

  it('rejects an etcd version with a serious defect, and continues with a fixed version', () => {
    const of = (digit: string, etcd: string): string =>
      writePin({ id: tarballId(digit.repeat(64)), etcd, source: { from: 'scheduler' } });
    const world = new SmallWorld();
    world.spec = { ...world.spec, artifact: of('a', '3.6.2') };
    for (let step = 0; step < 100; step += 1) world.step(1000);
    expect(world.record.epoch.phase).toBe('preparing');
    const refused = world.last?.blocked.find(({ code }) => code === 'etcd-refused')?.message;
    expect(refused).toMatch(
      /^cannot start the cluster: etcd 3\.6\.2 .*#20340.* use 3\.6\.4 or a later 3\.6 release$/,
    );
    world.spec = { ...world.spec, artifact: of('b', '3.6.16') };
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ pinned }) => readPin(pinned.artifact).etcd)).toEqual(
      Array.from({ length: 3 }, () => '3.6.16'),
    );
  });

  it('retries with a new token if a majority of the founders is lost', () => {
    const world = new SmallWorld();
    world.refuse.add('start');
    world.until(() => world.record.epoch.phase === 'go');
    const { token } = world.record.epoch;
    world.loseAgent('etcd-0');
    world.loseAgent('etcd-1');
    world.step();
    expect(world.record.epoch).toMatchObject({ phase: 'preparing', attempt: 2 });
    expect(world.record.epoch.token).not.toBe(token);
    world.refuse.clear();
    world.until(() => world.isWhole());
    expect(world.record.seats).toHaveLength(3);
  });

  it('replaces a founder whose volume was wiped, and never reuses the volume', () => {
    const world = new SmallWorld();
    world.refuse.add('start');
    world.until(() => world.record.epoch.phase === 'go');
    const blank = world.member('etcd-2');
    blank.identity = null;
    blank.phase = 'idle';
    world.refuse.clear();
    world.story.length = 0;
    world.until(() => world.isWhole());
    expect(blank.identity).toBeNull();
    expect(world.record.seats.find((seat) => seat.id === blank.seat.id)).toBeUndefined();
    expect(world.voters()).toHaveLength(3);
  });
});

describe('L1: a member whose task has ended, while its agent and volume exist,', () => {
  it('a member is relaunched on the same seat with the same data', () => {
    const world = wholeWorld();
    const { seat, memberId } = world.member('etcd-1');
    world.end('etcd-1', 'ended');
    world.step();
    world.until(() => world.isWhole());
    expect(world.story).toEqual(['relaunch etcd-1', expect.stringMatching(/^start etcd-1/)]);
    expect(world.seat('etcd-1')).toMatchObject({ id: seat.id, launches: 2 });
    expect(world.seat('etcd-1').task).not.toBe(seat.task);
    expect(world.member('etcd-1').memberId).toBe(memberId);
  });

  it('relaunching all terminated tasks restores the quorum', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-0', 'etcd-1', 'etcd-2']) world.end(slot, 'ended');
    world.step();
    world.until(() => world.isWhole());
    expect(world.story.filter((line) => line.startsWith('member-'))).toEqual([]);
    expect(world.record.epoch).toMatchObject({ number: 1, attempt: 1 });
  });

  it('the relaunch backoff grows with each failed launch', () => {
    const world = wholeWorld();
    const { id } = world.seat('etcd-1');
    for (let round = 0; round < 5; round += 1) {
      world.end('etcd-1', 'ended');
      world.until(() => world.seat('etcd-1').taskEnd === null, 1000);
      world.step();
      const member = world.members.get(id);
      if (member !== undefined) member.phase = 'stopped';
      world.refuse.add('start');
    }
    world.end('etcd-1', 'ended');
    world.step();
    expect(world.last?.blocked.map((one) => one.code)).toContain('launch-backs-off');
  });
});

describe('a new seat whose tasks end soon after launch', () => {
  /** Creates a world in which the task on the new seat of `etcd-2` has just failed again. */
  function failing(quickEnds: number): SmallWorld {
    const world = wholeWorld();
    world.end('etcd-2', 'ended', 'TASK_FAILED');
    const { task } = world.seat('etcd-2');
    const heard = world.tasks.get(task);
    const end = heard?.kind === 'over' ? heard.end : null;
    const seats = world.record.seats.map((seat) =>
      seat.slot === 'etcd-2' ? { ...seat, data: null, taskEnd: end, quickEnds } : seat,
    );
    world.record = { ...world.record, seats };
    world.offersFit = false;
    return world;
  }
  const lostOf = (world: SmallWorld) => world.record.seats.find(({ slot }) => slot === 'etcd-2')?.lost;

  it('a new seat is replaced after three failed launches', () => {
    const world = failing(2);
    world.step();
    expect(lostOf(world)).toBeNull();
    const exchanged = failing(3);
    expect(exchanged.step().wants).toContainEqual(expect.objectContaining({ kind: 'seat', slot: 'etcd-2' }));
    expect(lostOf(exchanged)).toEqual({
      cause: 'never-launched',
      message: 'the task terminated 3 times shortly after launch on host-3: ended by the test',
    });
  });

  it('does not count as absent while it waits for the next launch', () => {
    const world = failing(2);
    world.offered.clear();
    world.step(500);
    world.step(400);
    expect(world.last?.blocked.map(({ code }) => code)).toContain('launch-backs-off');
    expect(world.seat('etcd-2')).toMatchObject({ absentMs: 0, lost: null });
    for (let step = 0; step < 3; step += 1) world.step(4_000);
    expect(lostOf(world)).toMatchObject({ cause: 'never-launched' });
  });
});

describe('L2: the repair of a member whose agent or data is lost', () => {
  it('reserves a seat, removes the old member, then adds and promotes its successor', () => {
    const world = wholeWorld();
    const old = world.member('etcd-2');
    world.loseAgent('etcd-2');
    world.step();
    world.until(() => world.isWhole());
    expect(world.story).toEqual([
      'place etcd-2 on host-4',
      'prepare etcd-2',
      `member-remove etcd-0 ${old.memberId}`,
      'member-add etcd-0',
      expect.stringMatching(/^start etcd-2/),
      expect.stringMatching(/^member-promote etcd-0/),
    ]);
    expect(world.voters()).toHaveLength(3);
    expect(world.voters()).not.toContain(old.memberId);
    expect(world.record.leaving).toEqual([]);
  });

  it('keeps the old member until its successor has a seat', () => {
    const world = wholeWorld();
    world.offersFit = false;
    world.loseAgent('etcd-2');
    for (let step = 0; step < 50; step += 1) world.step();
    expect(world.story).toEqual([]);
    expect(world.voters()).toHaveLength(3);
    expect(world.last?.blocked.map((one) => one.code)).toContain('waits-for-offers');
  });

  it('does not change the member list without a quorum', () => {
    const world = wholeWorld();
    world.loseAgent('etcd-1');
    world.loseAgent('etcd-2');
    for (let step = 0; step < 50; step += 1) world.step();
    expect(world.story.filter((line) => line.startsWith('member-'))).toEqual([]);
    expect(world.last?.blocked.map((one) => one.code)).toContain('no-quorum');
    expect(world.last?.health.state).toBe('quorum-lost');
  });

  it('removes two dead members of five before it adds the first successor', () => {
    const world = wholeWorld(5);
    world.loseAgent('etcd-3');
    world.loseAgent('etcd-4');
    world.step();
    world.until(() => world.isWhole(), 100);
    const changes = world.story
      .filter((line) => line.startsWith('member-'))
      .map((line) => line.split(' ')[0]);
    expect(changes).toEqual([
      'member-remove',
      'member-remove',
      'member-add',
      'member-promote',
      'member-add',
      'member-promote',
    ]);
    expect(world.voters()).toHaveLength(5);
  });

  it('postpones a replacement while a second dead voter blocks the addition', () => {
    const world = wholeWorld(5);
    world.loseAgent('etcd-3');
    world.refuse.add('member-add');
    world.step();
    world.until(() => world.story.some((line) => line.endsWith('refuses member-add')));
    world.loseAgent('etcd-4');
    world.step();
    world.until(() => world.voters().length === 3);
    world.refuse.clear();
    world.until(() => world.isWhole(), 100);
    expect(world.voters()).toHaveLength(5);
  });

  it('postpones a replacement while a learner that was added late blocks the addition', () => {
    const world = wholeWorld();
    world.loseAgent('etcd-2');
    world.refuse.add('member-add');
    world.step();
    world.until(() => world.story.some((line) => line.endsWith('refuses member-add')));
    world.listed = [
      ...world.listed,
      { id: 'abc', name: '', peerUrls: ['http://late:1'], clientUrls: [], isLearner: true },
    ];
    world.until(() => world.listed.every(({ id }) => id !== 'abc'));
    world.refuse.clear();
    world.until(() => world.isWhole(), 100);
    expect(world.voters()).toHaveLength(3);
  });

  it('postpones the replacement of a healthy member while a dead voter blocks the addition', () => {
    const world = wholeWorld();
    const { memberId } = world.member('etcd-2');
    const moved = { cause: 'moved', message: 'an operator has it moved' } as const;
    const seats = world.record.seats.map((seat) =>
      seat.slot === 'etcd-2' ? { ...seat, lost: moved } : seat,
    );
    world.record = { ...world.record, seats };
    world.refuse.add('member-add');
    world.step();
    world.until(() => world.story.some((line) => line.endsWith('refuses member-add')));
    world.loseAgent('etcd-1');
    world.step();
    world.until(() => world.voters().length === 2);
    expect(world.voters()).toContain(memberId);
    world.refuse.clear();
    world.until(() => world.isWhole(), 100);
    expect(world.voters()).toHaveLength(3);
  });

  it('replaces a member whose supervisor reports unusable data', () => {
    const world = wholeWorld();
    const old = world.member('etcd-1');
    old.dataProblem = 'corrupt';
    old.phase = 'failed';
    world.step();
    world.until(() => world.isWhole());
    expect(world.voters()).not.toContain(old.memberId);
    expect(world.story).toContain(`kill ${old.seat.task}`);
    expect(world.story.at(-1)).toBe(`release ${old.seat.id}`);
  });

  it('removes a lost learner, then adds another', () => {
    const world = wholeWorld();
    world.loseAgent('etcd-2');
    world.refuse.add('start');
    world.step();
    world.until(() => world.listed.some((member) => member.isLearner));
    world.loseAgent('etcd-2');
    world.refuse.clear();
    world.step();
    world.until(() => world.isWhole(), 100);
    const changes = world.story
      .filter((line) => line.startsWith('member-'))
      .map((line) => line.split(' ')[0]);
    expect(changes).toEqual(['member-remove', 'member-add', 'member-remove', 'member-add', 'member-promote']);
  });

  it('does not promote a learner that lags behind the leader', () => {
    const world = wholeWorld();
    world.loseAgent('etcd-2');
    world.step();
    world.until(() => world.story.some((line) => line.startsWith('start etcd-2')));
    const learner = world.member('etcd-2');
    learner.applied = 50n;
    for (let step = 0; step < 30; step += 1) world.step();
    const codes = () => world.last?.blocked.map(({ code }) => code);
    expect(codes()).not.toContain('learner-lags');
    world.step(600_000);
    expect(codes()).toContain('learner-lags');
    expect(world.voters()).toHaveLength(2);
    learner.applied = world.applied;
    world.until(() => world.isWhole());
  });

  it('does not count a learner as a fourth voter when the quorum is lost', () => {
    const world = wholeWorld();
    world.loseAgent('etcd-2');
    world.until(() => world.story.some((line) => line.startsWith('start etcd-2')));
    world.member('etcd-2').applied = 50n;
    for (let step = 0; step < 30; step += 1) world.step();
    world.member('etcd-1').up = false;
    world.step();
    expect(world.last?.health).toMatchObject({ state: 'quorum-lost', voters: 3 });
  });
});

describe('a member with its data in the sandbox', () => {
  function wholeWithSandboxes(): SmallWorld {
    const world = new SmallWorld();
    world.storage = 'sandbox';
    world.until(() => world.isWhole());
    world.story.length = 0;
    return world;
  }

  it('a member without a volume is replaced as soon as its task terminates', () => {
    const world = wholeWithSandboxes();
    world.end('etcd-2', 'ended');
    world.step();
    world.until(() => world.isWhole());
    expect(world.story.map((line) => line.split(' ')[0])).toEqual([
      'place',
      'prepare',
      'member-remove',
      'member-add',
      'start',
      'member-promote',
    ]);
    expect(world.record.leaving).toEqual([]);
  });

  it('is not replaced immediately if only the master reports its task as lost', () => {
    const world = wholeWithSandboxes();
    world.end('etcd-2', 'asserted', 'TASK_LOST');
    for (let step = 0; step < 20; step += 1) world.step(1_000);
    expect(world.record.seats.every((seat) => seat.lost === null)).toBe(true);
    expect(world.story).toEqual([]);
    world.until(() => world.isWhole() && world.story.length > 0, 200, 1_000);
    expect(world.voters()).toHaveLength(3);
  });

  it('is not replaced if a majority of the tasks has ended, because the quorum is lost', () => {
    const world = wholeWithSandboxes();
    for (const slot of ['etcd-1', 'etcd-2']) world.end(slot, 'ended');
    for (let step = 0; step < 50; step += 1) world.step(1_000);
    expect(world.story.filter((line) => /^(relaunch|member-|start)/.test(line))).toEqual([]);
    expect(world.record.epoch).toMatchObject({ number: 1, attempt: 1, phase: 'formed' });
  });

  it('has its old task killed if the agent returns after the replacement', () => {
    const world = wholeWithSandboxes();
    const { task, agentId } = world.seat('etcd-2');
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    world.member('etcd-2').up = false;
    world.until(() => world.record.leaving.length === 1, 200, 1_000);
    world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
    world.until(() => world.isWhole());
    expect(world.story).toContain(`kill ${task}`);
    expect(world.story.filter((line) => line.startsWith('release'))).toEqual([]);
  });
});

describe('a member on an unreachable agent', () => {
  function unreachable(world: SmallWorld, slot: string): void {
    const { task, agentId } = world.seat(slot);
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
  }

  it('replacement waits for --unreachable-timeout, excluding scheduler downtime', () => {
    const world = wholeWorld();
    unreachable(world, 'etcd-2');
    for (let step = 0; step < 5; step += 1) {
      world.nowMs += 3_600_000;
      world.step(1_000);
    }
    expect(world.record.seats.every((seat) => seat.lost === null)).toBe(true);
    const { task, agentId } = world.seat('etcd-2');
    world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
    world.step();
    expect(world.seat('etcd-2').absentMs).toBe(0);
    expect(world.story).toEqual([]);
  });

  it('says when it will be replaced, and how to skip the wait', () => {
    const world = wholeWorld();
    const told = (elapsedMs: number): string[] =>
      world.step(elapsedMs).blocked.flatMap(({ code, message }) => (code === 'member-away' ? message : []));
    world.member('etcd-2').up = false;
    world.nowMs += 3_600_000;
    world.silentMs = 1_000;
    expect(told(0)).toEqual([]);
    world.silentMs = 6_000;
    expect(told(0).join()).toMatch(/replaced 1m after Mesos reports .* etcd-mesos member replace etcd-2$/);
    unreachable(world, 'etcd-2');
    expect(told(20_000).join()).toContain('replaced in 40s, after 1m in all');
    expect(told(40_000)).toEqual([]);
    expect(world.record.seats.flatMap(({ lost }) => lost?.cause ?? [])).toEqual(['unreachable']);
  });

  it('a timed-out member that still serves votes until its successor catches up', () => {
    const world = wholeWorld();
    const old = world.member('etcd-2');
    unreachable(world, 'etcd-2');
    let votersMax = 0;
    world.until(
      () => {
        votersMax = Math.max(votersMax, world.voters().length);
        return world.voters().length === 3 && !world.voters().includes(old.memberId ?? '');
      },
      200,
      1_000,
    );
    expect(votersMax).toBe(3);
    expect(
      world.story.filter((line) => line.startsWith('member-')).map((line) => line.split(' ')[0]),
    ).toEqual(['member-add', 'member-remove', 'member-promote']);
    world.tasks.set(old.seat.task, {
      kind: 'alive',
      state: 'TASK_RUNNING',
      agentId: old.seat.agentId,
      healthy: true,
    });
    world.until(() => world.isWhole());
    expect(world.story.slice(-2)).toEqual([`kill ${old.seat.task}`, `release ${old.seat.id}`]);
  });

  it.each([
    { name: 'missed a status request', silentMs: 1_000, votersMax: 3 },
    { name: 'has not answered for 20 s', silentMs: 20_000, votersMax: 4 },
  ])('a replacement uses at most $votersMax voters if another voter $name', ({ silentMs, votersMax }) => {
    const world = wholeWorld();
    const old = world.member('etcd-2');
    unreachable(world, 'etcd-2');
    world.until(() => world.listed.some((member) => member.isLearner), 200, 1_000);
    const other = world.member('etcd-1');
    other.up = false;
    world.silentMs = silentMs;
    let most = 0;
    for (let step = 0; step < 20; step += 1) {
      world.step();
      most = Math.max(most, world.voters().length);
    }
    other.up = true;
    world.until(() => {
      most = Math.max(most, world.voters().length);
      return world.voters().length === 3 && !world.voters().includes(old.memberId ?? '');
    });
    expect(most).toBe(votersMax);
  });

  it('a healthy leader transfers leadership before it is removed', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-2').memberId;
    unreachable(world, 'etcd-2');
    world.until(() => world.story.some((line) => line.startsWith('member-promote')), 200, 1_000);
    const changes = world.story
      .filter((line) => /^(member|move)-/.test(line))
      .map((line) => line.split(' ')[0]);
    expect(changes).toEqual(['member-add', 'move-leader', 'member-remove', 'member-promote']);
  });

  it('a member keeps its seat if it returns before the member list changes', () => {
    const world = wholeWorld();
    unreachable(world, 'etcd-2');
    world.refuse.add('prepare');
    world.until(() => world.record.seats.length === 4, 200, 1_000);
    const { task, agentId, id } =
      world.record.seats.find((seat) => seat.slot === 'etcd-2' && seat.lost !== null) ?? world.seat('etcd-2');
    world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
    world.until(() => world.isWhole());
    expect(world.seat('etcd-2').id).toBe(id);
    expect(world.story.filter((line) => line.startsWith('member-'))).toEqual([]);
  });
});

describe('the cleanup of unknown members, tasks and reservations', () => {
  it('removes an unknown member that never started', () => {
    const world = wholeWorld();
    world.listed.push({
      id: 'dead',
      name: '',
      peerUrls: ['http://10.9.9.9:2380'],
      clientUrls: [],
      isLearner: true,
    });
    world.step();
    world.until(() => world.isWhole());
    expect(world.story).toEqual(['member-remove etcd-0 dead']);
  });

  it('reports an unknown member that has started, and does not touch it', () => {
    const world = wholeWorld();
    world.listed.push({
      id: 'f00',
      name: 'alien',
      peerUrls: ['http://10.9.9.9:2380'],
      clientUrls: [],
      isLearner: false,
    });
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story).toEqual([]);
    expect(world.last?.blocked.map((one) => one.code)).toContain('foreign-member');
  });

  const runs = { kind: 'alive', state: 'TASK_RUNNING', agentId: 'agent-9', healthy: null } as const;

  it('kills an unknown task once every member is known to be healthy', () => {
    const world = wholeWorld();
    world.tasks.set('etcd-0__old', runs);
    world.member('etcd-2').up = false;
    world.step();
    expect(world.story).toEqual([]);
    expect(world.last?.blocked.map((one) => one.code)).toContain('unknown-tasks');
    world.member('etcd-2').up = true;
    world.step();
    expect(world.story).toEqual(['kill etcd-0__old']);
  });

  it('prevents a new cluster while unknown tasks run under its name', () => {
    const world = new SmallWorld();
    world.tasks.set('etcd-0__old', runs);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story).toEqual([]);
    expect(world.record.seats).toEqual([]);
    expect(world.last?.blocked.map((one) => one.code)).toContain('unknown-tasks');
  });

  it('keeps the volumes of members that are missing in an old copy of the record', () => {
    const world = wholeWorld();
    const forgotten = world.seat('etcd-2');
    world.record = {
      ...world.record,
      seats: world.record.seats.map((seat) =>
        seat === forgotten ? { ...seat, id: 'seat-0', host: '10.0.0.99' } : seat,
      ),
    };
    world.record = {
      ...world.record,
      seats: world.record.seats.map((seat) =>
        seat.id === 'seat-0' && seat.data !== null
          ? { ...seat, data: { ...seat.data, memberId: 'bad' } }
          : seat,
      ),
    };
    world.strays.push({ seat: forgotten.id, slot: forgotten.slot });
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story).not.toContain(`release ${forgotten.id}`);
    expect(world.last?.blocked.map((one) => one.code)).toContain('unknown-reservations');
  });

  it('releases unknown reservations', () => {
    const world = wholeWorld();
    world.strays.push({ seat: 'seat-99', slot: 'etcd-0' });
    world.step();
    expect(world.story).toEqual(['release seat-99']);
  });

  it('releases a volume that may have a slot’s data only if another member of that slot is healthy', () => {
    const world = wholeWorld();
    world.member('etcd-2').up = false;
    for (let step = 0; step < 3; step += 1) world.step();
    world.story.length = 0;
    world.strays.push({ seat: 'seat-99', slot: 'etcd-2' });
    for (let step = 0; step < 3; step += 1) world.step();
    expect(world.story).not.toContain('release seat-99');
    expect(world.last?.blocked.map((one) => one.code)).toContain('volume-may-be-needed');
    world.member('etcd-2').up = true;
    world.until(() => world.story.includes('release seat-99'));
  });

  it('releases a reservation for a slot beyond the cluster size only while every voter is healthy', () => {
    const world = wholeWorld();
    world.member('etcd-2').up = false;
    for (let step = 0; step < 3; step += 1) world.step();
    world.story.length = 0;
    world.strays.push({ seat: 'seat-99', slot: 'etcd-6' });
    for (let step = 0; step < 3; step += 1) world.step();
    expect(world.story).not.toContain('release seat-99');
    world.member('etcd-2').up = true;
    world.until(() => world.story.includes('release seat-99'));
  });
});

describe('a scheduler that takes over', () => {
  it('only sends its generation until a majority of the supervisors has accepted it', () => {
    const world = wholeWorld();
    world.record = { ...world.record, generation: 7 };
    world.loseAgent('etcd-2');
    world.refuse.add('fence');
    for (let step = 0; step < 10; step += 1) world.step();
    expect(new Set(world.story)).toEqual(
      new Set(['place etcd-2 on host-4', 'etcd-0 refuses fence', 'etcd-1 refuses fence']),
    );
    world.refuse.clear();
    world.until(() => world.isWhole());
    expect(world.member('etcd-0').fence).toEqual({ epoch: 1, generation: 7 });
  });

  it('fences an unresponsive supervisor as soon as it responds, so that it rejects older schedulers', () => {
    const world = wholeWorld();
    world.record = { ...world.record, generation: 7 };
    world.member('etcd-2').up = false;
    for (let step = 0; step < 5; step += 1) world.step();
    expect(world.member('etcd-2').fence.generation).toBeLessThan(7);
    world.member('etcd-2').up = true;
    for (let step = 0; step < 2; step += 1) world.step();
    expect(world.member('etcd-2').fence).toEqual({ epoch: 1, generation: 7 });
  });

  it('relaunches a task once the master has reported it, without waiting for reports about other tasks', () => {
    const world = wholeWorld();
    world.end('etcd-1', 'ended');
    const { task } = world.seat('etcd-1');
    world.offered.clear();
    world.step();
    world.unanswered.add(task).add(world.seat('etcd-2').task);
    expect(placesWanted(world)).toEqual([]);
    world.unanswered.delete(task);
    expect(placesWanted(world)).toMatchObject([{ kind: 'relaunch', seat: world.seat('etcd-1').id }]);
  });

  it('looks for a new seat if the agent is gone, even before the master has reported the task', () => {
    const world = wholeWorld();
    world.offersFit = false;
    world.loseAgent('etcd-2');
    world.unanswered.add(world.seat('etcd-2').task);
    expect(placesWanted(world)).toMatchObject([{ kind: 'seat', slot: 'etcd-2' }]);
  });

  it('does not count time as absence before the master has reported the task', () => {
    const world = wholeWorld();
    const seat = world.seat('etcd-2');
    world.tasks.set(seat.task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId: seat.agentId });
    world.step(1_000);
    expect(world.seat('etcd-2').absentMs).toBe(1_000);
    world.unanswered.add(seat.task);
    world.step(1_000);
    expect(world.seat('etcd-2').absentMs).toBe(1_000);
    world.unanswered.clear();
    world.step(1_000);
    expect(world.seat('etcd-2').absentMs).toBe(2_000);
  });
});

it('a seat keeps its peer URL when a new task is launched on it', () => {
  const world = wholeWorld();
  const before = peerUrlOf(world.seat('etcd-0'));
  world.end('etcd-0', 'asserted', 'TASK_LOST');
  world.offered.set(world.seat('etcd-0').id, { volume: true, complete: true });
  world.step();
  world.until(() => world.isWhole());
  expect(peerUrlOf(world.seat('etcd-0'))).toBe(before);
});

describe('a volume with the data of another cluster', () => {
  it('is kept, and the member gets another seat', () => {
    const world = wholeWorld();
    const member = world.member('etcd-1');
    const { id } = member.seat;
    member.dataProblem = 'data-foreign';
    world.until(() => world.voters().length === 3 && world.record.seats.every((seat) => seat.id !== id));
    world.tasks.delete(member.seat.task);
    world.offered.set(id, { volume: true, complete: true });
    const decision = world.step();
    expect(world.record.leaving.map(({ seat }) => seat.id)).toContain(id);
    expect(decision.wants.filter((want) => want.kind === 'release')).toEqual([]);
    expect(decision.blocked).toContainEqual(
      expect.objectContaining({ code: 'foreign-volume', slot: 'etcd-1' }),
    );
  });
});

it('a running task counts as launched even if Mesos reported an error for a repeated launch', () => {
  const world = new SmallWorld();
  world.step();
  const { task, agentId } = world.seat('etcd-1');
  world.end('etcd-1', 'never-ran', 'OPERATION_ERROR');
  world.step();
  expect(world.seat('etcd-1').taskEnd).not.toBeNull();
  world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: null });
  world.member('etcd-1').up = true;
  world.until(() => world.isWhole());
  expect(world.seat('etcd-1')).toMatchObject({ task, launches: 1 });
});
