import { describe, expect, it } from 'vitest';
import type { Disruption } from '../../src/protocol/record/open-changes.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { objectionToDisruption, openDisruption } from '../../src/reconcile/cluster/disruption.ts';
import { decide } from '../../src/reconcile/decide.ts';
import { readMembership } from '../../src/reconcile/members/membership.ts';
import { startPass } from '../../src/reconcile/pass.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

/** Why the slot's member may not be disrupted now. */
function objection(world: SmallWorld, slot: string): string | null {
  const pass = startPass(world.spec, world.record, world.observe(0));
  const seat = pass.record.seats.find((one) => one.slot === slot && one.lost === null);
  if (seat === undefined) throw new Error(`no seat holds ${slot}`);
  return (
    objectionToDisruption(pass, readMembership(pass, pass.record.epoch.clusterId ?? ''), seat)?.toString() ??
    null
  );
}

function open(
  world: SmallWorld,
  slot: string,
  { kind = 'restart', forced = false }: { kind?: Disruption['kind']; forced?: boolean } = {},
): Seat {
  const seat = world.seat(slot);
  const pass = startPass(world.spec, world.record, world.observe(0));
  const draft = pass.record.seats.find((one) => one.id === seat.id);
  if (draft === undefined) throw new Error(`no seat holds ${slot}`);
  openDisruption(pass, draft, { kind, by: 'alice', reason: 'asked for', forced });
  world.record = pass.record;
  return seat;
}

/** The action log without member IDs. */
const actionLog = (world: SmallWorld): string[] =>
  world.story.map((line) => line.split(' ').slice(0, 2).join(' '));
const kills = (world: SmallWorld): string[] => world.story.filter((line) => line.startsWith('kill'));
const isOver = (world: SmallWorld) => () => world.record.disruption === null;
const codes = (world: SmallWorld): string[] => world.last?.blocked.map(({ code }) => code) ?? [];

