import { describe, expect, it } from 'vitest';
import type { Probe } from '../../src/protocol/member-status.ts';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { type SmallMember, SmallWorld } from './small-world.ts';

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];

function wholeWorld(): SmallWorld {
  const world = new SmallWorld();
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

/** While `isLate`, each supervisor reports the last probe that it made before. */
class LateWorld extends SmallWorld {
  isLate = false;
  readonly #probes = new Map<SmallMember, Probe>();

  protected override probe(member: SmallMember): Probe {
    const probe = (this.isLate ? this.#probes.get(member) : undefined) ?? super.probe(member);
    this.#probes.set(member, probe);
    return probe;
  }
}

/** Makes the supervisor report the given data problem, or intact data if `null`. */
function find(world: SmallWorld, slot: string, dataProblem: 'corrupt' | null): void {
  const member = world.members.get(world.record.seats.find((seat) => seat.slot === slot)?.id ?? '');
  if (member === undefined) throw new Error(`${slot} never ran`);
  member.phase = dataProblem === null ? 'stopped' : 'failed';
  member.dataProblem = dataProblem;
}

/** Marks seats as lost in the way an earlier release did. */
function giveUp(world: SmallWorld, slots: readonly string[], message: string): void {
  const lost = { cause: 'data', message } as const;
  const seats = world.record.seats.map((seat) => (slots.includes(seat.slot) ? { ...seat, lost } : seat));
  world.record = parseRecord(Buffer.from(JSON.stringify({ ...world.record, schemaVersion: 5, seats })));
}

const lostSlots = (world: SmallWorld): readonly string[] =>
  world.record.seats.filter(({ lost }) => lost !== null).map(({ slot }) => slot);

const TOUCH = '/volume/epoch-1/data holds .touch, which is not etcd’s';

describe('without a quorum', () => {
  it('members with damaged data are kept without a quorum, and return once repaired', () => {
    const world = wholeWorld();
    const before = world.record.seats.map(({ id }) => id);
    for (const slot of SLOTS) find(world, slot, 'corrupt');
    for (let step = 0; step < 50; step += 1) world.step(5_000);
    expect(lostSlots(world)).toEqual([]);
    expect(world.last?.blocked.map(({ code }) => code)).toEqual(
      expect.arrayContaining(['no-quorum', 'member-failed']),
    );
    for (const slot of SLOTS) find(world, slot, null);
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ id }) => id)).toEqual(before);
  });

  it('a blank volume is reported and kept, because its disk may not be mounted yet', () => {
    const world = wholeWorld();
    const identities = SLOTS.map((slot) => world.member(slot).identity);
    for (const slot of SLOTS) Object.assign(world.member(slot), { phase: 'idle', identity: null });
    for (let step = 0; step < 50; step += 1) world.step(5_000);
    expect(lostSlots(world)).toEqual([]);
    expect(world.last?.blocked.map(({ code }) => code)).toContain('volume-blank');
    for (const [at, slot] of SLOTS.entries()) {
      Object.assign(world.member(slot), { phase: 'stopped', identity: identities[at] });
    }
    world.until(() => world.isWhole());
  });

  it('blank volumes are kept although the survivor’s last read still had a quorum', () => {
    const world = new LateWorld();
    world.until(() => world.isWhole());

    world.isLate = true;
    for (const slot of SLOTS.slice(1)) Object.assign(world.member(slot), { phase: 'idle', identity: null });
    world.step();

    expect(lostSlots(world)).toEqual([]);
    expect(world.last?.blocked.map(({ code }) => code)).toContain('volume-blank');
  });

  it('members abandoned by an older release are restarted with their intact data, even after their tasks have ended', () => {
    const world = wholeWorld();
    const before = world.record.seats.map(({ id }) => id);
    for (const slot of SLOTS) {
      world.end(slot, 'ended');
      find(world, slot, null);
    }
    giveUp(world, SLOTS, TOUCH);
    world.until(() => world.isWhole(), 100);
    expect(world.record.seats.map(({ id }) => id)).toEqual(before);
    expect(world.story.filter((line) => line.startsWith('member-'))).toEqual([]);
  });

  it('members on unreachable agents are not replaced until the others are a quorum', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-1', 'etcd-2']) {
      const { task, agentId } = world.seat(slot);
      world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
      world.member(slot).up = false;
    }
    for (let step = 0; step < 50; step += 1) world.step(5_000);
    expect(lostSlots(world)).toEqual([]);
  });

  it('the last member to return after a long outage of all hosts gets its full timeout again', () => {
    const world = wholeWorld();
    const before = world.record.seats.map(({ id }) => id);
    for (const slot of SLOTS) {
      const { task, agentId } = world.seat(slot);
      world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
      world.member(slot).up = false;
    }
    for (let step = 0; step < 50; step += 1) world.step(5_000);
    const back = (slot: string) => {
      const { task, agentId } = world.seat(slot);
      world.tasks.set(task, { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: true });
      world.member(slot).up = true;
    };
    back('etcd-0');
    back('etcd-1');
    for (let step = 0; step < 8; step += 1) world.step(5_000);
    expect(world.last?.health.state).toBe('degraded');
    expect(lostSlots(world)).toEqual([]);
    back('etcd-2');
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ id }) => id)).toEqual(before);
  });

  it('seats on which no supervisor starts are released, and do not fill the record', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-1', 'etcd-2']) world.loseAgent(slot);
    world.silentMs = world.spec.launchTimeoutMs;
    for (let step = 0; step < 20; step += 1) {
      world.step();
      for (const { seat, ...member } of world.members.values()) {
        if (member.phase === 'idle') world.members.set(seat.id, { seat, ...member, up: false });
      }
    }
    expect(world.members.size).toBeGreaterThan(20);
    expect(world.record.seats.length).toBeLessThanOrEqual(5);
  });

  it('a member whose disk is permanently gone counts as lost', () => {
    const world = wholeWorld();
    for (const slot of ['etcd-1', 'etcd-2']) world.loseAgent(slot);
    world.offersFit = false;
    world.step();
    expect(lostSlots(world)).toEqual(['etcd-1', 'etcd-2']);
  });
});

