import { describe, expect, it } from 'vitest';
import { placementJudgeOf } from '../../src/framework/placement/judge-placement.ts';
import { placementRulesOf } from '../../src/framework/placement/placement-rules.ts';
import { decommissionPhases } from '../../src/framework/view/decommission-plan.ts';
import { membersOf } from '../../src/framework/view/published-members.ts';
import { concentrationsOf } from '../../src/framework/view/warnings.ts';
import type { PlacementConstraint } from '../../src/protocol/options/placement-constraint.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { parseRecord, serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { decide } from '../../src/reconcile/decide.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 5): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole(), 100);
  world.story.length = 0;
  return world;
}

const scale = (world: SmallWorld, size: number) => world.tell({ kind: 'scale', size, by: 'alice' });
const did = (world: SmallWorld, what: string) => world.story.filter((line) => line.startsWith(what));
const stored = (world: SmallWorld) => JSON.parse(new TextDecoder().decode(serializeRecord(world.record)));

/** Returns the numbers of the members that etcd lists at the end. */
function settle(world: SmallWorld): string {
  world.until(() => world.record.scaling === null && world.isWhole(), 300, 500);
  return world.listed
    .map(({ name }) => name.at(-1))
    .sort()
    .join('');
}

function place(world: SmallWorld, traitsOf: (index: number) => Partial<Seat>): void {
  const seats = world.record.seats.map((seat) => ({ ...seat, ...traitsOf(Number(seat.slot.at(-1))) }));
  world.record = { ...world.record, seats };
}

function withGap(): SmallWorld {
  const world = wholeWorld();
  world.loseAgent('etcd-0');
  world.loseAgent('etcd-2');
  scale(world, 3);
  settle(world);
  world.story.length = 0;
  return world;
}

describe('a scale-down', () => {
  it.each([
    { from: 5, to: 3, dead: [0, 1], kept: '234' },
    { from: 5, to: 3, dead: [1], kept: '023' },
    { from: 5, to: 1, dead: [0, 1], kept: '2' },
    { from: 3, to: 1, dead: [0], kept: '1' },
    { from: 7, to: 5, dead: [0, 6], kept: '12345' },
  ])('removes the dead first, whatever their numbers: %o', ({ from, to, dead, kept }) => {
    const world = wholeWorld(from);
    const deadIds = dead.map((index) => world.member(`etcd-${index}`).memberId);
    world.offersFit = false;
    for (const index of dead) world.loseAgent(`etcd-${index}`);
    world.step();

    expect(scale(world, to).outcome).toBe('done');
    expect(settle(world)).toBe(kept);
    const first = did(world, 'member-remove').slice(0, dead.length);
    expect(first.map((line) => line.split(' ').at(-1)).sort()).toEqual(deadIds.sort());
  });

  it('removes a silent member without waiting for it to be given up', () => {
    const world = wholeWorld();
    world.member('etcd-0').up = false;
    world.silentMs = 11_000;
    world.spec = { ...world.spec, size: 3 };
    world.until(() => world.voters().length === 3);

    expect(world.record.slots).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
  });

  it('prefers a member that may return to one that is gone', () => {
    const world = wholeWorld(7);
    world.offersFit = false;
    world.loseAgent('etcd-0');
    world.loseAgent('etcd-1');
    world.member('etcd-6').up = false;
    world.silentMs = 11_000;
    world.step();
    scale(world, 5);

    expect(world.record.slots).toEqual(['etcd-2', 'etcd-3', 'etcd-4', 'etcd-5', 'etcd-6']);
  });

  it.each([0, 1])('chooses again if a member dies after %i removals', (removals) => {
    const world = wholeWorld();
    world.offersFit = false;
    scale(world, 3);
    world.until(() => did(world, 'member-remove').length === removals);
    world.loseAgent('etcd-0');

    expect(settle(world)).toBe('123');
  });

  it('does not take a restart for a death', () => {
    const world = wholeWorld();
    world.tell({ kind: 'pod', verb: 'restart', slot: 'etcd-0', by: 'alice', force: false });
    world.until(() => world.record.disruption?.begun === true);
    scale(world, 3);

    expect(settle(world)).toBe('012');
  });

  it.each([
    { isBlamed: false, slots: undefined },
    { isBlamed: true, slots: ['etcd-1', 'etcd-2', 'etcd-3'] },
  ])('takes failing reads for a death only if the member is to blame: %o', ({ isBlamed, slots }) => {
    const world = wholeWorld();
    const seen = world.observe(100);
    const serving = { isFailing: true, isBlamed, isStuck: false };
    const members = new Map(
      [...seen.members].map(([id, view]) => [
        id,
        id === world.seat('etcd-0').id ? { ...view, serving } : view,
      ]),
    );

    const { record } = decide({ ...world.spec, size: 3 }, world.record, { ...seen, members });
    expect([record.size, record.slots]).toEqual([3, slots]);
  });

  it('keeps a dead voter until it has a successor, if the cluster has no voter to spare', () => {
    const world = wholeWorld(3);
    world.offersFit = false;
    scale(world, 5);
    world.loseAgent('etcd-0');
    world.step();
    scale(world, 3);
    for (let step = 0; step < 20; step += 1) world.step();

    expect([world.record.slots, world.voters().length]).toEqual([undefined, 3]);
  });

  it('spreads the members over the zones without being told to', () => {
    const world = wholeWorld();
    place(world, (index) => ({ zone: 'aabbc'.charAt(index) }));
    scale(world, 3);

    expect(concentrationsOf(world.record)).toEqual([]);
    expect(settle(world)).toBe('024');
  });

  it.each<[string, PlacementConstraint['operator'], string | null, string]>([
    ['aabbc', 'GROUP_BY', '3', '024'],
    ['aaabb', 'GROUP_BY', '3', '013'],
    ['aaabb', 'GROUP_BY', null, '013'],
    ['abaca', 'UNIQUE', null, '013'],
    ['aaaab', 'MAX_PER', '2', '014'],
    ['abbab', 'CLUSTER', null, '124'],
    ['abcde', 'UNLIKE', 'a|c', '134'],
  ])('keeps the placement rules: racks %s under %s:%s', (racks, operator, parameter, kept) => {
    const world = wholeWorld();
    place(world, (index) => ({ attributes: { rack: racks.charAt(index) } }));
    const rules = placementRulesOf([{ field: 'rack', operator, parameter }]);
    world.spec = { ...world.spec, judgePlacement: placementJudgeOf(rules) };
    scale(world, 3);

    expect(settle(world)).toBe(kept);
  });

  it('puts health before placement', () => {
    const world = wholeWorld();
    place(world, (index) => ({ zone: 'caabb'.charAt(index) }));
    world.loseAgent('etcd-0');
    scale(world, 3);

    expect(settle(world)).toBe('123');
  });

  it('removes a member that is waiting to move, if nothing else decides', () => {
    const world = wholeWorld();
    world.offersFit = false;
    world.maintenance.set(world.seat('etcd-1').agentId, world.nowMs);
    world.step();
    scale(world, 3);

    expect(settle(world)).toBe('023');
  });
});

