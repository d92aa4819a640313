import { describe, expect, it } from 'vitest';
import { tarballId, writePin } from '../../src/protocol/artifact-pin.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { decide } from '../../src/reconcile/decide.ts';
import type { Spec } from '../../src/reconcile/observation.ts';
import { optionsOn } from '../../src/reconcile/versions/seat-options.ts';
import { SmallWorld } from './small-world.ts';

const MIB = 1024 ** 2;
const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];
const START = { kind: 'plan', plan: 'update', verb: 'start', step: null, force: false, by: 'alice' } as const;

/** The sizes that `init` chooses for a quota. */
function sizesFor({ spec }: SmallWorld, quotaMb: number): Pick<Spec, 'etcd' | 'resources'> {
  return {
    etcd: { ...spec.etcd, quotaBytes: quotaMb * MIB },
    resources: { ...spec.resources, diskMb: 3 * quotaMb + 512 },
  };
}

function restartWith(world: SmallWorld, changes: Partial<Spec>): void {
  world.spec = { ...world.spec, ...changes };
}

function fill(world: SmallWorld, fileMb: number, inUseMb = fileMb): void {
  for (const member of world.members.values())
    Object.assign(member, { sizeBytes: fileMb * MIB, inUseBytes: inUseMb * MIB });
}

/** Three members with a quota of 64 MiB, and no agent with room for a fourth. */
function worldWith(fileMb: number, inUseMb = fileMb): SmallWorld {
  const world = new SmallWorld();
  restartWith(world, sizesFor(world, 64));
  world.until(() => world.isWhole());
  world.offersFit = false;
  fill(world, fileMb, inUseMb);
  world.story.length = 0;
  return world;
}

function pass(world: SmallWorld, seconds: number): void {
  for (let step = 0; step < 4 * seconds; step += 1) world.step(250);
}

function raise(world: SmallWorld, alarm: string): void {
  world.alarms = [{ memberId: world.voters()[0] ?? '', alarm }];
}

const quotasMb = ({ record }: SmallWorld): number[] =>
  record.seats.map(({ pinned }) => pinned.etcd.quotaBytes / MIB);
const slotsThat = ({ story }: SmallWorld, verb: string): string[] =>
  story.flatMap((line) => new RegExp(`^${verb} (etcd-\\d)`).exec(line)?.[1] ?? []).toSorted();
const blockedBy = (world: SmallWorld, code: string): string | undefined =>
  world.last?.blocked.find((one) => one.code === code)?.message;
const leaving = ({ record }: SmallWorld): string[] => record.seats.flatMap(({ lost }) => lost?.cause ?? []);

describe('a smaller quota', () => {
  it('is refused by the rollout and by update start if the data does not fit', () => {
    const world = worldWith(20);
    restartWith(world, sizesFor(world, 16));
    pass(world, 30);

    expect(world.story).toEqual([]);
    expect(blockedBy(world, 'update-refused')).toMatch(/16MiB is too small.* at 26MiB or more.*delete keys/);
    expect(world.tell(START)).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('16MiB'),
    });
  });

  it('is judged by the file, and rolls out after the advised defragmentation', () => {
    const world = worldWith(20, 5);
    restartWith(world, sizesFor(world, 16));
    pass(world, 30);
    expect(blockedBy(world, 'update-refused')).toContain('Or first run etcd-mesos defragment');

    world.tell({ kind: 'defragment', slot: null, by: 'alice', force: false });
    pass(world, 60);
    expect(quotasMb(world)).toEqual([16, 16, 16]);
  });

  it('goes no further once the data has outgrown it', () => {
    const world = worldWith(5);
    restartWith(world, sizesFor(world, 16));
    world.until(() => quotasMb(world).includes(16), 200);
    fill(world, 14);
    pass(world, 60);

    expect(slotsThat(world, 'kill')).toHaveLength(1);
  });

  it('does not come with the relaunch of a task that has ended', () => {
    const world = worldWith(20);
    const { resources } = world.seat('etcd-1');
    restartWith(world, { etcd: sizesFor(world, 16).etcd, resources: { ...resources, memMb: 200 } });
    world.step();
    world.end('etcd-1', 'ended');
    pass(world, 30);

    expect(slotsThat(world, 'relaunch')).toEqual(['etcd-1']);
    expect(quotasMb(world)).toEqual([64, 64, 64]);
    expect(world.seat('etcd-1').resources).toEqual(resources);
  });

  it('is left out of a cure, which still brings the other options', () => {
    const world = worldWith(20);
    world.cannotStart = ({ pinned }) => pinned.etcd.snapshotCount !== 5_000;
    for (const slot of SLOTS) world.member(slot).phase = 'backing-off';
    restartWith(world, { etcd: { ...sizesFor(world, 16).etcd, snapshotCount: 5_000 } });
    pass(world, 60);

    expect(world.isWhole()).toBe(true);
    expect(quotasMb(world)).toEqual([64, 64, 64]);
  });

  it('does not come with a new tarball while no member can tell the size of the data', () => {
    const world = worldWith(20);
    const pin = (digit: string, etcd: string): string =>
      writePin({ id: tarballId(digit.repeat(64)), etcd, source: { from: 'scheduler' } });
    const broken = (seat: Seat): Seat => ({
      ...seat,
      pinned: { ...seat.pinned, artifact: pin('a', '3.6.2') },
    });
    world.record = { ...world.record, seats: world.record.seats.map(broken) };
    for (const slot of SLOTS) world.member(slot).phase = 'backing-off';
    restartWith(world, { ...sizesFor(world, 16), artifact: pin('b', '3.6.16') });
    world.tell(START);
    pass(world, 30);

    expect(blockedBy(world, 'update-refused')).toContain('no member can tell whether the data fits');
    expect(quotasMb(world)).toEqual([64, 64, 64]);
  });
});