describe('a restart', () => {
  it('a restart relaunches the task and waits for the member to catch up', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-0').memberId;
    const before = open(world, 'etcd-1');
    world.applied = 200n;
    for (const member of world.members.values()) member.applied = 200n;
    world.until(() => actionLog(world).includes('start etcd-1'));
    world.member('etcd-1').applied = 150n;
    world.step();
    expect(world.record.disruption).not.toBeNull();
    world.member('etcd-1').applied = 200n;
    world.until(isOver(world));
    expect(actionLog(world)).toEqual([`kill ${before.task}`, 'relaunch etcd-1', 'start etcd-1']);
    const after = world.seat('etcd-1');
    expect(after).toMatchObject({ id: before.id, pinned: before.pinned, launches: 2 });
    expect(world.isWhole()).toBe(true);
  });

  it.each(['TASK_RUNNING', 'TASK_KILLING'])('does not start etcd in the task that it kills: %s', (state) => {
    const world = wholeWorld();
    world.killsAreLost = true;
    const { task, agentId } = open(world, 'etcd-1');
    world.until(() => kills(world).length > 0);

    // The supervisor has stopped etcd, and is about to exit.
    world.member('etcd-1').phase = 'stopped';
    world.tasks.set(task, { kind: 'alive', state, agentId, healthy: null });
    // The kill is not repeated while another member is away.
    world.member('etcd-2').up = state === 'TASK_RUNNING';
    world.step();
    expect(actionLog(world)).not.toContain('start etcd-1');
  });

  it('starts etcd again if the kill has not arrived, and the quorum needs the member', () => {
    const world = wholeWorld();
    world.killsAreLost = true;
    open(world, 'etcd-1');
    world.until(() => kills(world).length > 0);

    world.member('etcd-1').phase = 'stopped';
    world.member('etcd-2').up = false;
    world.step();
    expect(actionLog(world)).toContain('start etcd-1');
  });

  it.each([
    { notServingMs: 500, state: 'degraded' },
    { notServingMs: 10_000, state: 'quorum-lost' },
  ])('members without a leader for $notServingMs ms are $state', ({ notServingMs, state }) => {
    const world = wholeWorld();
    open(world, 'etcd-0');
    const seen = world.observe(0);
    const members = new Map(seen.members);
    for (const [id, view] of seen.members) {
      if (view.status?.probe == null) throw new Error(`${id} does not run`);
      const probe = { ...view.status.probe, leaderId: null, confirmedMembers: null };
      members.set(id, { ...view, notServingMs, status: { ...view.status, probe } });
    }

    const { health } = decide(world.spec, world.record, { ...seen, members });
    expect(health).toMatchObject({ state, healthyVoters: 0 });
  });

  it('hands over leadership first if the member leads', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-2').memberId;
    const behind = world.member('etcd-0');
    behind.applied -= 1n;
    open(world, 'etcd-2');
    world.until(isOver(world));
    const heir = world.member('etcd-1').memberId ?? '';
    expect(world.story[0]).toBe(`move-leader etcd-2 ${heir}`);
    expect(world.story[1]).toMatch(/^kill etcd-2/);
  });

  it.each([
    { silentMs: 8_000, killed: 0 },
    { silentMs: 31_000, killed: 1 },
  ])(
    'a leader whose supervisor is silent for $silentMs ms is stopped $killed times',
    ({ silentMs, killed }) => {
      const world = wholeWorld();
      world.leader = world.member('etcd-2').memberId;
      open(world, 'etcd-2');
      const seen = world.observe(0);
      const silent = { status: null, ageMs: silentMs, failingMs: silentMs, notServingMs: 0 };
      const members = new Map(seen.members).set(world.seat('etcd-2').id, silent);
      const { actions } = decide(world.spec, world.record, { ...seen, members });
      expect(actions.filter(({ kind }) => kind === 'kill')).toHaveLength(killed);
    },
  );

  it('a restart continues if the leadership transfer times out', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-2').memberId;
    world.refuse.add('move-leader');
    open(world, 'etcd-2');
    for (let step = 0; step < 15; step += 1) world.step(1_000);
    expect(kills(world)).toEqual([]);
    world.until(isOver(world));
    expect(kills(world)).toHaveLength(1);
  });

  it('a restart waits until the other members form a quorum', () => {
    const world = wholeWorld();
    open(world, 'etcd-1');
    world.member('etcd-0').up = false;
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story).toEqual([]);
    expect(codes(world)).toContain('disruption-waits');
    world.member('etcd-0').up = true;
    world.until(isOver(world));
    expect(world.story).toContain('relaunch etcd-1');
  });

  it('a restart kills no task without a quorum', () => {
    const world = wholeWorld();
    open(world, 'etcd-1');
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).up = false;
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story).toEqual([]);
  });

  it('is cancelled if it could not start within 10 minutes', () => {
    const world = wholeWorld();
    open(world, 'etcd-1');
    world.member('etcd-0').up = false;
    for (let step = 0; step < 125; step += 1) world.step(5_000);
    expect(world.record.disruption).toBeNull();
    expect(kills(world)).toEqual([]);
  });

  it('repeats the kill while the task runs, and is cancelled if the task does not end', () => {
    const world = wholeWorld();
    world.killsAreLost = true;
    const { task } = open(world, 'etcd-1');
    world.step();
    expect(world.record.disruption).toMatchObject({ begun: true, task });
    world.step();
    expect(world.story.filter((line) => line === `kill ${task}`)).toHaveLength(2);
    for (let step = 0; step < 125; step += 1) world.step(5_000);
    expect(world.record.disruption).toBeNull();
    world.until(() => world.isWhole());
  });

  it('counts the member as unavailable as soon as its task is killed', () => {
    const world = wholeWorld();
    world.killsAreLost = true;
    open(world, 'etcd-1');
    world.step();
    world.step();
    expect(world.last?.health).toMatchObject({ state: 'degraded', healthyVoters: 2 });
    expect(objection(world, 'etcd-0')).toContain('the restart of etcd-1 is in progress');
  });

  it.each(['handover', 'kill', 'launch', 'start'])(
    'a restart survives a scheduler crash before the %s',
    (before) => {
      const world = wholeWorld();
      world.leader = world.member('etcd-1').memberId;
      open(world, 'etcd-1');
      const steps = { handover: 0, kill: 1, launch: 2, start: 3 }[before] ?? 0;
      for (let step = 0; step < steps; step += 1) world.step();
      // The next decision is stored, but none of its actions is carried out.
      const { nowMs } = world;
      world.killsAreLost = true;
      for (const kind of ['move-leader', 'start']) world.refuse.add(kind);
      world.step();
      world.killsAreLost = false;
      world.refuse.clear();
      expect(world.nowMs).toBeGreaterThan(nowMs);
      world.until(isOver(world));
      world.until(() => world.isWhole());
      expect(world.seat('etcd-1').launches).toBe(2);
    },
  );

  it('kills no task if the task has already ended', () => {
    const world = wholeWorld();
    open(world, 'etcd-1');
    world.end('etcd-1', 'ended');
    world.until(isOver(world));
    expect(actionLog(world)).toEqual(['relaunch etcd-1', 'start etcd-1']);
  });

  it('a member that is lost during a restart is replaced', () => {
    const world = wholeWorld();
    const { id } = open(world, 'etcd-1');
    world.step();
    world.agentsGone.add(world.seat('etcd-1').agentId);
    world.step();
    expect(world.record.disruption).toBeNull();
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1').id).not.toBe(id);
  });

  it('waits for an unreachable agent until the seat counts as lost', () => {
    const world = wholeWorld();
    world.killsAreLost = true;
    const { task, agentId } = open(world, 'etcd-1');
    world.step();
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    world.member('etcd-1').up = false;
    world.step(5_000);
    expect(world.record.disruption).not.toBeNull();
    world.until(isOver(world), 20, 5_000);
    expect(kills(world)).toHaveLength(1);
    world.until(() => world.last?.health.state === 'healthy');
    expect(world.seat('etcd-1').agentId).not.toBe(agentId);
  });

  it('waits until the repair of another member has finished', () => {
    const world = wholeWorld(5);
    world.leader = world.member('etcd-0').memberId;
    world.loseAgent('etcd-4');
    world.until(() => world.record.intent !== null);
    open(world, 'etcd-1');
    world.until(isOver(world));
    const changes = actionLog(world).filter((line) => /^(member|kill|relaunch)/.test(line));
    expect(changes.map((line) => line.split(' ')[0])).toEqual([
      'member-remove',
      'member-add',
      'member-promote',
      'kill',
      'relaunch',
    ]);
  });

  it('an uninstall cancels a restart', () => {
    const world = wholeWorld();
    open(world, 'etcd-1');
    world.record = {
      ...world.record,
      uninstall: { askedAtMs: 1, by: 'operator', confirmed: true, skipped: [] },
    };
    world.step();
    expect(world.record.disruption).toBeNull();
  });

  it('is possible for the only member if it is forced', () => {
    const world = wholeWorld(1);
    expect(objection(world, 'etcd-0')).toContain('0 of 1 voters would be healthy');
    open(world, 'etcd-0', { forced: true });
    world.until(isOver(world));
    expect(world.story).toContain('relaunch etcd-0');
  });

  it('is finished as soon as etcd runs, if it was forced without a quorum', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).phase = 'backing-off';
    world.step();
    open(world, 'etcd-1', { forced: true });
    world.until(isOver(world));
    expect(actionLog(world).at(-1)).toBe('start etcd-1');
  });
});

