import { describe, expect, it } from 'vitest';
import { tarballId, writePin } from '../../src/protocol/artifact-pin.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { PlanVerb } from '../../src/reconcile/commands/plan-commands.ts';
import type { Spec } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

const served = (digit: string, etcd: string): string =>
  writePin({ id: tarballId(digit.repeat(64)), etcd, source: { from: 'scheduler' } });
const OLD = served('a', '3.5.30');
const NEW = served('b', '3.6.16');
const kept = new Map(['a', 'b', 'c'].map((digit) => [digit.repeat(64), `http://scheduler/${digit}`]));

/** A healthy cluster that runs 3.5.30, led by etcd-0. */
function healthyWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.clusterVersion = '3.5.0';
  world.spec = { ...world.spec, artifact: OLD, kept };
  world.until(() => world.isWhole());
  world.leader = world.member('etcd-0').memberId;
  world.story.length = 0;
  return world;
}

function restartWith(world: SmallWorld, changes: Partial<Spec>): void {
  world.spec = { ...world.spec, ...changes };
}

function tell(world: SmallWorld, verb: PlanVerb, of: { step?: string; force?: boolean } = {}): CommandAnswer {
  const { step = null, force = false } = of;
  return world.tell({ kind: 'plan', plan: 'update', verb, step, force, by: 'alice' });
}

const isOver = (world: SmallWorld) => (): boolean => world.record.rollout === null;
/** Slots in the order in which their tasks were killed. */
const killed = (world: SmallWorld): string[] =>
  world.story.flatMap((line) => /^kill (etcd-\d)/.exec(line)?.[1] ?? []);
const artifacts = (world: SmallWorld): string[] =>
  ['etcd-0', 'etcd-1', 'etcd-2'].map((slot) => world.seat(slot).pinned.artifact);
const blockedBy = (world: SmallWorld, code: string): string | undefined =>
  world.last?.blocked.find((one) => one.code === code)?.message;
/** Steps until `done`, and checks that at most one member is down at any time. */
function run(world: SmallWorld, done: () => boolean, stepsMax = 1500): void {
  world.until(
    () => {
      const down = [...world.members.values()].filter(
        (member) =>
          world.listed.some(({ id }) => id === member.memberId) && (!member.up || member.phase !== 'running'),
      );
      expect(down.length).toBeLessThan(2);
      return done();
    },
    stepsMax,
    100,
  );
}
const idle = (world: SmallWorld, steps = 150): void => {
  for (let step = 0; step < steps; step += 1) world.step();
};

describe('changed etcd options', () => {
  it('new options are applied immediately, one member at a time, leader last', () => {
    const world = healthyWorld();
    const etcd = { ...world.spec.etcd, snapshotCount: 5_000 };
    restartWith(world, { etcd });
    world.step();
    run(world, isOver(world));
    expect(killed(world)).toEqual(['etcd-1', 'etcd-2', 'etcd-0']);
    expect(world.story.findIndex((line) => line.startsWith('move-leader'))).toBeGreaterThan(0);
    expect(world.record.seats.map(({ pinned }) => pinned.etcd)).toEqual([etcd, etcd, etcd]);
    expect(world.record.plans).toEqual({ paused: [], forced: [] });
  });

  it('wait for a confirmation with `canary`, and for a second one after the first member', () => {
    const world = healthyWorld();
    restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 }, updateStrategy: 'canary' });
    idle(world);
    expect(killed(world)).toEqual([]);
    expect(tell(world, 'start').outcome).toBe('done');
    run(world, () => world.record.rollout?.canary === 'held');
    idle(world);
    expect(killed(world)).toEqual(['etcd-1']);
    expect(tell(world, 'continue').outcome).toBe('done');
    run(world, isOver(world));
    expect(killed(world)).toEqual(['etcd-1', 'etcd-2', 'etcd-0']);
  });

  it('wait for a confirmation in an adopted cluster, because the options of its members are unknown', () => {
    const world = healthyWorld();
    world.record = { ...world.record, epoch: { ...world.record.epoch, source: { kind: 'adopted' } } };
    restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 } });
    idle(world);
    expect(killed(world)).toEqual([]);
    expect(tell(world, 'start').outcome).toBe('done');
    run(world, isOver(world));
    expect(killed(world)).toHaveLength(3);
  });

  it('an update waits while another member is down', () => {
    const world = healthyWorld();
    world.end('etcd-2', 'asserted', 'TASK_UNREACHABLE');
    restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 } });
    idle(world);
    expect(killed(world)).toEqual([]);
    expect(blockedBy(world, 'update-waits')).toContain('for the entire cluster to be healthy and stable');
    world.offered.set(world.seat('etcd-2').id, { volume: true, complete: true });
    run(world, isOver(world));
    expect(killed(world)).toHaveLength(3);
  });
});