describe('an alarm', () => {
  it.each(['NOSPACE', 'CORRUPT'])(
    '%s stops the update at its step, until an operator resumes it',
    (alarm) => {
      const world = worldWith(5);
      restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 } });
      world.until(() => slotsThat(world, 'relaunch').length === 1, 200);
      pass(world, 1);
      raise(world, alarm);
      pass(world, 5);
      world.alarms = [];
      pass(world, 60);
      expect(blockedBy(world, 'update-failed')).toContain(`etcd raised the alarm ${alarm}`);
      expect(slotsThat(world, 'kill')).toHaveLength(1);

      world.tell({ ...START, verb: 'continue' });
      pass(world, 60);
      expect(slotsThat(world, 'kill')).toEqual(SLOTS);
    },
  );

  it('does not stop an update that began under it', () => {
    const world = worldWith(64);
    raise(world, 'NOSPACE');
    restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 } });
    world.until(() => slotsThat(world, 'kill').length === 1, 200, 1_000);
    expect(Buffer.from(serializeRecord(world.record)).toString()).toContain('"schemaVersion":11');
    pass(world, 90);

    expect(slotsThat(world, 'kill')).toEqual(SLOTS);
  });

  it('does not stop the update that raises the quota', () => {
    const world = worldWith(60);
    restartWith(world, sizesFor(world, 256));
    world.until(() => slotsThat(world, 'relaunch').length === 1, 200);
    raise(world, 'NOSPACE');
    pass(world, 90);

    expect(quotasMb(world)).toEqual([96, 96, 96]);
  });
});

describe('a larger quota with a larger disk', () => {
  it('ends NOSPACE where the members are, and is completed once they can move', () => {
    const world = worldWith(64);
    raise(world, 'NOSPACE');
    pass(world, 30);
    restartWith(world, sizesFor(world, 256));
    pass(world, 60);
    expect(quotasMb(world)).toEqual([96, 96, 96]);
    expect(world.alarms).toEqual([]);

    world.offersFit = true;
    pass(world, 90);
    expect(quotasMb(world)).toEqual([256, 256, 256]);
    expect(world.record.rollout).toBeNull();
  });

  it('leaves room for two copies of the database, and for the program on the volume', () => {
    const world = worldWith(1);
    const seat = { ...world.seat('etcd-0'), resources: sizesFor(world, 2048).resources };
    const quotaMbWith = (artifact: string): number =>
      optionsOn({ ...seat, pinned: { ...seat.pinned, artifact } }, sizesFor(world, 8192)).quotaBytes / MIB;
    const filesSha256 = 'f'.repeat(64);
    const id = tarballId('a'.repeat(64));

    expect(quotaMbWith('checkout')).toBe(3072);
    expect(quotaMbWith(writePin({ id, etcd: null, source: { from: 'scheduler' }, filesSha256 }))).toBe(2992);
  });

  it('stops after the first member with `canary`', () => {
    const world = worldWith(5);
    restartWith(world, { ...sizesFor(world, 256), updateStrategy: 'canary' });
    world.tell(START);
    pass(world, 60);

    expect(quotasMb(world).toSorted()).toEqual([64, 64, 96]);
  });
});