describe('a pause', () => {
  it('hands over leadership, then keeps etcd stopped until the member is resumed', () => {
    const world = wholeWorld();
    world.leader = world.member('etcd-1').memberId;
    open(world, 'etcd-1', { kind: 'pause' });
    world.until(isOver(world));
    expect(world.story.map((line) => line.split(' ')[0])).toEqual(['move-leader', 'stop']);
    expect(world.seat('etcd-1').paused).toMatchObject({ by: 'alice' });
    for (let step = 0; step < 50; step += 1) world.step(5_000);
    expect(world.member('etcd-1').phase).toBe('stopped');
    expect(world.record.intent).toBeNull();
    expect(codes(world)).toContain('member-paused');
    expect(objection(world, 'etcd-0')).toBe('etcd-1 is paused');
    world.record = { ...world.record, seats: world.record.seats.map((seat) => ({ ...seat, paused: null })) };
    world.until(() => world.isWhole());
  });

  it('a pause does not stop etcd once the other members lose their quorum', () => {
    const world = wholeWorld();
    world.refuse.add('stop');
    open(world, 'etcd-1', { kind: 'pause' });
    world.until(() => world.seat('etcd-1').paused !== null);
    world.member('etcd-0').up = false;
    world.step();
    world.refuse.clear();
    for (let step = 0; step < 5; step += 1) world.step();
    expect(world.member('etcd-1').phase).toBe('running');
    expect(codes(world)).toContain('disruption-waits');
    world.member('etcd-0').up = true;
    world.until(isOver(world));
    expect(world.member('etcd-1').phase).toBe('stopped');
  });

  it('is cancelled if etcd could not be stopped within 10 minutes', () => {
    const world = wholeWorld();
    world.refuse.add('stop');
    open(world, 'etcd-1', { kind: 'pause' });
    for (let step = 0; step < 125; step += 1) world.step(5_000);
    expect(world.record.disruption).toBeNull();
    expect(world.seat('etcd-1').paused).toBeNull();
    expect(world.last?.health.state).toBe('healthy');
  });

  it('a paused member stays paused after a relaunch', () => {
    const world = wholeWorld();
    open(world, 'etcd-1', { kind: 'pause' });
    world.until(isOver(world));
    world.end('etcd-1', 'ended');
    world.until(() => world.story.includes('relaunch etcd-1'));
    for (let step = 0; step < 10; step += 1) world.step();
    expect(world.member('etcd-1').phase).toBe('stopped');
  });

  it('ends if the agent is gone, and the member is replaced', () => {
    const world = wholeWorld();
    open(world, 'etcd-1', { kind: 'pause' });
    world.until(isOver(world));
    world.agentsGone.add(world.seat('etcd-1').agentId);
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1').paused).toBeNull();
  });
});

describe('a member', () => {
  it('a healthy cluster allows a disruption', () => {
    expect(objection(wholeWorld(), 'etcd-1')).toBeNull();
  });

  it('may not be disrupted before the cluster has formed', () => {
    const world = new SmallWorld();
    world.step();
    expect(objection(world, 'etcd-0')).toBe('the cluster has not formed yet');
  });

  it('may not be disrupted while another is being replaced', () => {
    const world = wholeWorld(5);
    world.loseAgent('etcd-4');
    world.until(() => world.record.intent !== null);
    expect(objection(world, 'etcd-1')).toContain('a membership change for etcd-4 is in progress');
  });

  it('may be disrupted if it is down itself', () => {
    const world = wholeWorld();
    world.member('etcd-1').up = false;
    expect(objection(world, 'etcd-0')).toContain('1 of 3 voters would be healthy');
    expect(objection(world, 'etcd-1')).toBeNull();
  });

  it('may not be disrupted without a quorum', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-0', 'etcd-2']) world.member(slot).up = false;
    expect(objection(world, 'etcd-1')).toContain('no member can complete a linearizable read');
  });
});
