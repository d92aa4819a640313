import { describe, expect, it } from 'vitest';
import { NOT_MEASURED } from '../../../src/protocol/api/drill-report.ts';
import { LIVE_DRILLS, type LiveDrillName } from '../../../src/protocol/live-drill.ts';
import { createChance } from '../../sim/prng.ts';
import { DRILL_ID, DrillWorld } from './drill-world.ts';

const VICTIMS: Readonly<Record<LiveDrillName, string>> = {
  'kill-follower': 'etcd-1',
  'kill-leader': 'etcd-0',
  'kill-supervisor': 'etcd-1',
  'replace-member': 'etcd-1',
};

/** Opens a drill and asks for its fault. No pass has seen that request yet. */
async function struck(name: LiveDrillName, world = new DrillWorld()): Promise<DrillWorld> {
  expect(world.open(name).outcome).toBe('done');
  await world.run(1_000);
  expect(world.break(VICTIMS[name]).outcome).toBe('done');
  return world;
}

async function expectEnded(world: DrillWorld, outcome: string, reason: string): Promise<void> {
  expect(world.record).not.toHaveProperty('drill');
  expect(world.record.disruption).toBeNull();
  expect(await world.keeper.history()).toMatchObject([
    { id: DRILL_ID, place: 'live', outcome, problems: [expect.stringContaining(reason)] },
  ]);
}

const restart = (world: DrillWorld, slot: string) =>
  world.tell({ kind: 'pod', verb: 'restart', slot, by: 'bob', force: false });

describe('a live drill is refused', () => {
  const cases: readonly (readonly [string, (world: DrillWorld) => unknown, string])[] = [
    ['without --allow-drills', (world) => (world.spec = { ...world.spec, allowsDrills: false }), 'not allow'],
    ['if a member is down', (world) => (world.member('etcd-2').up = false), 'only 2 of 3'],
    [
      'without a quorum',
      (world) => (world.member('etcd-1').up = world.member('etcd-2').up = false),
      'linearizable read',
    ],
    ['during a restart', (world) => restart(world, 'etcd-2'), 'the restart of etcd-2 is in progress'],
    ['during another drill', (world) => world.open('kill-follower', 'monday'), 'of alice has not finished'],
    [
      'if no backup is verified',
      (world) => (world.archive = { archivedRevision: '100', verifiedFull: null }),
      'no backup has been verified',
    ],
    ['during an alarm', (world) => (world.alarms = [{ memberId: 'a1', alarm: 'NOSPACE' }]), 'alarm NOSPACE'],
    [
      'if an agent is out of sight',
      (world) =>
        world.tasks.set(world.seat('etcd-2').task, { kind: 'unreachable', state: '', agentId: null }),
      'does not report the task of etcd-2',
    ],
    [
      'while repairs are paused',
      (world) => (world.record.plans.paused = [{ plan: 'recovery', by: 'bob', atMs: 0 }]),
      'plan is paused',
    ],
    ['on an almost full database', (world) => (world.member('etcd-1').sizeBytes = 2 ** 31 - 1), 'its quota'],
  ];
  it.each(cases)('%s', (_title, spoil, reason) => {
    const world = new DrillWorld();
    spoil(world);
    const before = world.record;
    const { outcome, message, hint } = world.open('kill-leader');
    expect({ outcome, record: world.record }).toEqual({ outcome: 'refused', record: before });
    expect(message).toContain(reason);
    expect(hint).toBeTruthy();
  });

  it('on a single member', () => {
    expect(new DrillWorld(1).open('replace-member').message).toContain('at least 3 voters, but has 1');
  });

  it('if the supervisor’s death would take the data with it', () => {
    const world = new DrillWorld(3, 'sandbox');
    expect(world.open('kill-supervisor').message).toContain('task sandbox');
    expect(world.open('kill-leader').outcome).toBe('done');
  });

  it('but not with a verified backup', () => {
    const world = new DrillWorld();
    world.archive = { archivedRevision: '100', verifiedFull: { finishedAtMs: 0, rollout: null } };
    expect(world.open('replace-member').outcome).toBe('done');
  });

  it('at its fault, if a member has failed since it was opened, or the victim has the wrong role', () => {
    const world = new DrillWorld(5);
    world.open('kill-follower');
    expect(world.break('etcd-0').message).toContain('etcd-0 is the leader');
    expect(world.break('etcd-6').message).toContain('no such member');
    world.member('etcd-4').up = false;
    expect(world.break('etcd-1').message).toContain('only 4 of 5');
    expect(world.record.drill?.victim).toBeNull();
  });
});