describe('an update to another tarball', () => {
  it('waits for confirmation, then updates one member at a time', () => {
    const world = healthyWorld();
    restartWith(world, { artifact: NEW });
    idle(world);
    expect(world.record.rollout).toBeNull();
    expect(killed(world)).toEqual([]);
    expect(tell(world, 'start')).toMatchObject({
      outcome: 'done',
      message: expect.stringContaining('etcd-1, etcd-2, etcd-0 (one at a time, leader last)'),
    });
    expect(tell(world, 'start').outcome).toBe('already');
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
    expect(killed(world)).toEqual(['etcd-1', 'etcd-2', 'etcd-0']);
  });

  it('an update cannot skip a minor version or go below the cluster version', () => {
    const world = healthyWorld();
    world.clusterVersion = '3.4.0';
    restartWith(world, { artifact: NEW });
    expect(tell(world, 'start')).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('the cluster version is still 3.4'),
    });
    restartWith(world, { artifact: served('c', '3.4.23') });
    world.clusterVersion = '3.5.0';
    expect(tell(world, 'start').message).toContain('To downgrade, restore a pre-upgrade backup');
    expect(killed(world)).toEqual([]);
  });

  it('is rejected if the etcd version of the tarball is unknown', () => {
    const world = healthyWorld();
    restartWith(world, { artifact: tarballId('d'.repeat(64)) });
    expect(tell(world, 'start').message).toContain('--artifact-etcd-version');
  });

  it('restoring the previous options rolls back a failed member', () => {
    const world = healthyWorld();
    world.failing = (seat) => seat.pinned.artifact === NEW;
    restartWith(world, { artifact: NEW });
    tell(world, 'start');
    run(world, () => world.record.rollout?.failed != null);
    expect(world.record.rollout?.failed).toMatchObject({
      slot: 'etcd-1',
      message: expect.stringContaining('the task terminated 5 times, each time shortly after launch'),
    });
    idle(world, 300);
    expect(artifacts(world)).toEqual([OLD, NEW, OLD]);
    expect(blockedBy(world, 'update-failed')).toContain('restore the previous options');
    restartWith(world, { artifact: OLD });
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([OLD, OLD, OLD]);
    expect(world.isWhole()).toBe(true);
  });

  it('an update stops if a member times out, and retries once confirmed', () => {
    const world = healthyWorld();
    restartWith(world, { artifact: NEW, updateStepTimeoutMs: 20_000 });
    world.refuse.add('start');
    tell(world, 'start');
    run(world, () => world.record.rollout?.failed != null);
    expect(world.record.rollout?.failed?.message).toContain('the member did not become healthy within 20 s');
    idle(world);
    expect(killed(world)).toEqual(['etcd-1']);
    world.refuse.clear();
    idle(world);
    expect(killed(world)).toEqual(['etcd-1']);
    expect(tell(world, 'continue')).toMatchObject({
      outcome: 'done',
      message: expect.stringContaining('etcd-1'),
    });
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });
});

