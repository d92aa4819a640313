import { describe, expect, it } from 'vitest';
import { LONG_SCAN_BYTES } from '../../src/protocol/long-scans.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { PodVerb } from '../../src/reconcile/commands/pod-commands.ts';
import { applyCommand } from '../../src/reconcile/commands.ts';
import { FRESH_MS, type MemberView } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

function tell(world: SmallWorld, command: Parameters<typeof applyCommand>[1]): CommandAnswer {
  const applied = applyCommand(world.record, command, { spec: world.spec, seen: world.observe(0) });
  if (applied.answer.outcome !== 'done') expect(applied.record).toEqual(world.record);
  world.record = applied.record;
  return applied.answer;
}

const pod = (world: SmallWorld, verb: PodVerb, slot: string, force = false): CommandAnswer =>
  tell(world, { kind: 'pod', verb, slot, by: 'alice', force });
const moveLeader = (world: SmallWorld, to: string | null): CommandAnswer =>
  tell(world, { kind: 'move-leader', to, by: 'alice' });

const deeds = (world: SmallWorld): string[] =>
  world.story.map((line) => line.split(' ').slice(0, 2).join(' '));
const changes = (world: SmallWorld): (string | undefined)[] =>
  world.story.filter((line) => line.startsWith('member-')).map((line) => line.split(' ')[0]);

it.each<[string, (world: SmallWorld) => CommandAnswer]>([
  ['kill', (world) => pod(world, 'restart', 'etcd-1')],
  ['member-remove', (world) => pod(world, 'replace', 'etcd-1')],
  ['move-leader', (world) => moveLeader(world, 'etcd-2')],
])('a command is accepted during a long scan, but its %s waits', (deed, command) => {
  const world = wholeWorld();
  const observe = world.observe.bind(world);
  const scanning = world.record.seats.find(({ slot }) => slot === 'etcd-2')?.id;
  const isDone = (): boolean => world.story.some((line) => line.startsWith(deed));
  world.observe = (elapsedMs) => ({ ...observe(elapsedMs), scanning });
  expect(command(world).outcome).toBe('done');
  for (let second = 0; second < 60; second += 1) world.step(1_000);
  expect(isDone()).toBe(false);
  world.observe = observe;
  world.until(isDone);
});