const MOVES: Readonly<Record<string, (world: SmallWorld) => void>> = {
  'a larger disk': (world) => restartWith(world, { resources: sizesFor(world, 256).resources }),
  maintenance: (world) => world.maintenance.set(world.seat('etcd-1').agentId, world.nowMs + 60_000),
  'member replace': (world) =>
    world.tell({ kind: 'pod', verb: 'replace', slot: 'etcd-1', force: false, by: 'bob' }),
};

describe.each(Object.entries(MOVES))('a move for %s that waits for room', (_, move) => {
  function waitingWorld(fileMb: number, inUseMb = fileMb): SmallWorld {
    const world = worldWith(fileMb, inUseMb);
    move(world);
    pass(world, 15);
    expect(leaving(world)).toHaveLength(1);
    return world;
  }

  it('holds up no update, and takes place later', () => {
    const world = waitingWorld(5);
    const moving = world.record.seats.find(({ lost }) => lost !== null)?.id;
    restartWith(world, { etcd: { ...world.spec.etcd, quotaBytes: 48 * MIB } });
    pass(world, 90);
    expect(quotasMb(world)).toEqual([48, 48, 48]);
    expect(leaving(world)).toHaveLength(1);

    world.offersFit = true;
    pass(world, 90);
    expect(world.record.seats.map(({ id }) => id)).not.toContain(moving);
    expect(world.isWhole()).toBe(true);
  });

  it('holds up no defragmentation that an operator asks for', () => {
    const world = waitingWorld(20, 5);
    world.tell({ kind: 'defragment', slot: null, by: 'alice', force: false });
    pass(world, 30);

    expect(slotsThat(world, 'defragment')).toEqual(SLOTS);
  });

  it('holds up no defragmentation by threshold', () => {
    const world = waitingWorld(40, 5);
    const sound = writePin({ id: 'checkout', etcd: '3.6.18', source: { from: 'scheduler' } });
    const updated = (seat: Seat): Seat => ({ ...seat, pinned: { ...seat.pinned, artifact: sound } });
    world.record = { ...world.record, seats: world.record.seats.map(updated) };
    restartWith(world, { defragment: { freeShare: 0.5, window: null } });
    pass(world, 30);

    expect(slotsThat(world, 'defragment')).toEqual(SLOTS);
  });

  it('does not keep NOSPACE from being cleared', () => {
    const world = waitingWorld(64, 5);
    raise(world, 'NOSPACE');
    pass(world, 30);

    expect(world.alarms).toEqual([]);
  });
});

it('a scale-up that waits for room holds up no update', () => {
  const world = worldWith(5);
  restartWith(world, { size: 5, etcd: { ...world.spec.etcd, quotaBytes: 48 * MIB } });
  pass(world, 60);

  expect(world.record.size).toBe(5);
  expect(quotasMb(world)).toEqual([48, 48, 48]);
});

describe('the replacement of a lost member', () => {
  const wantedDiskMb = (world: SmallWorld, refused: readonly string[]): unknown => {
    const seen = world.observe(100);
    const mesos = { ...seen.mesos, refused: new Set(refused) };
    const { wants } = decide(world.spec, world.record, { ...seen, mesos });
    return wants.flatMap((want) => (want.kind === 'seat' ? [[want.slot, want.resources?.diskMb]] : []));
  };

  it('does not get a smaller disk that the data does not fit', () => {
    const world = worldWith(20);
    restartWith(world, sizesFor(world, 16));
    world.loseAgent('etcd-2');
    pass(world, 1);

    expect(wantedDiskMb(world, [])).toEqual([['etcd-2', 704]]);
  });

  it.each(SLOTS)('%s does without a larger disk for which no agent has room', (slot) => {
    const world = worldWith(20);
    restartWith(world, { resources: sizesFor(world, 256).resources });
    pass(world, 15);
    const seat = world.record.seats.find((one) => one.slot === slot) as Seat;
    world.agentsGone.add(seat.agentId);
    Object.assign(world.members.get(seat.id) ?? {}, { up: false });
    pass(world, 1);

    expect(wantedDiskMb(world, [])).toEqual([[slot, 1280]]);
    expect(wantedDiskMb(world, [slot])).toEqual([[slot, 704]]);
  });
});
