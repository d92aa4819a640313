import { describe, expect, it, test } from 'vitest';
import { sizeProblem } from '../../src/reconcile/cluster/scaling.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

const scaled = (world: SmallWorld, size: number): CommandAnswer =>
  world.tell({ kind: 'scale', size, by: 'alice' });

const removals = (world: SmallWorld) => world.story.filter((line) => line.startsWith('member-remove'));
const blocks = (world: SmallWorld) => world.last?.blocked.map(({ code }) => code) ?? [];
const slots = (world: SmallWorld) => world.record.seats.map(({ slot }) => slot).sort();
const idOf = (world: SmallWorld, slot: string) => world.member(slot).memberId ?? '';
/** Makes the member unresponsive while its task keeps running. */
function silence(world: SmallWorld, slot: string): void {
  world.member(slot).up = false;
}

describe('a command to change the cluster size', () => {
  test.each([
    [0, '1, 3, 5 or 7'],
    [2, 'tolerate no more failures than 1'],
    [4, 'tolerate no more failures than 3'],
    [8, '1, 3, 5 or 7'],
    [2.5, '1, 3, 5 or 7'],
  ])('is rejected with the reason for a size of %s', (size, reason) => {
    expect(sizeProblem(size)).toContain(reason);
    const world = wholeWorld();
    const before = world.record;
    expect(scaled(world, size)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining(reason),
    });
    expect(world.record).toBe(before);
  });

  test.each([
    { from: 1, freeShare: 0, isNoted: true },
    { from: 1, freeShare: 0.5, isNoted: false },
    { from: 3, freeShare: 0, isNoted: false },
  ])('names the defragmentation that a single member had off: %o', ({ from, freeShare, isNoted }) => {
    const world = wholeWorld(from);
    world.spec = { ...world.spec, defragment: { freeShare, window: null } };

    const { outcome, message } = scaled(world, 5);
    expect([outcome, String(message).includes('defragment-threshold')]).toEqual(['done', isNoted]);
  });

  it('is rejected before the cluster has formed', () => {
    const world = new SmallWorld();
    world.step();
    expect(scaled(world, 5)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('formed'),
    });
  });

  it('is rejected without a quorum', () => {
    const world = wholeWorld();
    silence(world, 'etcd-0');
    silence(world, 'etcd-1');
    world.step();
    expect(scaled(world, 5)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('linearizable'),
    });
  });

  it('is recorded once, with the operator’s name', () => {
    const world = wholeWorld();
    expect(scaled(world, 5).outcome).toBe('done');
    expect(world.record).toMatchObject({ size: 5, sizeOption: 3, scaling: { from: 3, by: 'alice' } });
    expect(scaled(world, 5).outcome).toBe('already');
  });
});

describe('the option --cluster-size', () => {
  const optionIs = (world: SmallWorld, size: number | null) => {
    world.spec = { ...world.spec, size };
  };

  it('is applied when it has changed', () => {
    const world = wholeWorld();
    optionIs(world, 5);
    world.until(() => world.record.size === 5 && world.isWhole());
    expect(world.record).toMatchObject({ sizeOption: null, scaling: null });
  });

  it('only a changed --cluster-size overrides an earlier command', () => {
    const world = wholeWorld();
    scaled(world, 5);
    world.until(() => world.isWhole());
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.record).toMatchObject({ size: 5, sizeOption: 3, scaling: null });
    optionIs(world, 1);
    world.until(() => world.record.size === 1 && world.isWhole(), 200);
    expect(world.record.sizeOption).toBeNull();
  });

  it('changes nothing if it is set to the size that a command has requested', () => {
    const world = wholeWorld();
    scaled(world, 5);
    world.until(() => world.isWhole());
    optionIs(world, 5);
    world.step();
    expect(world.record).toMatchObject({ size: 5, sizeOption: null, scaling: null });
  });

  it('changes nothing if it is removed, or set again to its old value', () => {
    const world = wholeWorld();
    scaled(world, 5);
    world.until(() => world.isWhole());
    optionIs(world, null);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.record).toMatchObject({ size: 5, sizeOption: 3, scaling: null });
    expect(scaled(world, 5).outcome).toBe('already');
    optionIs(world, 3);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.record).toMatchObject({ size: 5, sizeOption: 3, scaling: null });
  });

  it('is applied when it is set for the first time', () => {
    const world = wholeWorld();
    optionIs(world, null);
    scaled(world, 5);
    world.until(() => world.isWhole());
    expect(world.record).toMatchObject({ size: 5, sizeOption: 3 });
    optionIs(world, 1);
    world.until(() => world.record.size === 1 && world.isWhole(), 200);
  });

  it('waits while the size cannot be changed, and the status says so', () => {
    const world = wholeWorld();
    silence(world, 'etcd-0');
    silence(world, 'etcd-1');
    optionIs(world, 5);
    world.step();
    expect(world.record.size).toBe(3);
    expect(blocks(world)).toContain('size-waits');
    world.member('etcd-0').up = true;
    world.step();
    expect(world.record.size).toBe(5);
  });

  it('is overridden by a command while it waits', () => {
    const world = wholeWorld();
    silence(world, 'etcd-0');
    silence(world, 'etcd-1');
    optionIs(world, 5);
    world.step();
    expect(scaled(world, 3).outcome).toBe('done');
    world.member('etcd-0').up = true;
    world.member('etcd-1').up = true;
    for (let step = 0; step < 10; step += 1) world.step();
    expect(world.record).toMatchObject({ size: 3, sizeOption: 5 });
  });
});

