import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { DrillWorld } from './drills/drill-world.ts';
import { RecoveryWorld } from './recovery/recovery-world.ts';
import { SmallWorld } from './small-world.ts';
import { LIFETIME_MS, TlsWorld } from './tls-world.ts';

/*
 * Why the steps of `decide` have their order. Each test lets the causes of two steps meet in one pass, and fails if the
 * second step runs first.
 */

const by = 'alice';

function whole<World extends SmallWorld>(world: World): World {
  world.until(() => world.isWhole());
  world.leader = world.member('etcd-0').memberId;
  return world;
}

function closed(): TlsWorld {
  const world = new TlsWorld();
  world.setOption(true);
  world.reach('closed');
  return world;
}

/** Runs one pass, and returns the kinds of its orders, kills and wishes. */
function nextPass(world: SmallWorld, elapsedMs = 1_000): string[] {
  const { actions, wants } = world.step(elapsedMs);
  return [...actions.map((one) => (one.kind === 'order' ? one.body : one)), ...wants].map(({ kind }) => kind);
}

function edit(world: SmallWorld, changes: Partial<ClusterRecord>, ofSeats: Partial<Seat> = {}): void {
  const seats = (changes.seats ?? world.record.seats).map((seat) => ({ ...seat, ...ofSeats }));
  world.record = { ...world.record, ...changes, seats };
}

function announceMaintenance(world: SmallWorld, slot: string): void {
  world.maintenance.set(world.seat(slot).agentId, world.nowMs + 60_000);
}

/** Leaves the world so that its next pass would add a successor to the member list. */
function untilSuccessorIsReady(world: SmallWorld): void {
  world.until(() => [...world.members.values()].some(({ phase }) => phase === 'prepared'));
}

/** Leaves the world so that its next pass would begin to update a member. */
function untilUpdateIsDue(world: SmallWorld, changes: Partial<SmallWorld['spec']> = {}): void {
  world.spec = { ...world.spec, etcd: { ...world.spec.etcd, snapshotCount: 500 }, ...changes };
  world.until(() => world.record.rollout?.steadyMs === 5_000, 10, 1_000);
}

describe('taking stock', () => {
  it('correctOlderCopy before tendTls: a copy from before the first start does not lock out the clients of an open cluster', () => {
    const world = new TlsWorld();
    world.until(() => world.record.seats.length === 3);
    const copy = world.record;
    whole(world).record = copy;
    world.setOption(true);
    expect(world.step().record.tls?.keepsOldScheme).not.toBe(false);
    expect(world.record.epoch.source.kind).toBe('adopted');
  });

  it('correctOlderCopy before recordEvidence: the end of a task that has long been succeeded is no failed launch', () => {
    const world = whole(new SmallWorld());
    const copy = world.record;
    world.end('etcd-1', 'ended');
    world.step();
    const { task } = world.seat('etcd-1');
    world.record = copy;
    world.step();
    expect(world.seat('etcd-1')).toMatchObject({ task, quickEnds: 0 });
  });

  it('tendTls before excuseExpired: a record without its TLS state does not call the key of the CA lost', () => {
    const world = closed();
    edit(world, { tls: undefined }, { tls: undefined });
    world.step(2 * LIFETIME_MS);
    expect(world.waits()).toContain('have expired, and are being renewed');
  });

  it('excuseExpired before recordEvidence: an expired certificate is not what gets a member replaced', () => {
    const world = closed();
    const { task, agentId } = world.seat('etcd-1');
    world.tasks.set(task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId });
    edit(world, {}, { absentMs: world.spec.unreachableTimeoutMs - 1 });
    world.nowMs += 2 * LIFETIME_MS;
    expect(world.step().record.seats.map(({ lost }) => lost)).toEqual([null, null, null]);
  });

  it('recordVoters before recordEvidence: a record without a list of voters gets one while its seats still tell', () => {
    const world = whole(new SmallWorld());
    edit(world, { epoch: { ...world.record.epoch, voters: undefined } });
    for (const slot of ['etcd-1', 'etcd-2']) world.loseAgent(slot);
    expect(world.step().record.epoch.voters).toEqual(['seat-1', 'seat-2', 'seat-3']);
  });

  it('recordEvidence before noteMemoryKills: a kill for memory is remembered although its relaunch follows at once', () => {
    const world = whole(new SmallWorld());
    world.end('etcd-1', 'ended', 'TASK_FAILED', 'REASON_CONTAINER_LIMITATION_MEMORY');
    expect(nextPass(world)).toContain('relaunch');
    expect(world.record.memoryKills).toHaveProperty(world.seat('etcd-1').id);
  });
});

