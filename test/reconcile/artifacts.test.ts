import { describe, expect, test } from 'vitest';
import { readPin, tarballId, writePin } from '../../src/protocol/artifact-pin.ts';
import { type DraftSeat, freshStatus, startPass } from '../../src/reconcile/pass.ts';
import { withCurrentSupervisor } from '../../src/reconcile/versions/older-supervisors.ts';
import { withPlainMessages } from '../plain-messages.ts';
import { SmallWorld } from './small-world.ts';

const served = (digit: string, etcd: string): string =>
  writePin({ id: tarballId(digit.repeat(64)), etcd, source: { from: 'scheduler' } });
const kept = (...digits: readonly string[]): ReadonlyMap<string, string> =>
  new Map(digits.map((digit) => [digit.repeat(64), `http://scheduler/${digit}`]));

/** A healthy cluster that runs `a`, and whose scheduler is restarted with `b`. */
function upgraded(options: {
  readonly to: string;
  readonly has: readonly string[];
  from?: string;
}): SmallWorld {
  const world = new SmallWorld();
  const { from = '3.5.30' } = options;
  world.clusterVersion = from.replace(/\d+$/, '0');
  world.spec = { ...world.spec, artifact: served('a', from), kept: kept('a') };
  world.until(() => world.isWhole());
  world.spec = { ...world.spec, artifact: served('b', options.to), kept: kept('b', ...options.has) };
  return world;
}

test('a relaunched member keeps its tarball, even if the scheduler has a different one', () => {
  const world = upgraded({ to: '3.6.16', has: ['a'] });
  world.end('etcd-1', 'ended');
  world.until(() => world.seat('etcd-1').launches === 2);
  expect(world.seat('etcd-1').pinned.artifact).toBe(served('a', '3.5.30'));
});

test('a tarball that the scheduler no longer has is replaced by the current one if etcd allows it, with a reason', () => {
  const world = upgraded({ to: '3.6.16', has: [] });
  world.end('etcd-1', 'ended');
  const reasons: string[] = [];
  world.until(() => {
    for (const want of world.last?.wants ?? []) reasons.push(want.reason);
    return world.seat('etcd-1').launches === 2;
  });
  expect(world.seat('etcd-1').pinned.artifact).toBe(served('b', '3.6.16'));
  expect(reasons.join()).toContain('this scheduler does not have etcd 3.5.30 (sha256:aaaaaaaaaaaa)');
});

describe('in a cluster with an archive', () => {
  const lacking = (): SmallWorld => {
    const world = upgraded({ to: '3.6.16', has: [] });
    world.archive = { archivedRevision: '90', verifiedFull: null };
    world.end('etcd-1', 'ended');
    for (let steps = 0; steps < 20; steps += 1) world.step();
    return world;
  };

  test('a missing tarball is replaced by the next minor version only after a verified full backup', () => {
    const world = lacking();
    expect(world.seat('etcd-1').launches).toBe(1);
    expect(world.last?.fullWanted).toBe('before the upgrade to etcd 3.6.16');
    const messages = world.last?.blocked.find(({ code }) => code === 'artifact-missing')?.message;
    expect(messages).toContain('a minor version upgrade requires a verified full backup first');
    expect(messages).toContain('copy artifacts/ from its state directory');
    const atMs = world.nowMs;
    world.archive = { archivedRevision: '90', verifiedFull: { finishedAtMs: atMs, rollout: null } };
    world.until(() => world.seat('etcd-1').launches === 2);
    expect(world.seat('etcd-1').pinned.artifact).toBe(served('b', '3.6.16'));
    // A later full backup does not replace the one from before the upgrade.
    world.archive = { archivedRevision: '99', verifiedFull: { finishedAtMs: world.nowMs, rollout: null } };
    world.end('etcd-2', 'ended');
    world.until(() => world.seat('etcd-2').launches === 2);
    expect(world.record.upgradeFull).toMatchObject({ etcd: '3.5.30', atMs });
  });

  test('a missing tarball is replaced without a full backup if an operator forces that', () => {
    const world = lacking();
    const plan = { kind: 'plan', plan: 'update', by: 'alice' } as const;
    const told = [
      world.tell({ ...plan, verb: 'start', force: true, step: null }),
      world.tell({ ...plan, verb: 'forceComplete', force: false, step: 'full-backup' }),
    ];
    expect(told.map(({ outcome }) => outcome)).toEqual(['done', 'done']);
    world.until(() => world.seat('etcd-1').launches === 2);
    expect(world.seat('etcd-1').pinned.artifact).toBe(served('b', '3.6.16'));
  });

  test('a missing tarball is replaced by another patch version without a full backup', () => {
    const world = upgraded({ to: '3.5.31', has: [] });
    world.archive = { archivedRevision: '90', verifiedFull: null };
    world.end('etcd-1', 'ended');
    world.until(() => world.seat('etcd-1').launches === 2);
    expect(world.last?.fullWanted).toBeNull();
  });
});

