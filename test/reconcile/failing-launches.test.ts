import { describe, expect, it } from 'vitest';
import type { TaskEnd } from '../../src/protocol/record/seat.ts';
import type { Observation } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

/** A small world in which other processes may use the ports of members. */
class BusyHosts extends SmallWorld {
  /** Ports in use, by hostname. */
  readonly taken = new Map<string, readonly number[]>();

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    const members = [...seen.members].map(([id, view]) => {
      const hostname = this.record.seats.find((seat) => seat.id === id)?.hostname ?? '';
      const portsTaken = this.taken.get(hostname) ?? [];
      return [id, view.status === null ? view : { ...view, status: { ...view.status, portsTaken } }] as const;
    });
    return { ...seen, members: new Map(members) };
  }
}

const PORT_TAKEN = 'Command exited with status 4: a port that was reserved for it is in use';

function wholeWorld(size = 3): BusyHosts {
  const world = new BusyHosts(size);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

/** Makes every task on the slot's seat fail immediately with this message, until the returned function is called. */
function failAlways(world: BusyHosts, slot: string, message: string): () => void {
  let isFailing = true;
  const { id } = world.seat(slot);
  const fail = () => {
    const seat = world.record.seats.find((one) => one.id === id);
    if (seat === undefined) return;
    const how = { state: 'TASK_FAILED', source: 'SOURCE_EXECUTOR', reason: '' };
    const end: TaskEnd = { ...how, standing: 'ended', message, atMs: world.nowMs };
    world.tasks.set(seat.task, { kind: 'over', end, agentId: seat.agentId });
    world.offered.set(id, { volume: true, complete: true });
    const member = world.members.get(id);
    if (member !== undefined) member.up = false;
  };
  const step = world.step.bind(world);
  world.step = (elapsedMs) => {
    if (isFailing) fail();
    return step(elapsedMs);
  };
  return () => {
    isFailing = false;
  };
}

const blockOf = (world: SmallWorld, code: string): string | undefined =>
  world.last?.blocked.find((one) => one.code === code)?.message;

describe('a port that another process uses', () => {
  it('moves a new member to another host after one launch', () => {
    const world = new BusyHosts(1);
    world.step();
    const { task, id, agentId } = world.seat('etcd-0');
    const how = { state: 'TASK_FAILED', source: 'SOURCE_EXECUTOR', reason: '' };
    const end: TaskEnd = { ...how, standing: 'ended', message: PORT_TAKEN, atMs: world.nowMs };
    world.tasks.set(task, { kind: 'over', end, agentId });
    world.offered.set(id, { volume: true, complete: true });
    world.step();
    world.until(() => world.isWhole());
    expect(world.seat('etcd-0').hostname).toBe('host-2');
  });

  it('moves a new member to another host if its supervisor reports the port', () => {
    const world = new BusyHosts(3);
    world.taken.set('host-2', [2379]);
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ hostname }) => hostname)).not.toContain('host-2');
  });

  it('causes the replacement of a member with data after a minute, if the others are a quorum', () => {
    const world = wholeWorld();
    const { hostname } = world.seat('etcd-1');
    world.taken.set(hostname, [2380]);
    world.member('etcd-1').phase = 'stopped';
    world.refuse.add('start');
    for (let step = 0; step < 10; step += 1) world.step(5_000);
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
    world.until(() => world.record.seats.some(({ lost }) => lost !== null), 10, 5_000);
    world.refuse.clear();
    world.until(() => world.isWhole(), 100);
    expect(world.record.seats.map((seat) => seat.hostname)).not.toContain(hostname);
  });
});

it.for([1, 3])('a new cluster of %i forms although no member can run on its first host', (size) => {
  const world = new BusyHosts(size);
  world.step();
  const first = world.record.seats.map(({ hostname }) => hostname);
  expect(first).toHaveLength(size);
  for (const { slot } of world.record.seats) failAlways(world, slot, 'Command exited with status 126');
  world.until(() => world.isWhole(), 200, 1_000);
  expect(world.record.seats.filter(({ hostname }) => first.includes(hostname))).toEqual([]);
});

