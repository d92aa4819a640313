import { describe, expect, test } from 'vitest';
import { noRecoveryFields } from '../../../src/protocol/record/cluster-record.ts';
import { parseRecord } from '../../../src/protocol/record/stored-record.ts';
import { adoptingEpoch } from '../../../src/reconcile/cluster/adopting.ts';
import { RecoveryWorld } from './recovery-world.ts';

const destructions = (world: RecoveryWorld): string[] =>
  world.story.filter((line) => line.startsWith('release') || line === 'old-epochs deleted');

function verifyFull(world: RecoveryWorld): void {
  world.archive = { archivedRevision: '0', verifiedFull: { finishedAtMs: world.nowMs, rollout: null } };
}

function loseRecord(world: RecoveryWorld): void {
  world.record = {
    ...world.record,
    ...noRecoveryFields(),
    epoch: adoptingEpoch([1], world.nowMs),
    seats: world.record.seats.map(({ oldData: _, ...seat }) => ({ ...seat, data: null })),
    intent: null,
  };
}

/** All members are at revision 150. Two hosts are cut off and vouched for, epoch 2 starts, and the hosts return. */
function recoveredWorld(
  hasArchive: boolean,
  prepare: (world: RecoveryWorld) => void = () => {},
): RecoveryWorld {
  const world = new RecoveryWorld({ hasArchive, prepareTimeoutMs: 1_000 });
  world.applied = 150n;
  for (const member of world.members.values()) member.applied = 150n;
  prepare(world);
  const reconnect = world.cutOff('etcd-1', 'etcd-2');
  world.run(3_000);
  world.approve({ hostsOff: ['host-2', 'host-3'] });
  world.untilEpoch(2);
  reconnect();
  world.run(5_000);
  return world;
}

describe('old data that a recovery did not use', () => {
  function adoptedWorld(): RecoveryWorld {
    const world = new RecoveryWorld({ hasArchive: true, isAutomatic: false });
    verifyFull(world);
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(3_000);
    world.approve({ source: 'archive' });
    world.until(() => world.report?.state === 'finished');
    expect(world.record.keptOldData).toEqual(['seat-1']);
    world.end('etcd-0', 'ended');
    world.offered.clear();
    loseRecord(world);
    world.until(() => world.record.epoch.phase === 'formed', 20, 1_000);
    world.story.length = 0;
    return world;
  }

  test('is kept after an adoption that could not read its volume', () => {
    const world = adoptedWorld();
    world.offered.set('seat-1', { volume: true, complete: true });
    world.run(20_000);
    expect([world.isWhole(), destructions(world), world.record.keptOldData]).toEqual([true, [], ['seat-1']]);
    world.tell({ kind: 'discard-disk', seat: 'seat-1', by: 'an operator' });
    world.run(3_000);
    expect([destructions(world), world.record.keptOldData]).toEqual([['old-epochs deleted'], []]);
  });

  test('is kept if its member is replaced before the adopted cluster has read the volume', () => {
    const world = adoptedWorld();
    world.run(world.spec.volumeTimeoutMs + 20_000);
    world.offered.set('seat-1', { volume: true, complete: true });
    world.run(20_000);
    expect([world.isWhole(), destructions(world)]).toEqual([true, []]);
    expect(world.record.oldDisks).toMatchObject([{ seat: { id: 'seat-1' }, state: 'kept' }]);
  });
});

describe('if an epoch is lost before its first full backup', () => {
  function twiceLostWorld(): RecoveryWorld {
    const world = recoveredWorld(true);
    expect(world.record.oldDisks.map(({ state }) => state)).toEqual(['recovered', 'recovered']);
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(5_000);
    return world;
  }

  test('the disks of the epoch before are named and offered, and nothing happens unasked', () => {
    const world = twiceLostWorld();
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringMatching(/etcd-1 on host-2 \(epoch 1\), etcd-2 on host-3 \(epoch 1\)/),
      choices: [
        {
          source: 'all',
          keeps: expect.stringMatching(/on host-[23], which holds epoch 1, plus the archive/),
        },
        { source: 'disks' },
        { source: 'archive' },
      ],
    });
    world.approve();
    world.untilEpoch(3);
    expect(world.record.epoch.source).toMatchObject({ parent: { epoch: 1, revision: '150' } });
    expect(destructions(world)).toEqual([]);
    verifyFull(world);
    world.run(10_000);
    expect(world.record.seats.flatMap(({ oldData }) => oldData ?? [])).toEqual([]);
    expect(world.record.oldDisks.filter(({ seat }) => !world.agentsGone.has(seat.agentId))).toEqual([]);
  });

  test('a recovery from the archive alone keeps those disks', () => {
    const world = twiceLostWorld();
    world.approve({ source: 'archive' });
    world.untilEpoch(3);
    verifyFull(world);
    world.run(20_000);
    expect(world.report).toMatchObject({ state: 'finished', result: { file: { revision: '100' } } });
    expect(destructions(world)).toEqual([]);
    const kept = world.record.oldDisks.filter(({ state }) => state === 'kept').map(({ seat }) => seat.id);
    expect([...kept, ...world.record.keptOldData].toSorted()).toEqual(['seat-2', 'seat-3']);
  });

  test('the archive is used if those disks turn out to be unusable', () => {
    const world = twiceLostWorld();
    world.faults.set('build etcd-1', 'unusable').set('build etcd-2', 'unusable');
    world.until(() => world.approve().outcome === 'done');
    world.until(() => world.record.recovery?.rejected.length === 2);
    world.faults.clear();
    world.untilEpoch(3);
    expect(world.report?.result?.file.revision).toBe('100');
  });
});