describe('member restart', () => {
  it('is recorded once, for the first operator who requests it', () => {
    const world = wholeWorld();
    expect(pod(world, 'restart', 'etcd-1')).toMatchObject({ outcome: 'done' });
    const { disruption } = world.record;
    expect(disruption).toMatchObject({ kind: 'restart', by: 'alice', forced: false });
    expect(pod(world, 'restart', 'etcd-1')).toMatchObject({
      outcome: 'already',
      disruption: disruption?.id,
    });
    world.until(() => world.record.disruption === null);
    expect(deeds(world)).toContain('relaunch etcd-1');
  });

  it.each([
    ['restart', LONG_SCAN_BYTES, true],
    ['restart', LONG_SCAN_BYTES - 1, undefined],
    ['crash', LONG_SCAN_BYTES, undefined],
    ['restart with other data', LONG_SCAN_BYTES, undefined],
  ])('only a planned stop spares large peers the startup check: %s at %i bytes', (stop, bytes, unchecked) => {
    const world = wholeWorld();
    for (const member of world.members.values()) member.inUseBytes = bytes;
    world.suspects = stop.endsWith('other data') ? ['etcd-1'] : [];
    if (stop === 'crash') world.end('etcd-1', 'ended');
    else pod(world, 'restart', 'etcd-1');
    const starts = Array.from({ length: 30 }, () => world.step(1_000).actions)
      .flat()
      .flatMap((action) => (action.kind === 'order' && action.body.kind === 'start' ? action.body.args : []));
    expect(starts.map((args) => args.unchecked)).toEqual([unchecked]);
  });

  it('a second restart is rejected until the first has finished', () => {
    const world = wholeWorld();
    pod(world, 'restart', 'etcd-1');
    expect(pod(world, 'restart', 'etcd-2', true)).toMatchObject({
      outcome: 'refused',
      message: 'cannot restart etcd-2: the restart of etcd-1 is in progress',
    });
  });

  it('a restart that would break quorum is rejected with a warning about --force', () => {
    const world = wholeWorld();
    world.member('etcd-0').up = false;
    expect(pod(world, 'restart', 'etcd-1')).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('1 of 3 voters would be healthy') as string,
      hint: expect.stringContaining('will not accept writes until the member has restarted') as string,
    });
    expect(pod(world, 'restart', 'etcd-1', true)).toMatchObject({ outcome: 'done' });
    expect(world.record.disruption?.forced).toBe(true);
    world.until(() => deeds(world).includes('relaunch etcd-1'));
  });

  it('is rejected for a member with its data in the sandbox, even with --force', () => {
    const world = new SmallWorld();
    world.storage = 'sandbox';
    world.until(() => world.isWhole());
    expect(pod(world, 'restart', 'etcd-1', true)).toMatchObject({
      outcome: 'refused',
      hint: 'Use member replace etcd-1.',
    });
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('done');
  });

  it('counts as forced only if that was necessary', () => {
    const world = wholeWorld();
    pod(world, 'restart', 'etcd-1', true);
    expect(world.record.disruption?.forced).toBe(false);
  });

  it('does nothing if the task has already ended', () => {
    const world = wholeWorld();
    world.end('etcd-1', 'ended');
    world.offered.clear();
    world.step();
    expect(pod(world, 'restart', 'etcd-1').outcome).toBe('already');
  });

  it.each([
    ['before the cluster has formed', (world: SmallWorld) => world.step(), new SmallWorld()],
  ] as const)('is rejected %s', (_when, prepare, world) => {
    prepare(world);
    expect(pod(world, 'restart', 'etcd-1', true).outcome).toBe('refused');
  });
});

describe('member replace', () => {
  it('lets a healthy member vote until its successor is ready', () => {
    const world = wholeWorld();
    const { id } = world.seat('etcd-1');
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('done');
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('already');
    for (let step = 0; step < 3; step += 1) world.step();
    expect(world.record.seats.find((seat) => seat.id === id)?.lost).toMatchObject({ cause: 'moved' });
    world.until(() => world.isWhole() && world.record.seats.every((seat) => seat.id !== id));
    expect(changes(world)).toEqual(['member-add', 'member-remove', 'member-promote']);
  });

  it('starts over with a new learner only after the current one has lagged for ten minutes', () => {
    const world = wholeWorld();
    pod(world, 'replace', 'etcd-1');
    world.until(() => deeds(world).includes('start etcd-1'));
    const lagging = world.record.intent?.add?.seat;
    for (const member of world.members.values()) if (member.seat.id === lagging) member.applied = 50n;
    world.step();
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('already');
    world.step(600_000);
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('done');
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('already');
    world.until(() => world.isWhole() && world.record.seats.every(({ id }) => id !== lagging));
    expect(changes(world)).toEqual([
      'member-add',
      'member-remove',
      'member-add',
      'member-remove',
      'member-promote',
    ]);
  });

  it('is rejected while another member is down, restarted or replaced', () => {
    const world = wholeWorld(5);
    world.member('etcd-0').up = false;
    expect(pod(world, 'replace', 'etcd-1')).toMatchObject({
      outcome: 'refused',
      message: 'cannot replace etcd-1: all voters must be healthy, but only 4 of 5 are',
    });
    world.member('etcd-0').up = true;
    pod(world, 'restart', 'etcd-2');
    expect(pod(world, 'replace', 'etcd-1').message).toContain('the restart of etcd-2 is in progress');
    world.until(() => world.record.disruption === null);
    pod(world, 'replace', 'etcd-3');
    expect(pod(world, 'replace', 'etcd-1').message).toContain('etcd-3 is being replaced');
  });

  it('replaces an unreachable member immediately', () => {
    const world = wholeWorld();
    const { id, task, agentId } = world.seat('etcd-1');
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    world.member('etcd-1').up = false;
    world.step();
    expect(world.record.seats.every((seat) => seat.lost === null)).toBe(true);
    expect(pod(world, 'replace', 'etcd-1')).toMatchObject({
      outcome: 'done',
      message: expect.stringContaining('have every acknowledged write') as string,
    });
    world.until(() => world.last?.health.state === 'healthy' && world.seat('etcd-1').id !== id);
    expect(changes(world)).toEqual(['member-remove', 'member-add', 'member-promote']);
  });

  it('is not cancelled when the member answers again', () => {
    const world = wholeWorld();
    const { id, task, agentId } = world.seat('etcd-1');
    const old = world.member('etcd-1');
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    old.up = false;
    world.step();
    world.offersFit = false;
    pod(world, 'replace', 'etcd-1');
    world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
    old.up = true;
    for (let step = 0; step < 5; step += 1) world.step(5_000);
    expect(world.record.seats.find((seat) => seat.id === id)?.lost?.cause).toBe('moved');
    world.offersFit = true;
    world.until(() => world.isWhole() && world.record.seats.every((seat) => seat.id !== id));
  });

  it('is rejected without a quorum, because the disk may have data that the others lack', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).up = false;
    expect(pod(world, 'replace', 'etcd-0', true)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('this member may hold data that the others lack') as string,
    });
  });

  it('ends a restart in which the member is stuck', () => {
    const world = wholeWorld();
    pod(world, 'restart', 'etcd-1');
    world.step();
    world.refuse.add('start');
    for (let step = 0; step < 5; step += 1) world.step();
    expect(pod(world, 'replace', 'etcd-1').outcome).toBe('done');
    world.until(() => world.record.seats.length === 4);
    world.step();
    expect(world.record.disruption).toBeNull();
    world.refuse.clear();
    world.until(() => world.isWhole());
  });
});