describe('settling the epoch', () => {
  it('noteOldData before recover: an operator who is asked hears of old data that the record did not know', () => {
    const world = new RecoveryWorld({ hasArchive: true, size: 5 });
    world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
    world.untilEpoch(2);
    world.until(() => world.isWhole());
    world.archiveEnd = { problem: 'refused' };
    world.spec = { ...world.spec, recovery: { ...world.spec.recovery, isAutomatic: false } };
    world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
    world.until(() => world.last?.outlook?.state === 'asking');
    edit(world, { oldDisks: [] }, { oldData: undefined });
    expect(world.step().outlook?.message).toContain('Disks with data of an earlier epoch');
  });

  it('tendOldDisks before recover: a disk of this epoch that has just returned counts in the outage', () => {
    const world = new RecoveryWorld();
    const seat = world.seat('etcd-1');
    world.member('etcd-1').phase = 'stopped';
    world.loseAgent('etcd-2');
    edit(world, {
      seats: world.record.seats.filter((one) => one !== seat),
      oldDisks: [{ seat: { ...seat, data: null }, recovery: null, sinceMs: 0, state: 'unread' }],
    });
    world.notServingMs = 60_000;
    expect(world.step().outlook?.members).toContainEqual(
      expect.objectContaining({ slot: 'etcd-1', fate: 'present' }),
    );
  });

  it('recover before continueDrill: a drill has ended by the time that a recovery is stored', () => {
    const world = new RecoveryWorld();
    world.spec = { ...world.spec, allowsDrills: true };
    world.tell({ kind: 'drill', verb: 'open', id: 'tuesday', name: 'replace-member', by });
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery !== null);
    expect(world.record.drill?.ended?.reason).toBe('a recovery has begun');
  });

  it('continueDrill before repair: an aborted drill does not change the member list after all', () => {
    const world = new DrillWorld();
    world.open('replace-member');
    world.break('etcd-1');
    untilSuccessorIsReady(world);
    world.abort();
    expect(nextPass(world)).not.toContain('member-add');
  });
});

describe('mending', () => {
  it('applySize before moveFromMaintenance: a member that is no longer needed is not moved first', () => {
    const world = whole(new SmallWorld(5));
    announceMaintenance(world, 'etcd-3');
    world.spec = { ...world.spec, size: 3 };
    expect(world.step().record.seats.map(({ lost }) => lost?.cause)).not.toContain('maintenance');
  });

  it('applySize before repair: a slot that is no longer needed gets no successor', () => {
    const world = whole(new SmallWorld(5));
    announceMaintenance(world, 'etcd-4');
    untilSuccessorIsReady(world);
    world.spec = { ...world.spec, size: 3 };
    expect(nextPass(world)).not.toContain('member-add');
  });

  it('moveFromMaintenance before maintainSpace: a defragmentation, which can wait, does not keep a member on its host', () => {
    const world = whole(new SmallWorld());
    world.tell({ kind: 'defragment', slot: null, by, force: false });
    announceMaintenance(world, 'etcd-2');
    expect(nextPass(world)).toContain('seat');
  });

  it('moveFromMaintenance before repair: a move that was called off does not change the member list after all', () => {
    const world = whole(new SmallWorld());
    announceMaintenance(world, 'etcd-1');
    untilSuccessorIsReady(world);
    world.maintenance.clear();
    expect(nextPass(world)).not.toContain('member-add');
  });

  it('maintainSpace before compactExpired: no compaction spoils the comparison that a refused start calls for', () => {
    const world = whole(new SmallWorld());
    world.expiredRevision = '50';
    Object.assign(world.member('etcd-1'), { phase: 'backing-off', differs: true });
    expect(nextPass(world)).not.toContain('compact');
  });

  it('maintainSpace before repair: no member is filled from a leader whose data has just come into doubt', () => {
    const world = whole(new SmallWorld());
    announceMaintenance(world, 'etcd-1');
    untilSuccessorIsReady(world);
    world.alarms = [{ memberId: world.leader ?? '', alarm: 'CORRUPT' }];
    expect(nextPass(world)).not.toContain('member-add');
  });
});