describe('a cluster with a gap in its names', () => {
  it('fills the gap first when it grows', () => {
    const world = withGap();
    scale(world, 5);

    expect(settle(world)).toBe('01234');
    expect(did(world, 'member-remove')).toEqual([]);
  });

  it('replaces a member under its own name', () => {
    const world = withGap();
    world.loseAgent('etcd-4');
    world.step();

    expect(settle(world)).toBe('134');
  });

  it('updates every member', () => {
    const world = withGap();
    world.spec = { ...world.spec, etcd: { ...world.spec.etcd, snapshotCount: 5 } };
    world.until(() => world.record.seats.every(({ pinned }) => pinned.etcd.snapshotCount === 5), 300, 1_000);

    expect(settle(world)).toBe('134');
  });

  it('shows its members, and only the slots that leave in the decommission plan', () => {
    const world = withGap();
    const members = membersOf(world.record, { observation: null, decision: null });
    expect(members.map(({ slot }) => slot)).toEqual(['etcd-1', 'etcd-3', 'etcd-4']);
    expect(decommissionPhases(world.record, null)).toEqual([]);

    scale(world, 1);
    expect(decommissionPhases(world.record, null).map(({ name }) => name)).toEqual(['etcd-4', 'etcd-3']);
  });

  it('releases a stray volume of the gap, but keeps that of a slot whose member is down', () => {
    const world = withGap();
    world.strays = [{ seat: 'of-the-gap', slot: 'etcd-0' }];
    world.step();
    expect(did(world, 'release')).toEqual(['release of-the-gap']);

    world.member('etcd-4').up = false;
    world.strays = [{ seat: 'of-a-slot', slot: 'etcd-4' }];
    world.step();
    expect(did(world, 'release')).toEqual(['release of-the-gap']);
  });

  it('is stored in a schema that 0.9 refuses, until the gap is filled', () => {
    const world = withGap();
    expect(stored(world)).toMatchObject({ schemaVersion: 11, slots: ['etcd-1', 'etcd-3', 'etcd-4'] });
    expect(parseRecord(serializeRecord(world.record))).toEqual(world.record);

    scale(world, 5);
    settle(world);
    expect(stored(world).schemaVersion).toBeLessThan(11);
  });
});

it('a resize without a gap is stored as 0.9 reads and writes it', () => {
  const world = wholeWorld();
  scale(world, 3);

  const { schemaVersion, slots, scaling } = stored(world);
  expect([schemaVersion < 11, slots]).toEqual([true, undefined]);
  expect(scaling).toEqual({ from: 5, by: 'alice', atMs: world.nowMs, waitedMs: 0, standInMs: 0 });
  expect(parseRecord(serializeRecord(world.record)).scaling).toEqual(world.record.scaling);
});