describe('member pause', () => {
  it('a paused member stops, and later resumes with the same data', () => {
    const world = wholeWorld();
    const before: Seat = world.seat('etcd-1');
    expect(pod(world, 'pause', 'etcd-1').outcome).toBe('done');
    expect(pod(world, 'pause', 'etcd-1').outcome).toBe('already');
    world.until(() => world.record.disruption === null);
    expect(pod(world, 'pause', 'etcd-1')).toMatchObject({
      outcome: 'already',
      message: 'etcd-1 is paused by alice',
    });
    expect(pod(world, 'restart', 'etcd-1')).toMatchObject({
      outcome: 'refused',
      hint: 'Use etcd-mesos member resume etcd-1.',
    });
    expect(pod(world, 'resume', 'etcd-1').outcome).toBe('done');
    expect(pod(world, 'resume', 'etcd-1').outcome).toBe('already');
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1')).toMatchObject({ id: before.id, task: before.task });
    expect(deeds(world)).toEqual(['stop etcd-1', 'start etcd-1']);
  });

  it('can be cancelled before it has started', () => {
    const world = wholeWorld();
    pod(world, 'pause', 'etcd-1');
    expect(pod(world, 'resume', 'etcd-1').outcome).toBe('done');
    world.step();
    expect(world.record).toMatchObject({ disruption: null });
    expect(world.story).toEqual([]);
  });

  it('is rejected for a second member unless it is forced', () => {
    const world = wholeWorld(5);
    pod(world, 'pause', 'etcd-1');
    world.until(() => world.record.disruption === null);
    expect(pod(world, 'pause', 'etcd-2')).toMatchObject({
      outcome: 'refused',
      message: 'cannot pause etcd-2: etcd-1 is paused',
      hint: expect.stringContaining('One more failure could break the quorum') as string,
    });
    expect(pod(world, 'pause', 'etcd-2', true).outcome).toBe('done');
    world.until(() => world.record.disruption === null);
    expect(world.last?.health.healthyVoters).toBe(3);
  });

  it('ends when the member is replaced', () => {
    const world = wholeWorld();
    pod(world, 'pause', 'etcd-1');
    world.until(() => world.record.disruption === null);
    pod(world, 'replace', 'etcd-1');
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1').paused).toBeNull();
  });
});