describe('members whose etcd cannot start', () => {
  const [BROKEN, FIXED] = [served('a', '3.6.2'), served('b', '3.6.16')];
  /** Creates a cluster on a broken etcd version, whose members keep running but cannot restart. */
  function brokenWorld(...restarted: readonly string[]): SmallWorld {
    const world = healthyWorld();
    world.clusterVersion = '3.6.0';
    world.record = {
      ...world.record,
      seats: world.record.seats.map((seat) => ({ ...seat, pinned: { ...seat.pinned, artifact: BROKEN } })),
    };
    restartWith(world, { artifact: BROKEN });
    world.cannotStart = ({ pinned }) => pinned.artifact === BROKEN;
    for (const slot of restarted) world.member(slot).phase = 'backing-off';
    idle(world);
    restartWith(world, { artifact: FIXED });
    return world;
  }

  it.each([false, true])(
    'failing members get a bugfix release even without a quorum (--force: %s)',
    (force) => {
      const world = brokenWorld('etcd-0', 'etcd-1', 'etcd-2');
      expect(tell(world, 'start', { force }).outcome).toBe('done');
      world.until(isOver(world), 1500);
      expect(artifacts(world)).toEqual([FIXED, FIXED, FIXED]);
      expect(world.isWhole()).toBe(true);
    },
  );

  it('are updated first if the others are a quorum, and the others follow one after the other', () => {
    const world = brokenWorld('etcd-2');
    tell(world, 'start');
    run(world, isOver(world));
    expect(killed(world)).toEqual(['etcd-2', 'etcd-1', 'etcd-0']);
  });

  it('are updated although one of them was being restarted when the quorum was lost', () => {
    const world = brokenWorld();
    world.tell({ kind: 'pod', verb: 'restart', slot: 'etcd-1', force: false, by: 'alice' });
    world.until(() => world.member('etcd-1').phase === 'backing-off', 200);
    world.member('etcd-0').phase = 'backing-off';
    idle(world);
    expect(world.record.disruption).toMatchObject({ kind: 'restart', slot: 'etcd-1' });
    tell(world, 'start', { force: true });
    world.until(isOver(world), 1500);
    expect(artifacts(world)).toEqual([FIXED, FIXED, FIXED]);
  });

  it('are not upgraded to the next minor version before they run a bugfix release', () => {
    const world = brokenWorld('etcd-0', 'etcd-1');
    restartWith(world, { artifact: served('c', '3.7.1') });
    expect(tell(world, 'start', { force: true })).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('first upgrade to 3.6.11'),
    });
    idle(world, 300);
    expect(killed(world)).toEqual([]);
  });
});

describe('a downgrade to the previous minor version of etcd', () => {
  /** A healthy etcd 3.6 cluster with a confirmed downgrade to 3.5. */
  function downgrading(): SmallWorld {
    const world = healthyWorld();
    world.clusterVersion = '3.6.0';
    world.record = {
      ...world.record,
      seats: world.record.seats.map((seat) => ({ ...seat, pinned: { ...seat.pinned, artifact: NEW } })),
    };
    restartWith(world, { artifact: OLD });
    expect(tell(world, 'start').outcome).toBe('done');
    return world;
  }
  const downgrades = (world: SmallWorld): number =>
    world.story.filter((line) => line.startsWith('downgrade')).length;

  it('a downgrade runs as an update once etcd has prepared all members', () => {
    const world = downgrading();
    run(world, () => world.downgrade !== null);
    const preparedMs = world.nowMs;
    expect(blockedBy(world, 'update-waits')).toContain(
      'etcd is preparing the cluster for a downgrade to 3.5',
    );
    run(world, () => killed(world).length > 0);
    expect(world.nowMs - preparedMs).toBeGreaterThan(4_000);
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([OLD, OLD, OLD]);
    expect(killed(world)).toEqual(['etcd-1', 'etcd-2', 'etcd-0']);
    expect(downgrades(world)).toBe(1);
  });

  it.each([0, 1, 2])('a downgrade can be cancelled after %i members', (updated) => {
    const world = downgrading();
    run(
      world,
      () => world.downgrade !== null && artifacts(world).filter((one) => one === OLD).length >= updated,
    );
    restartWith(world, { artifact: NEW });
    run(world, () => world.record.rollout === null && world.downgrade === null);
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
    expect(world.isWhole()).toBe(true);
  });

  it('needs no preparation from 3.5 to 3.4', () => {
    const world = healthyWorld();
    const older = served('c', '3.4.45');
    restartWith(world, { artifact: older });
    tell(world, 'start');
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([older, older, older]);
    expect(downgrades(world)).toBe(0);
  });

  it('is reported as still enabled in etcd until an update to another version cancels it', () => {
    const world = downgrading();
    run(world, () => world.downgrade !== null);
    restartWith(world, { artifact: served('c', '3.6.17') });
    idle(world);
    expect(blockedBy(world, 'downgrade-enabled')).toContain('a downgrade to etcd 3.5.0 is enabled');
    expect(killed(world)).toEqual([]);
    tell(world, 'start');
    run(world, isOver(world));
    expect(world.downgrade).toBeNull();
  });
});