describe('growing', () => {
  it('adds new members as learners, one at a time', () => {
    const world = wholeWorld();
    scaled(world, 5);
    let learnersMax = 0;
    world.until(() => {
      learnersMax = Math.max(learnersMax, world.listed.filter(({ isLearner }) => isLearner).length);
      return world.isWhole();
    });
    expect(learnersMax).toBe(1);
    expect(world.voters()).toHaveLength(5);
    expect(slots(world)).toEqual(['etcd-0', 'etcd-1', 'etcd-2', 'etcd-3', 'etcd-4']);
    expect(removals(world)).toEqual([]);
    expect(world.record.scaling).toBeNull();
  });

  it('reports that no offer fits, and does not touch running members', () => {
    const world = wholeWorld();
    world.offersFit = false;
    scaled(world, 5);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(blocks(world)).toContain('waits-for-offers');
    expect(world.voters()).toHaveLength(3);
    expect(world.story).toEqual([]);
  });

  it('a stalled scale-up can be reverted', () => {
    const world = wholeWorld();
    scaled(world, 5);
    world.step();
    world.offersFit = false;
    world.until(() => world.voters().length === 4 || world.passes > 80, 80);
    scaled(world, 3);
    world.until(() => world.isWhole(), 200);
    expect(slots(world)).toEqual(['etcd-0', 'etcd-1', 'etcd-2']);
    expect(world.record.scaling).toBeNull();
  });

  it.each(['member-add', 'start', 'member-promote'])('can be reverted after the order %s', (kind) => {
    const world = wholeWorld();
    scaled(world, 5);
    world.until(() => world.story.some((line) => line.startsWith(kind)));
    scaled(world, 3);
    world.until(() => world.isWhole(), 200);
    expect(world.voters()).toHaveLength(3);
    expect(slots(world)).toEqual(['etcd-0', 'etcd-1', 'etcd-2']);
  });

  it('keeps the intent of a pending addition after the size is reverted', () => {
    const world = wholeWorld();
    world.refuse.add('member-add');
    scaled(world, 5);
    world.until(() => world.record.intent?.committed === true);
    scaled(world, 3);
    world.step(5_000);
    expect(world.record.intent).not.toBeNull();
    world.until(() => world.isWhole(), 60, 1_000);
  });

  it('waits while the deploy plan is paused', () => {
    const world = wholeWorld();
    world.record = {
      ...world.record,
      plans: { paused: [{ plan: 'deploy', by: 'alice', atMs: 0 }], forced: [] },
    };
    scaled(world, 5);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.record.seats).toHaveLength(3);
    expect(blocks(world)).toContain('deploy-paused');
  });
});