test('a member is not launched with a tarball that skips a minor version or is a downgrade', () => {
  for (const [from, to] of [
    ['3.4.23', '3.6.16'],
    ['3.6.16', '3.5.30'],
  ] as const) {
    const world = upgraded({ from, to, has: [] });
    world.end('etcd-1', 'ended');
    for (let steps = 0; steps < 20; steps += 1) world.step();
    expect(world.seat('etcd-1').launches).toBe(1);
    expect(world.last?.blocked.find(({ code }) => code === 'artifact-missing')?.message).toContain(
      'copy artifacts/ from its state directory',
    );
    world.spec = { ...world.spec, kept: kept('a', 'b') };
    world.until(() => world.isWhole());
    expect(world.seat('etcd-1')).toMatchObject({ launches: 2, pinned: { artifact: served('a', from) } });
  }
});

test('a successor runs the same tarball as its predecessor', () => {
  const world = upgraded({ to: '3.6.16', has: ['a'] });
  const before = world.seat('etcd-2').id;
  world.loseAgent('etcd-2');
  world.until(() => world.record.seats.some(({ id, slot }) => slot === 'etcd-2' && id !== before));
  expect(world.record.seats.map(({ pinned }) => pinned.artifact)).toEqual(
    world.record.seats.map(() => served('a', '3.5.30')),
  );
});

describe('a supervisor that is too old for a recovery', () => {
  const [OLD, CURRENT] = ['a', 'b'].map((digit) => tarballId(digit.repeat(64)));

  /** Stores the new artifact of etcd-0, as a recovery does. */
  function replace(world: SmallWorld): ReturnType<typeof withCurrentSupervisor> {
    const pass = startPass(world.spec, world.record, world.observe(0));
    const seat = pass.record.seats.find(({ slot }) => slot === 'etcd-0') as DraftSeat;
    delete freshStatus(pass, seat)?.recovery;
    const result = withCurrentSupervisor(pass, seat);
    if ('artifact' in result) seat.pinned.artifact = result.artifact;
    world.record = pass.record;
    return result;
  }
  function relaunch(world: SmallWorld): void {
    const { launches } = world.seat('etcd-0');
    world.end('etcd-0', 'ended');
    world.until(() => world.seat('etcd-0').launches > launches && world.isWhole());
  }

  test.for([
    { to: '3.5.30', has: ['a'], runs: { id: CURRENT, etcd: '3.5.30' } },
    { to: '3.5.31', has: ['a'], runs: { id: OLD, etcd: '3.5.30', supervisor: CURRENT } },
    { to: '3.6.16', has: ['a'], runs: { id: OLD, etcd: '3.5.30', supervisor: CURRENT } },
    { to: '3.5.31', has: [], runs: { id: CURRENT, etcd: '3.5.31' } },
  ])(
    'is replaced only once by a scheduler with etcd $to and the old tarballs $has',
    ({ runs, ...options }) => {
      const world = upgraded(options);
      expect(replace(world)).toEqual(replace(world));
      relaunch(world);
      expect(readPin(world.seat('etcd-0').pinned.artifact)).toEqual({
        ...runs,
        source: { from: 'scheduler' },
      });
      expect(withPlainMessages(replace(world))).toEqual({
        objection: expect.stringContaining('--artifact-uri'),
      });
    },
  );

  test.for(['3.5.29', '3.6.16'])('is kept if only etcd %s is available', (to) => {
    expect(withPlainMessages(replace(upgraded({ to, has: [] })))).toEqual({
      objection: expect.stringContaining('etcd 3.5.30'),
    });
  });

  test('is kept if its data is in the sandbox', () => {
    const world = new SmallWorld();
    world.storage = 'sandbox';
    world.until(() => world.isWhole());
    expect(withPlainMessages(replace(world))).toEqual({ objection: expect.stringContaining('sandbox') });
  });
});