describe('a live drill', () => {
  it.each([
    ['kill-follower', ['etcd of etcd-1']],
    ['kill-leader', ['etcd of etcd-0']],
    ['kill-supervisor', ['supervisor of etcd-1']],
    ['replace-member', []],
  ] as const)('%s breaks one member, and leaves no trace in the record', async (name, kills) => {
    const world = await struck(name);
    const seat = world.record.drill?.victim?.seat;
    await world.run(1_000);
    world.restartEtcds();
    await world.run(8_000);
    expect(world.kills).toEqual(kills);
    expect(world.story.filter((line) => line.startsWith('move-leader'))).toEqual([]);
    expect(world.seat(VICTIMS[name]).id !== seat).toBe(name === 'replace-member');
    expect(world.isWhole()).toBe(true);
    const about = { id: DRILL_ID, name, place: 'live', size: 3, etcdVersion: null, startedAtMs: 0 } as const;
    await world.keeper.report({ ...NOT_MEASURED, ...about, outcome: 'passed', problems: [] });
    await world.run(500);
    expect(world.record).not.toHaveProperty('drill');
    expect(await world.keeper.history()).toMatchObject([{ outcome: 'passed', problems: [] }]);
  });

  it('keeps other disruptions out until its victim serves again', async () => {
    const world = await struck('kill-follower', new DrillWorld(5));
    await world.run(3_000);
    expect(restart(world, 'etcd-3').message).toContain('the drill on etcd-1 is in progress');
    world.restartEtcds();
    await world.run(500);
    expect(restart(world, 'etcd-3').outcome).toBe('done');
  });

  it('breaks nothing more when its commands are repeated, also after it has ended', async () => {
    const world = await struck('kill-follower');
    await world.run(1_000);
    world.restartEtcds();
    await world.run(1_000);
    expect([world.open('kill-follower').outcome, world.break('etcd-1').outcome]).toEqual([
      'already',
      'already',
    ]);
    expect(world.break('etcd-2').outcome).toBe('refused');
    world.abort();
    await world.run(2_000);
    expect(world.abort().outcome).toBe('already');
    world.open('kill-follower');
    world.break('etcd-1');
    await world.run(2_000);
    expect(world.kills).toHaveLength(1);
    await expectEnded(world, 'aborted', 'bob aborted');
  });

  it('is carried on by the next scheduler only while the cluster is healthy', async () => {
    const world = await struck('kill-follower');
    world.replaceScheduler();
    world.member('etcd-2').up = false;
    await world.run(5_000);
    expect(world.last?.blocked).toContainEqual(expect.objectContaining({ code: 'disruption-waits' }));
    expect(world.kills).toEqual([]);
    world.member('etcd-2').up = true;
    await world.run(1_000);
    expect(world.kills).toEqual(['etcd of etcd-1']);
  });

  it('is not carried on by a scheduler that never hears its command', async () => {
    const world = await struck('kill-leader');
    world.replaceScheduler();
    world.pauseMs = null;
    await world.run(13_000);
    expect(world.kills).toEqual([]);
    await expectEnded(world, 'aborted', 'silent for 10s');
  });

  it('is not carried on by a scheduler without --allow-drills', async () => {
    const world = await struck('kill-leader');
    world.replaceScheduler();
    world.spec = { ...world.spec, allowsDrills: false };
    await world.run(2_000);
    expect(world.kills).toEqual([]);
    await expectEnded(world, 'aborted', 'no longer allows');
  });

  it('fails if the command’s writes stop for longer than the limit', async () => {
    const world = await struck('kill-leader');
    world.pauseMs = 10_000;
    await world.run(2_000);
    expect(world.record.drill?.ended).toBeNull();
    world.pauseMs = 10_001;
    world.restartEtcds();
    await world.run(2_000);
    await expectEnded(world, 'failed', 'writes stopped for longer than 10s');
  });

  it('fails if the quorum is lost, whatever the command says', async () => {
    const world = await struck('kill-leader');
    await world.run(500);
    world.member('etcd-2').up = false;
    await world.run(30_000);
    await expectEnded(world, 'failed', 'writes stopped');
  });

  it('stays a disruption for a while after an abort, because its order may still arrive', async () => {
    const world = await struck('kill-follower');
    world.inTransit = [];
    await world.run(500);
    world.abort();
    await world.run(10_000);
    expect(world.inTransit).toHaveLength(1);
    expect(restart(world, 'etcd-2').outcome).toBe('refused');
    await world.run(6_000);
    await expectEnded(world, 'aborted', 'bob aborted');
  });

  it('takes its replacement back if no agent has room', async () => {
    const world = new DrillWorld();
    const seat = world.seat('etcd-1').id;
    world.offersFit = false;
    await (await struck('replace-member', world)).run(63_000, 1_000);
    await expectEnded(world, 'failed', 'no agent had room');
    expect([world.seat('etcd-1').id, world.isWhole()]).toEqual([seat, true]);
  });

  it.each([
    ['takes back a replacement that etcd does not know of', 'prepare', false],
    ['lets a replacement finish that has begun', 'member-promote', true],
  ])('%s, when it is aborted', async (_title, heldAt, isReplaced) => {
    const world = new DrillWorld();
    const seat = world.seat('etcd-1').id;
    world.refuse.add(heldAt);
    await (await struck('replace-member', world)).run(5_000);
    expect(world.story).toContain(`etcd-${isReplaced ? 0 : 1} refuses ${heldAt}`);
    world.abort();
    await world.run(500);
    world.refuse.clear();
    await world.run(8_000);
    await expectEnded(world, 'aborted', 'bob aborted');
    expect([world.seat('etcd-1').id !== seat, world.isWhole()]).toEqual([isReplaced, true]);
  });

  // Every pass also has to get through the checks of S1 to S9.
  it('never breaks twice and always ends, whenever schedulers, orders, members and the command fail', async () => {
    let broken = 0;
    for (let seed = 1; seed <= 48; seed += 1) {
      const { chance } = createChance(seed).stream('drill');
      const name = LIVE_DRILLS[seed % LIVE_DRILLS.length] ?? 'kill-leader';
      const world = await struck(name, new DrillWorld(chance(0.5) ? 3 : 5));
      const other = world.member('etcd-2');
      world.inTransit = [];
      for (let step = 0; step < 25; step += 1) {
        if (chance(0.2)) world.replaceScheduler();
        if (chance(0.2)) world.break(VICTIMS[name]);
        if (chance(0.03)) world.abort();
        if (chance(0.4)) world.restartEtcds();
        if (chance(0.15)) other.up = !other.up;
        if (chance(0.3)) world.deliver();
        world.pauseMs = chance(0.2) ? null : 0;
        await world.run(500);
      }
      [other.up, world.pauseMs] = [true, null];
      world.deliver();
      world.restartEtcds();
      await world.run(40_000, 2_000);
      const count = world.kills.length + world.story.filter((line) => line.startsWith('member-add')).length;
      const { drill, disruption } = world.record;
      expect({ seed, isOnce: count <= 1, drill, disruption, isWhole: world.isWhole() }).toEqual({
        seed,
        isOnce: true,
        drill: undefined,
        disruption: null,
        isWhole: true,
      });
      expect(await world.keeper.history()).toHaveLength(1);
      broken += count;
    }
    expect(broken).toBeGreaterThan(32);
  });
});