describe('shrinking', () => {
  it('removes members and releases their seats one at a time, highest slot first', () => {
    const world = wholeWorld(5);
    const [third, fourth] = [idOf(world, 'etcd-3'), idOf(world, 'etcd-4')];
    scaled(world, 3);
    world.until(() => world.isWhole(), 200);
    expect(removals(world).map((line) => line.split(' ').at(-1))).toEqual([fourth, third]);
    const [first, second] = ['etcd-4', 'etcd-3'].map((slot) =>
      world.story.findIndex((line) => line.startsWith(`kill ${slot}`)),
    );
    expect(first).toBeLessThan(second ?? 0);
    const released = world.story.filter((line) => line.startsWith('release'));
    expect(released).toHaveLength(2);
    expect(world.record).toMatchObject({ scaling: null, sizeOption: 5, leaving: [] });
  });

  it('can reduce the cluster to one member', () => {
    const world = wholeWorld(3);
    scaled(world, 1);
    world.until(() => world.isWhole(), 200);
    expect(slots(world)).toEqual(['etcd-0']);
    expect(world.voters()).toEqual([idOf(world, 'etcd-0')]);
  });

  it('hands over leadership to a member that stays before it removes the leader', () => {
    const world = wholeWorld(5);
    world.leader = idOf(world, 'etcd-4');
    world.step();
    scaled(world, 3);
    world.until(() => removals(world).length > 0);
    const handover = world.story.find((line) => line.startsWith('move-leader'));
    const staying = ['etcd-0', 'etcd-1', 'etcd-2'].map((slot) => idOf(world, slot));
    expect(staying).toContain(handover?.split(' ').at(-1));
  });

  it('removes a dead surplus voter first, and does not replace it', () => {
    const world = wholeWorld(5);
    const dead = idOf(world, 'etcd-3');
    silence(world, 'etcd-3');
    world.step();
    scaled(world, 3);
    world.until(() => removals(world).length > 0);
    expect(removals(world)).toEqual([expect.stringContaining(dead)]);
    world.until(() => world.record.seats.length === 3, 200);
    expect(world.story.filter((line) => line.startsWith('place'))).toEqual([]);
  });

  it('waits while one of the remaining members is briefly unresponsive', () => {
    const world = wholeWorld(5);
    silence(world, 'etcd-1');
    world.step();
    scaled(world, 3);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(removals(world)).toEqual([]);
    expect(blocks(world)).toContain('decommission-waits');
    world.member('etcd-1').up = true;
    world.until(() => world.isWhole(), 200);
  });

  it('cancels a stalled removal that has become unsafe', () => {
    const world = wholeWorld(5);
    world.refuse.add('member-remove');
    scaled(world, 3);
    world.until(() => world.record.intent?.committed === true);
    world.loseAgent('etcd-0');
    world.loseAgent('etcd-1');
    world.step();
    expect(world.record.intent?.slot).toBe('etcd-4');
    world.refuse.clear();
    world.until(() => world.isWhole(), 200, 500);
    expect(world.voters()).toHaveLength(3);
  });

  it('raising the size again keeps the members that are not removed yet', () => {
    const world = wholeWorld(5);
    scaled(world, 3);
    world.until(() => removals(world).length === 1);
    scaled(world, 5);
    const third = idOf(world, 'etcd-3');
    world.until(() => world.isWhole(), 200);
    expect(removals(world)).toHaveLength(1);
    expect(idOf(world, 'etcd-3')).toBe(third);
    expect(world.voters()).toHaveLength(5);
  });

  it('raising the size again cancels a removal that is not ordered yet', () => {
    const world = wholeWorld(5);
    world.nameShares = true;
    world.until(() => world.record.seats.every(({ nameTask }) => nameTask !== null));
    scaled(world, 3);
    // The member's DNS name is removed first.
    world.step();
    expect(world.record.intent).toMatchObject({ slot: 'etcd-4', committed: false });
    scaled(world, 5);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(removals(world)).toEqual([]);
    expect(world.record).toMatchObject({ intent: null, scaling: null });
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
  });

  it('waits while the decommission plan is paused', () => {
    const world = wholeWorld(5);
    const paused = [{ plan: 'decommission' as const, by: 'alice', atMs: 0 }];
    world.record = { ...world.record, plans: { paused, forced: [] } };
    scaled(world, 3);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(removals(world)).toEqual([]);
    expect(blocks(world)).toContain('decommission-waits');
    world.record = { ...world.record, plans: { paused: [], forced: [] } };
    world.until(() => world.isWhole(), 200);
  });

  it('destroys no volume before all other members are healthy', () => {
    const world = wholeWorld(5);
    scaled(world, 3);
    world.until(() => world.story.some((line) => line.startsWith('kill etcd-4')));
    silence(world, 'etcd-0');
    for (let step = 0; step < 20; step += 1) world.step();
    expect(world.story.some((line) => line.startsWith('release'))).toBe(false);
    expect(blocks(world)).toContain('surplus-kept');
    world.member('etcd-0').up = true;
    world.until(() => world.isWhole(), 200);
  });

  it('restarts a voter if the quorum is lost before its removal is committed', () => {
    const world = wholeWorld(3);
    world.refuse.add('member-remove');
    scaled(world, 1);
    world.until(() => world.record.intent?.committed === true);
    for (const slot of ['etcd-0', 'etcd-1']) world.end(slot, 'ended');
    const seat = world.record.seats.find(({ slot }) => slot === 'etcd-2');
    if (seat === undefined) throw new Error('its seat is not in the record any more');
    const member = world.members.get(seat.id);
    if (member !== undefined) member.phase = 'stopped';
    world.refuse.clear();
    world.until(() => world.isWhole(), 300, 500);
    expect(world.voters()).toHaveLength(1);
  });
});