test('a disk of an earlier epoch is not offered once the archive has a later epoch', () => {
  const world = recoveredWorld(true);
  const revision = world.report?.result?.file.headRevision ?? '';
  world.archiveEnd = { newestEpoch: 2, highestRevision: revision, restorable: { revision, atMs: null } };
  world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
  world.run(5_000);
  expect(world.last?.outlook?.choices.map(({ source }) => source)).toEqual(['archive']);
});

test.for([
  ['149', ['all', 'disks', 'archive']],
  ['150', ['archive']],
] as const)(
  'beside an archive that ends at %s, disks that end at 150 lead to the choices %j',
  ([revision, sources]) => {
    const world = recoveredWorld(true);
    world.archiveEnd = { newestEpoch: 1, highestRevision: revision, restorable: { revision, atMs: null } };
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(5_000);
    expect(world.last?.outlook?.choices.map(({ source }) => source)).toEqual(sources);
  },
);

describe('if the record is rolled back to when the current member’s volume was an old disk', () => {
  function rolledBackWorld(): RecoveryWorld {
    const world = recoveredWorld(true);
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(5_000);
    const copy = world.record;
    world.approve();
    world.untilEpoch(3);
    world.record = copy;
    world.story.length = 0;
    return world;
  }
  const discardAll = (world: RecoveryWorld): string[] =>
    ['seat-2', 'seat-3'].map((seat) => world.tell({ kind: 'discard-disk', seat, by: 'an operator' }).outcome);

  test('the cluster is adopted from that volume', () => {
    const world = rolledBackWorld();
    expect(discardAll(world)).toEqual(['refused', 'refused']);
    world.until(() => world.record.epoch.clusterId === 'c3', 60, 1_000);
    expect([world.record.epoch.source.kind, destructions(world)]).toEqual(['adopted', []]);
  });

  test('the volume cannot be discarded while nothing runs on it', () => {
    const world = rolledBackWorld();
    for (const member of world.members.values()) member.up = false;
    world.tasks.clear();
    world.run(5_000);
    expect([discardAll(world), destructions(world)]).toEqual([['refused', 'refused'], []]);
  });
});

describe('old disks that were about to join when the only member was lost', () => {
  const withoutRoom = (world: RecoveryWorld): void => {
    world.offersFit = false;
    world.refuse.add('member-add');
  };

  test('are not used for an empty cluster if the record is lost too', () => {
    const world = recoveredWorld(false, withoutRoom);
    world.loseAgents('etcd-0');
    loseRecord(world);
    world.run(20_000);
    expect(world.record.epoch.phase).toBe('adopting');
    expect(world.last?.blocked[0]?.message).toContain('holds data from before a recovery');
  });

  test.for([0, 15_000])('are not taken for empty if their hosts are away for %i ms', (awayMs) => {
    const world = recoveredWorld(false, withoutRoom);
    expect(world.record.seats.map(({ id }) => id).toSorted()).toEqual(['seat-1', 'seat-2', 'seat-3']);
    world.loseAgents('etcd-0');
    for (const slot of ['etcd-1', 'etcd-2']) world.end(slot, 'ended');
    world.offered.clear();
    world.run(awayMs);
    for (const id of ['seat-2', 'seat-3']) world.offered.set(id, { volume: true, complete: true });
    world.run(5_000);
    expect(destructions(world)).toEqual([]);
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      choices: [{ source: 'disks', keeps: expect.stringContaining('which holds epoch 1') }],
    });
    world.approve();
    world.untilEpoch(3);
    expect(world.report?.result?.file.revision).toBe('150');
  });
});