describe('leader move', () => {
  it('hands leadership to the given slot', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    expect(moveLeader(world, 'etcd-2')).toMatchObject({
      outcome: 'done',
      message: 'transferring leadership from etcd-0 to etcd-2',
    });
    world.until(() => world.record.disruption === null);
    expect(world.last?.health.leader).toBe(world.member('etcd-2').memberId);
    expect(moveLeader(world, 'etcd-2').outcome).toBe('already');
  });

  it('selects the voter with the longest log if no slot is given', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    world.member('etcd-1').applied -= 5n;
    expect(moveLeader(world, null).message).toBe('transferring leadership from etcd-0 to etcd-2');
  });

  it('is cancelled if it takes longer than 15 s', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    world.refuse.add('move-leader');
    moveLeader(world, 'etcd-2');
    world.until(() => world.record.disruption === null, 20, 1_000);
    expect(world.last?.health.leader).toBe(world.member('etcd-0').memberId);
  });

  describe.each<[string, (view: MemberView) => MemberView]>([
    ['whose supervisor is late', (view) => ({ ...view, ageMs: FRESH_MS + 1 })],
    [
      'whose last read was slow',
      ({ status, ...view }) => ({
        ...view,
        status: status && { ...status, probe: status.probe && { ...status.probe, confirmedMembers: null } },
      }),
    ],
  ])('from a leader %s', (_what, slowed) => {
    function commandedWorld(): { world: SmallWorld; recover: () => void } {
      const world = wholeWorld();
      world.leader = world.member('etcd-0').memberId;
      const observe = world.observe.bind(world);
      world.observe = (elapsedMs) => {
        const seen = observe(elapsedMs);
        const views = [...seen.members].map(
          ([id, view]) => [id, id === world.seat('etcd-0').id ? slowed(view) : view] as const,
        );
        return { ...seen, members: new Map(views) };
      };
      expect(moveLeader(world, 'etcd-2').message).toBe('transferring leadership from etcd-0 to etcd-2');
      return { world, recover: () => Object.assign(world, { observe }) };
    }

    it('waits for the leader', () => {
      const { world, recover } = commandedWorld();
      for (let second = 0; second < 5; second += 1) world.step(1_000);
      expect(world.story).toEqual([]);
      recover();
      world.until(() => world.record.disruption === null);
      expect(world.last?.health.leader).toBe(world.member('etcd-2').memberId);
    });

    it('is cancelled if the leader stays so', () => {
      const { world } = commandedWorld();
      world.until(() => world.record.disruption === null, 20, 1_000);
      expect(world.story).toEqual([]);
    });
  });

  it.each([
    ['a member that is down', 'etcd-1', 'etcd-1 is not a healthy voter'],
    ['a slot that does not exist', 'etcd-9', 'etcd-9 is not a healthy voter'],
  ])('to %s is rejected', (_what, to, why) => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    world.member('etcd-1').up = false;
    expect(moveLeader(world, to)).toMatchObject({
      outcome: 'refused',
      message: `cannot transfer leadership: ${why}`,
    });
  });

  it('is rejected if the leader has no seat', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    world.record = { ...world.record, seats: world.record.seats.filter(({ slot }) => slot !== 'etcd-0') };
    expect(moveLeader(world, null).message).toContain('the leader is not managed by this framework');
  });

  it('is rejected while there is no leader', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).up = false;
    expect(moveLeader(world, null).message).toContain('the cluster has no leader');
  });

  it('changes neither the member list nor a task', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    moveLeader(world, null);
    world.until(() => world.record.disruption === null);
    expect(deeds(world)).toEqual(['move-leader etcd-0']);
  });
});