describe('a member with data whose tasks end soon after each launch', () => {
  it('a member is replaced after eight failed launches, with advance warning', () => {
    const world = wholeWorld();
    const { hostname } = world.seat('etcd-1');
    failAlways(world, 'etcd-1', 'Command exited with status 7');
    world.until(() => blockOf(world, 'launch-backs-off') !== undefined, 50, 500);
    expect(blockOf(world, 'launch-backs-off')).toMatch(
      /^the task terminated \d times shortly after launch on host-2: Command exited with status 7; retrying in \d+ s; the member will be moved to another host if the number of failed launches reaches 8$/,
    );
    const sinceMs = world.nowMs;
    world.until(() => world.isWhole(), 400, 1_000);
    expect(world.nowMs - sinceMs).toBeLessThan(180_000);
    expect(world.record.seats.map((seat) => seat.hostname)).not.toContain(hostname);
    expect(world.voters()).toHaveLength(3);
  });

  it('is relaunched with backoff while no other host has capacity, and stays if a launch succeeds', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const { id } = world.seat('etcd-1');
    const stopFailing = failAlways(world, 'etcd-1', PORT_TAKEN);
    for (let step = 0; step < 2 * 3600; step += 5) world.step(5_000);
    const launches = world.story.filter((line) => line === 'relaunch etcd-1').length;
    expect(launches).toBeLessThan(30);
    expect(launches).toBeGreaterThan(12);
    stopFailing();
    world.until(() => world.record.seats.every(({ lost }) => lost === null), 200, 5_000);
    expect(world.isWhole()).toBe(true);
    expect(world.seat('etcd-1')).toMatchObject({ id, quickEnds: 0 });
  });

  it('stays if there is no quorum to replace it', () => {
    const world = wholeWorld();
    world.member('etcd-0').phase = 'failed';
    failAlways(world, 'etcd-1', PORT_TAKEN);
    for (let step = 0; step < 600; step += 1) world.step(1_000);
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
    expect(blockOf(world, 'launch-backs-off')).toContain('the member cannot be moved without a quorum');
  });

  it('stays if no other member runs its tarball, because another host might not help', () => {
    const world = wholeWorld();
    const seats = world.record.seats.map((seat) =>
      seat.slot === 'etcd-1' ? seat : { ...seat, pinned: { ...seat.pinned, artifact: 'another' } },
    );
    world.record = { ...world.record, seats };
    failAlways(world, 'etcd-1', 'Command exited with status 7');
    for (let step = 0; step < 600; step += 1) world.step(1_000);
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
    expect(blockOf(world, 'launch-backs-off')).toContain('no other host is running that tarball');
  });
});

describe('a member whose etcd cannot run on its data', () => {
  it('is replaced without extra delay if its supervisor sometimes misses a status request', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const { id } = world.seat('etcd-1');
    world.member('etcd-1').phase = 'failed';
    const silent = (seen: Observation): Observation => {
      const members = new Map(seen.members);
      const view = members.get(id);
      if (view !== undefined) members.set(id, { ...view, failingMs: 100 });
      return { ...seen, members };
    };
    const observe = world.observe.bind(world);
    for (let step = 0; step < 30; step += 1) {
      world.observe = (elapsedMs) => (step % 5 === 4 ? silent(observe(elapsedMs)) : observe(elapsedMs));
      world.step(5_000);
    }
    expect(world.record.seats.find((seat) => seat.id === id)?.lost?.cause).toBe('task-gone');
  });

  it('is replaced after --volume-timeout', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const member = world.member('etcd-1');
    member.phase = 'backing-off';
    for (let step = 0; step < 20; step += 1) world.step(5_000);
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
    for (let step = 0; step < 5; step += 1) world.step(5_000);
    expect(world.record.seats.find(({ slot }) => slot === 'etcd-1')?.lost).toMatchObject({
      message: expect.stringMatching(/^etcd has been unable to run on host-2 for 12\d s/),
    });
  });
});