describe('disks with writes that were not recovered', () => {
  const ahead = (world: RecoveryWorld): void => {
    for (const slot of ['etcd-1', 'etcd-2']) world.member(slot).applied = 160n;
  };
  function loseEpoch(world: RecoveryWorld): void {
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(8_000);
  }

  test('give up their room if the operator chooses the archive', () => {
    const world = recoveredWorld(true, ahead);
    world.offersFit = false;
    loseEpoch(world);
    expect(world.story).not.toContain('vacate seat-2');
    world.approve({ source: 'archive' });
    world.run(5_000);
    expect(world.story).toContain('vacate seat-2');
  });

  test('give up their room if their examination keeps failing', () => {
    const world = recoveredWorld(true, (early) => {
      ahead(early);
      early.offersFit = false;
      early.faults.set('examine etcd-1', 'failed');
    });
    expect(world.story).toContain('vacate seat-2');
    expect(world.record.oldDisks.map(({ state }) => state)).toEqual(['kept', 'kept']);
  });

  test('are kept after a restore that archived a disk with fewer writes', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    ahead(world);
    world.run(3_000);
    const reconnect = world.cutOff('etcd-1', 'etcd-2');
    world.run(3_000);
    const approval = { by: 'an operator', hostsOff: ['host-2', 'host-3'], mayDropAuthentication: false };
    world.record = {
      ...world.record,
      outage: world.record.outage && { ...world.record.outage, knownRevision: '160' },
    };
    world.tell({ kind: 'restore', point: { epoch: 1, target: '90' }, replaces: 1, ...approval });
    world.untilEpoch(2);
    verifyFull(world);
    reconnect();
    world.run(10_000);
    expect(world.record.oldDisks.map(({ state }) => state)).toEqual(['kept', 'kept']);
  });

  test.for(['in schema 5', 'with damaged logs'])('are offered if they were kept %s', (how) => {
    const world = recoveredWorld(false, (early) => {
      ahead(early);
      if (how !== 'in schema 5') early.logDamage.set('etcd-1', 'torn').set('etcd-2', 'torn');
    });
    if (how === 'in schema 5') {
      const old = JSON.stringify({ ...world.record, schemaVersion: 5 }, (key, value) =>
        key === 'oldData' ? undefined : value,
      );
      world.record = parseRecord(Buffer.from(old));
    }
    loseEpoch(world);
    world.approve();
    world.untilEpoch(3);
    expect(world.report?.result?.file.revision).toBe('160');
  });
});

test('the volume of a replaced member is kept without a quorum, and is offered if nothing else is left', () => {
  const world = new RecoveryWorld();
  world.killsAreLost = true;
  world.tell({ kind: 'pod', verb: 'replace', slot: 'etcd-0', by: 'an operator', force: false });
  world.until(() => world.record.leaving.length === 1);
  world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
  world.killsAreLost = false;
  world.run(10_000);
  expect(destructions(world)).toEqual([]);
  expect(world.approve().message).toContain('the disk of etcd-0 on host-1');
  world.untilEpoch(2);
  expect(world.report?.result?.sourceSeat).toBe('seat-1');
});

test('the volume of a replaced member that was offered as the last copy is released if the quorum returns', () => {
  const world = new RecoveryWorld();
  world.killsAreLost = true;
  world.tell({ kind: 'pod', verb: 'replace', slot: 'etcd-0', by: 'an operator', force: false });
  world.until(() => world.record.leaving.length === 1);
  const reconnect = world.cutOff('etcd-0', 'etcd-1', 'etcd-2');
  world.killsAreLost = false;
  world.run(10_000);
  expect([world.record.oldDisks.map(({ seat }) => seat.id), destructions(world)]).toEqual([['seat-1'], []]);
  reconnect();
  world.run(10_000);
  expect([world.record.epoch.number, world.record.oldDisks, destructions(world)]).toEqual([
    1,
    [],
    ['release seat-1'],
  ]);
});

test('a volume that a rolled-back record is releasing is kept if a later epoch exists', () => {
  const world = new RecoveryWorld();
  world.killsAreLost = true;
  world.tell({ kind: 'pod', verb: 'replace', slot: 'etcd-0', by: 'an operator', force: false });
  world.until(() => world.record.leaving.length === 1);
  const copy = world.record;
  world.loseAgents('etcd-1', 'etcd-2');
  world.untilEpoch(2);
  world.record = copy;
  world.step();
  const kept = world.record.oldDisks.map(({ seat, state }) => `${seat.id} ${state}`);
  expect([world.record.epoch.source.kind, kept]).toEqual(['adopted', ['seat-1 unread']]);
});

test('an old disk gives up its room when a slot waits, and keeps its data', () => {
  const world = recoveredWorld(true);
  expect(world.story).not.toContain('vacate seat-2');
  world.offersFit = false;
  world.tell({ kind: 'scale', size: 5, by: 'an operator' });
  world.run(3_000);
  expect(world.story).toEqual(expect.arrayContaining(['vacate seat-2', 'vacate seat-3']));
  expect(destructions(world)).toEqual([]);
});

test('a voter’s task is not killed because a restored record takes it for the supervisor of an old disk', () => {
  const world = new RecoveryWorld({ hasArchive: true });
  const [voter = expect.unreachable(), ...seats] = world.record.seats.toReversed();
  const seat = { ...voter, id: 'earlier-seat', data: null };
  const oldDisks = [{ seat, state: 'unread' as const, recovery: null, sinceMs: 0 }];
  world.record = { ...world.record, seats, oldDisks };
  world.members.set(seat.id, { ...(world.members.get(voter.id) ?? expect.unreachable()), up: false });
  world.silentMs = 3_600_000;
  world.run(200);
  expect(world.last?.listed?.members).toHaveLength(3);
  expect(world.story.filter((line) => line.startsWith('kill'))).toEqual([]);
});