describe('an upgrade from 3.4 to 3.5 while authentication is on', () => {
  const [FROM, TO] = [served('a', '3.4.45'), served('b', '3.5.36')];
  function oldWorld(): SmallWorld {
    const world = new SmallWorld();
    world.spec = { ...world.spec, artifact: FROM, kept };
    world.until(() => world.isWhole());
    world.story.length = 0;
    return world;
  }

  it('an upgrade to 3.5 is rejected until authentication is disabled', () => {
    const world = oldWorld();
    world.asksForUser = 'for-changes';
    restartWith(world, { artifact: TO });
    world.step();
    expect(tell(world, 'start')).toMatchObject({
      outcome: 'refused',
      message: expect.stringMatching(
        /3\.4 members store an empty password if a password is changed through a 3\.5 member.*etcdctl auth disable/,
      ),
    });
    idle(world, 300);
    expect(artifacts(world)).toEqual([FROM, FROM, FROM]);
    world.asksForUser = 'no';
    world.step();
    expect(tell(world, 'start').outcome).toBe('done');
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([TO, TO, TO]);
  });

  it('stops before the first member if authentication is enabled after the confirmation', () => {
    const world = oldWorld();
    restartWith(world, { artifact: TO });
    tell(world, 'start');
    world.asksForUser = 'for-changes';
    idle(world, 300);
    expect(killed(world)).toEqual([]);
    expect(blockedBy(world, 'update-refused')).toContain('store an empty password');
  });

  it('is completed if a member is already upgraded, because mixed versions can lose passwords', () => {
    const world = oldWorld();
    restartWith(world, { artifact: TO });
    tell(world, 'start');
    run(world, () => killed(world).length === 1 && world.isWhole());
    world.asksForUser = 'for-changes';
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([TO, TO, TO]);
  });
});

describe('an operator', () => {
  it('an update can be paused and resumed between members', () => {
    const world = healthyWorld();
    restartWith(world, { artifact: NEW });
    tell(world, 'start');
    run(world, () => killed(world).length === 1);
    expect(tell(world, 'interrupt').outcome).toBe('done');
    expect(tell(world, 'interrupt').outcome).toBe('already');
    run(world, () => world.isWhole());
    idle(world);
    expect(artifacts(world)).toEqual([OLD, NEW, OLD]);
    expect(world.record.plans.paused).toMatchObject([{ plan: 'update', by: 'alice' }]);
    expect(tell(world, 'continue').outcome).toBe('done');
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });

  it('a member can be skipped and updated later', () => {
    const world = healthyWorld();
    restartWith(world, { artifact: NEW });
    tell(world, 'start');
    const step = 'etcd-2:[server]';
    expect(tell(world, 'forceComplete', { step })).toMatchObject({ outcome: 'done' });
    expect(tell(world, 'forceComplete', { step })).toMatchObject({ outcome: 'already' });
    run(world, () => artifacts(world)[0] === NEW);
    idle(world);
    expect(artifacts(world)).toEqual([NEW, NEW, OLD]);
    expect(world.record.plans.forced).toMatchObject([{ plan: 'update', step, by: 'alice' }]);
    expect(tell(world, 'restart', { step })).toMatchObject({ outcome: 'done' });
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
    expect(world.record.plans.forced).toEqual([]);
  });

  it('needs --force to update a cluster with one member', () => {
    const world = healthyWorld(1);
    restartWith(world, { artifact: NEW });
    expect(tell(world, 'start')).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('a quorum needs 1'),
      hint: expect.stringContaining('will not accept writes'),
    });
    expect(tell(world, 'start', { force: true }).outcome).toBe('done');
    run(world, isOver(world));
    expect(world.seat('etcd-0').pinned.artifact).toBe(NEW);
  });
});