describe('mending before improving', () => {
  it('repair before continueDisruption: a change of the member list holds back a restart that has not begun', () => {
    const world = whole(new SmallWorld());
    world.tell({ kind: 'pod', verb: 'restart', slot: 'etcd-1', by, force: false });
    world.listed.push({ id: 'ff', name: '', peerUrls: ['http://a:1'], clientUrls: [], isLearner: true });
    expect(nextPass(world).filter((kind) => kind !== 'name')).toEqual(['member-remove']);
  });

  it('moveFromMaintenance before rollOut: an update does not keep a member on its host', () => {
    const world = whole(new SmallWorld());
    untilUpdateIsDue(world);
    announceMaintenance(world, 'etcd-2');
    expect(nextPass(world)).toContain('seat');
    expect(world.record.disruption).toBeNull();
  });

  it('maintainSpace before rollOut: a defragmentation, which may be what lets etcd write again, gets the one disruption', () => {
    const world = whole(new SmallWorld());
    untilUpdateIsDue(world);
    world.tell({ kind: 'defragment', slot: null, by, force: false });
    expect(world.step(1_000).record.disruption?.kind).toBe('defragment');
  });

  it('continueDisruption before rollOut: a disruption is stored and published for one pass before it begins', () => {
    const world = whole(new SmallWorld());
    untilUpdateIsDue(world);
    expect(world.step(1_000).record.disruption).toMatchObject({ kind: 'update', begun: false });
  });

  it('rollOut before rollTls: an update, which needs the longer calm, wins if both are due', () => {
    const world = whole(new TlsWorld());
    untilUpdateIsDue(world);
    world.setOption(true);
    world.until(() => (world.record.tls?.change?.steadyMs ?? 0) > 0, 10, 1);
    expect(world.step(2_000).record.disruption?.kind).toBe('update');
  });
});

describe('running the members', () => {
  it('applySize before keepMembersRunning: no seat is reserved for a slot that is no longer needed', () => {
    const world = whole(new SmallWorld(5));
    world.loseAgent('etcd-4');
    world.spec = { ...world.spec, size: 3 };
    expect(nextPass(world)).not.toContain('seat');
  });

  it('repair before keepMembersRunning: a member that etcd no longer lists loses no pass until it has a successor', () => {
    const world = whole(new SmallWorld());
    const member = world.member('etcd-1');
    member.phase = 'stopped';
    world.listed = world.listed.filter(({ id }) => id !== member.memberId);
    expect(nextPass(world)).toContain('seat');
  });

  it('rollOut before keepMembersRunning: the seat of a member that an update moves is asked for with the new options', () => {
    const world = whole(new SmallWorld());
    const etcd = { ...world.spec.etcd, quotaBytes: 2 ** 32 };
    untilUpdateIsDue(world, { etcd, resources: { ...world.spec.resources, diskMb: 12_800 } });
    expect(world.step(1_000).wants).toContainEqual(
      expect.objectContaining({
        kind: 'seat',
        run: { artifact: world.spec.artifact, etcd: world.spec.etcd },
      }),
    );
  });

  it('cureMembers before keepMembersRunning: a member is not launched once more with the memory that got it killed', () => {
    const world = whole(new SmallWorld());
    const resources = { ...world.spec.resources, memMb: 2048 };
    world.spec = { ...world.spec, resources, updateStrategy: 'canary' };
    world.end('etcd-1', 'ended', 'TASK_FAILED', 'REASON_CONTAINER_LIMITATION_MEMORY');
    world.step();
    expect(world.seat('etcd-1')).toMatchObject({ launches: 2, resources });
  });
});

describe('cleaning up', () => {
  function named(): SmallWorld {
    const world = whole(Object.assign(new SmallWorld(), { nameShares: true }));
    world.until(() => world.record.seats.every(({ nameTask }) => nameTask !== null));
    return world;
  }

  it('continueDisruption before updateNameTasks: a member that is paused leaves DNS when it stops, not later', () => {
    const world = named();
    world.tell({ kind: 'pod', verb: 'pause', slot: 'etcd-1', by, force: false });
    expect(nextPass(world)).toEqual(['stop', 'kill']);
  });

  it('updateNameTasks before removeUnknown: a task that has just left the record is reported if Mesos says that it runs', () => {
    const world = named();
    const { nameTask } = world.seat('etcd-1');
    world.loseAgent('etcd-1');
    const { blocked } = world.step();
    expect(blocked.find(({ code }) => code === 'unknown-tasks')?.message).toContain(nameTask?.task);
  });
});