describe('with a quorum', () => {
  it('a member returns if its data is repaired before it has a successor', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const { id } = world.seat('etcd-1');
    find(world, 'etcd-1', 'corrupt');
    world.step();
    expect(lostSlots(world)).toEqual(['etcd-1']);
    find(world, 'etcd-1', null);
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1').id).toBe(id);
  });

  it('a healthy member is reinstated if an older release abandoned it because of .touch', () => {
    const world = wholeWorld();
    world.offersFit = false;
    world.member('etcd-1').dataProblem = 'corrupt';
    giveUp(world, ['etcd-1'], TOUCH);
    world.until(() => world.isWhole());
    expect(world.story).toEqual([]);
  });

  // A record in schema 5 states a proof in these words.
  it.for([
    'its data differs from that of 2 of 3 voters at revision 7',
    'etcd says that this member was removed from its cluster',
    'the cluster does not list its member any more',
    'the cluster that was adopted does not list it',
    'its log lacks what its member had reported: term 2, index 5 is below the reported 2, 9',
  ])('a loss that the cluster has proven is final: %s', (message) => {
    const world = wholeWorld();
    world.offersFit = false;
    giveUp(world, ['etcd-1'], message);
    find(world, 'etcd-1', null);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(lostSlots(world)).toEqual(['etcd-1']);
    expect(world.story).toEqual([]);
  });

  it('a member whose log turned out too short while etcd ran is not started again', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const member = world.member('etcd-1');
    member.dataProblem = 'data-rolled-back';
    world.step();
    Object.assign(member, { phase: 'stopped', dataProblem: null });
    for (let step = 0; step < 20; step += 1) world.step();
    expect(lostSlots(world)).toEqual(['etcd-1']);
    expect(world.story).toEqual([]);
  });

  it('no member is given up because a supervisor before 0.9 calls its data corrupt', () => {
    const world = wholeWorld();
    world.build = '0.1.0+1a';
    for (const slot of SLOTS) find(world, slot, 'corrupt');
    for (let passes = 0; passes < 5; passes += 1) world.step();

    expect(world.record.seats.map(({ lost }) => lost)).toEqual([null, null, null]);
  });

  it('a member whose data lacks entries that it had reported does not return', () => {
    const world = wholeWorld();
    world.offersFit = false;
    giveUp(world, ['etcd-1'], TOUCH);
    const seats = world.record.seats.map((seat) =>
      seat.slot === 'etcd-1' && seat.data !== null
        ? { ...seat, data: { ...seat.data, floor: { term: '2', index: '900' } } }
        : seat,
    );
    world.record = { ...world.record, seats };
    find(world, 'etcd-1', null);
    for (let step = 0; step < 20; step += 1) world.step();
    expect(lostSlots(world)).toEqual(['etcd-1']);
  });
});

it('keeps the seat of a member that is being replaced, even if the record has it in another slot', () => {
  const world = wholeWorld();
  const { id } = world.seat('etcd-2');
  world.refuse.add('member-promote');
  world.loseAgent('etcd-2');
  world.until(() => world.record.intent?.add?.memberId != null);
  const { seats, intent } = world.record;
  if (intent?.remove == null) expect.unreachable();
  world.record = {
    ...world.record,
    seats: seats.map((seat) => (seat.id === id ? { ...seat, slot: 'etcd-0' } : seat)),
    intent: { ...intent, remove: { ...intent.remove, seat: null } },
  };
  world.step();
  expect(world.record.seats.map((seat) => seat.id)).toContain(id);
  world.refuse.clear();
  world.until(() => world.isWhole());
});