describe('an upgrade to the next minor version, in a cluster with an archive,', () => {
  const WANTED = 'before the upgrade to etcd 3.6.16';
  /** Simulates taking and verifying a full backup. */
  const takeFull = (world: SmallWorld): void => {
    const verifiedFull = { finishedAtMs: world.nowMs, rollout: world.record.rollout?.id ?? null };
    world.archive = { archivedRevision: '90', verifiedFull };
  };
  function upgrading(): SmallWorld {
    const world = healthyWorld();
    // An older backup does not count.
    takeFull(world);
    idle(world, 1);
    restartWith(world, { artifact: NEW });
    return world;
  }

  it('an upgrade waits for a new, verified full backup', () => {
    const world = upgrading();
    expect(tell(world, 'start').message).toContain('a full backup is taken first');
    idle(world);
    expect(killed(world)).toEqual([]);
    expect(world.last?.fullWanted).toBe(WANTED);
    expect(blockedBy(world, 'waits-for-full')).toContain('plan force-complete update etcd full-backup');
    takeFull(world);
    run(world, () => {
      expect(world.last?.fullWanted === null || killed(world).length === 0).toBe(true);
      return isOver(world)();
    });
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });

  it('the pre-upgrade backup is suggested if etcd cannot be downgraded', () => {
    const world = healthyWorld();
    const [old, next] = [served('a', '3.4.23'), served('b', '3.5.36')];
    world.clusterVersion = '3.4.0';
    world.record = {
      ...world.record,
      seats: world.record.seats.map((seat) => ({ ...seat, pinned: { ...seat.pinned, artifact: old } })),
    };
    takeFull(world);
    idle(world, 1);
    restartWith(world, { artifact: next });
    tell(world, 'start');
    takeFull(world);
    const atMs = world.nowMs;
    run(world, isOver(world));
    expect(world.record.upgradeFull).toMatchObject({ etcd: '3.4.23', atMs });
    world.clusterVersion = '3.5.0';
    // A later backup must not replace the pre-upgrade backup.
    takeFull(world);
    restartWith(world, { artifact: old });
    expect(tell(world, 'start').message).toContain(`restore --to ${new Date(atMs).toISOString()}`);
  });

  it('waits for a full backup, and so does the downgrade afterwards', () => {
    const world = upgrading();
    tell(world, 'start');
    takeFull(world);
    run(world, isOver(world));
    world.clusterVersion = '3.6.0';
    restartWith(world, { artifact: OLD });
    expect(tell(world, 'start').message).toContain('a full backup is taken first');
    idle(world);
    expect(world.last?.fullWanted).toBe('before the downgrade to etcd 3.5.30');
    expect(world.downgrade).toBeNull();
    takeFull(world);
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([OLD, OLD, OLD]);
  });

  it('an upgrade needs only one full backup, even after a scheduler failover', () => {
    const world = upgrading();
    tell(world, 'start');
    takeFull(world);
    run(world, () => killed(world).length === 1);
    world.archive = { archivedRevision: '0', verifiedFull: null };
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });

  it('requests no full backup before its confirmation, while it is paused or while a member is down', () => {
    const world = upgrading();
    idle(world);
    expect(world.last?.fullWanted).toBeNull();
    tell(world, 'start');
    tell(world, 'interrupt');
    idle(world);
    expect(world.last?.fullWanted).toBeNull();
    tell(world, 'continue');
    world.end('etcd-2', 'asserted', 'TASK_UNREACHABLE');
    idle(world);
    expect(world.last?.fullWanted).toBeNull();
  });

  it('an operator can skip the full backup for a single upgrade', () => {
    const world = upgrading();
    expect(tell(world, 'forceComplete', { step: 'full-backup' })).toMatchObject({
      outcome: 'refused',
      message: 'no update is in progress',
    });
    tell(world, 'start');
    const word = tell(world, 'forceComplete', { step: 'full-backup' });
    expect(word).toMatchObject({
      outcome: 'done',
      message: expect.stringContaining('as requested by alice'),
    });
    expect(tell(world, 'forceComplete', { step: 'full-backup' }).outcome).toBe('already');
    expect(world.record.plans.forced).toMatchObject([
      { plan: 'update', step: 'full-backup', by: 'alice', atMs: world.nowMs },
    ]);
    expect(tell(world, 'restart', { step: 'full-backup' }).outcome).toBe('done');
    idle(world);
    expect(killed(world)).toEqual([]);
    tell(world, 'forceComplete', { step: 'full-backup' });
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
    expect(world.record.plans.forced).toEqual([]);
  });

  it('a restart in progress does not pick up a new etcd version', () => {
    const world = upgrading();
    restartWith(world, { etcd: { ...world.spec.etcd, snapshotCount: 5_000 } });
    world.step();
    run(world, () => killed(world).length === 1);
    expect(world.record.upgradeFull).toBeNull();
    tell(world, 'start');
    run(world, () => world.record.rollout?.step === null);
    idle(world);
    expect(artifacts(world)).toEqual([OLD, OLD, OLD]);
    expect(world.last?.fullWanted).toBe(WANTED);
    takeFull(world);
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });

  it('needs exactly one new full backup even if the clock was set back', () => {
    const world = upgrading();
    tell(world, 'start');
    world.nowMs -= 3_600_000;
    idle(world);
    expect(world.last?.fullWanted).toBe(WANTED);
    takeFull(world);
    run(world, isOver(world));
    expect(artifacts(world)).toEqual([NEW, NEW, NEW]);
  });

  it('waits for a full backup, but an update to another patch version does not', () => {
    const world = healthyWorld();
    world.archive = { archivedRevision: '0', verifiedFull: null };
    restartWith(world, { artifact: served('b', '3.5.31') });
    expect(tell(world, 'start').message).not.toContain('full');
    run(world, isOver(world));
    expect(killed(world)).toHaveLength(3);
  });
});

describe('changed resources', () => {
  const MORE = { cpus: 2, memMb: 1024, diskMb: 1024 };

  it('are applied on the same seats if the agents have room', () => {
    const world = healthyWorld();
    const before = world.record.seats.map(({ id }) => id).sort();
    restartWith(world, { resources: MORE });
    world.step();
    run(world, isOver(world));
    expect(world.record.seats.map(({ resources }) => resources)).toEqual([MORE, MORE, MORE]);
    expect(world.record.seats.map(({ id }) => id).sort()).toEqual(before);
  });

  it('a member moves if its agent has no room or it needs a larger disk', () => {
    for (const resources of [MORE, { ...MORE, cpus: 1, memMb: 512, diskMb: 4096 }]) {
      const world = healthyWorld();
      world.hasRoom = false;
      const before = world.record.seats.map(({ id }) => id);
      restartWith(world, { resources });
      world.step();
      run(world, isOver(world), 4000);
      expect(world.record.seats.map((seat) => seat.resources)).toEqual([resources, resources, resources]);
      expect(world.record.seats.filter(({ id }) => before.includes(id))).toEqual([]);
      expect(world.isWhole()).toBe(true);
    }
  });

  it('do not move a member if they are reverted before an agent has room', () => {
    const world = healthyWorld();
    world.offersFit = false;
    restartWith(world, { resources: { ...world.spec.resources, diskMb: 4096 } });
    world.step();
    run(world, () => world.record.seats.some(({ lost }) => lost?.cause === 'moved'));
    idle(world);
    restartWith(world, { resources: { cpus: 1, memMb: 512, diskMb: 1024 } });
    run(world, isOver(world));
    expect(world.isWhole()).toBe(true);
    expect(killed(world)).toEqual([]);
  });
});

it('a member whose old tarball cannot be downloaded any more is replaced with the update’s tarball', () => {
  const world = healthyWorld();
  const patched = served('c', '3.5.31');
  restartWith(world, { artifact: patched });
  world.end('etcd-2', 'ended', 'TASK_FAILED', 'REASON_CONTAINER_LAUNCH_FAILED');
  world.agentsGone.add(world.seat('etcd-2').agentId);
  expect(tell(world, 'start').outcome).toBe('done');
  world.until(() => world.story.includes('place etcd-2 on host-4'));
  expect(artifacts(world)).toEqual([OLD, OLD, patched]);
});
