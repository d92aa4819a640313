import { describe, expect, test } from 'vitest';
import { RECOVERY_STEPS } from '../../../src/protocol/record/recovery.ts';
import { RecoveryWorld } from './recovery-world.ts';

const STEPS = RECOVERY_STEPS.filter((step) => step !== 'archive-disks');
const FENCING = { hasFenceCommand: true, reseedTimeoutMs: 1_000, maxLossMs: 60_000 };

describe('a recovery', () => {
  test('starts all members of the new epoch together, at a raised revision', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.archiveEnd = {
      newestEpoch: 1,
      highestRevision: '107',
      restorable: { revision: '107', atMs: null },
    };
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.epoch.number === 2);
    expect(world.story.slice(-3)).toEqual(['start-draft etcd-0', 'start-draft etcd-1', 'start-draft etcd-2']);
    expect(world.record.epoch.source).toEqual({
      kind: 'restored',
      parent: { epoch: 1, revision: '107' },
      firstRevision: '1000000107',
    });
    expect(world.report?.result).toMatchObject({
      sourceSeat: 'seat-1',
      knownRevision: '107',
      loss: { kind: 'possible' },
    });
  });

  test('prefers a later term to a longer log, and falls back if that disk is unusable', () => {
    const world = new RecoveryWorld({ size: 5 });
    world.member('etcd-0').applied = 120n;
    world.terms.set('etcd-1', '3');
    world.faults.set('build etcd-1', 'unusable');
    world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
    world.untilEpoch(2);
    expect(world.story.filter((line) => line.startsWith('build'))).toEqual(['build etcd-1', 'build etcd-0']);
    expect(world.report?.reason).toContain('Not usable: etcd-1');
  });

  test('is complete and keeps the revision if enough logs were read', () => {
    const world = new RecoveryWorld();
    world.member('etcd-1').phase = 'backing-off';
    world.loseAgents('etcd-2');
    world.run(world.spec.volumeTimeoutMs);
    world.untilEpoch(2);
    expect(world.report?.result).toMatchObject({ loss: { kind: 'complete' }, file: { headRevision: '100' } });
  });

  test('begins with one member after --prepare-timeout, and adds the others as learners', () => {
    const world = new RecoveryWorld();
    world.faults.set('fetch etcd-1', 'failed').set('fetch etcd-2', 'wrong-hash');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(29_000);
    expect(world.record.recovery?.step).toBe('fetch');
    world.until(() => world.isWhole(), 60, 1_000);
    expect(world.report?.result?.founders).toEqual(['etcd-0']);
  });

  test('starts over with a new token if a draft has another hash', () => {
    const world = new RecoveryWorld();
    world.faults.set('write-draft etcd-2', 'wrong-hash');
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.story.includes('write-draft etcd-2'));
    const token = world.record.recovery?.token;
    world.faults.clear();
    world.untilEpoch(2);
    expect(world.record.epoch.attempt).toBe(2);
    expect(world.record.epoch.token).not.toBe(token);
  });

  test.each(STEPS)('survives a restart of the scheduler and the survivor during %s', (step) => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery?.step === step);
    world.restartScheduler(600_000);
    world.restartSupervisor('etcd-0');
    world.untilEpoch(2);
    expect(world.record.recoveries).toMatchObject([{ by: null, result: { sourceSeat: 'seat-1' } }]);
  });

  test.each(STEPS)('is cancelled if the majority returns during %s', (step) => {
    const world = new RecoveryWorld(FENCING);
    const reconnect = world.cutOff('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery?.step === step);
    world.step();
    reconnect();
    world.until(() => world.isWhole());
    expect(world.record).toMatchObject({
      epoch: { number: 1 },
      outage: null,
      recoveries: [{ state: 'cancelled' }],
    });
    expect(world.record.seats.map(({ id }) => id)).toEqual(['seat-1', 'seat-2', 'seat-3']);
  });

  test('is cancelled by pausing the recovery plan', () => {
    const world = new RecoveryWorld();
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery?.step === 'fetch');
    world.record.plans.paused.push({ plan: 'recovery', by: 'an operator', atMs: 0 });
    world.run(60_000);
    expect(world.record).toMatchObject({ epoch: { number: 1 }, recoveries: [{ state: 'cancelled' }] });
    expect(world.member('etcd-0').phase).toBe('running');
  });

  test('keeps a founder’s data that it could not use, until an operator discards it', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.faults.set('build etcd-0', 'unusable');
    world.archive = { archivedRevision: '0', verifiedFull: { finishedAtMs: world.nowMs, rollout: null } };
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    expect(world.report).toMatchObject({ state: 'finished', result: { sourceSeat: null } });
    expect(world.story).not.toContain('old-epochs deleted');
    world.tell({ kind: 'discard-disk', seat: 'seat-1', by: 'an operator' });
    world.until(() => world.story.includes('old-epochs deleted'));
  });

  test('leaves out a founder that cannot write its draft', () => {
    const world = new RecoveryWorld();
    world.faults.set('write-draft etcd-2', 'failed');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(90_000);
    expect(world.report?.result?.founders).toEqual(['etcd-0', 'etcd-1']);
  });

  test('uses an equal log if the first disk keeps failing', () => {
    const world = new RecoveryWorld({ size: 5 });
    world.faults.set('build etcd-0', 'failed');
    world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
    world.run(90_000);
    expect(world.report).toMatchObject({ by: null, result: { sourceSeat: 'seat-2' } });
  });

  test('keeps the old data until the new epoch is whole and archived', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    expect(world.report?.state).toBe('serving');
    expect(world.last?.fullWanted).toBe('epoch 2 has begun');
    expect(world.story).not.toContain('old-epochs deleted');
    world.archive = { archivedRevision: '0', verifiedFull: { finishedAtMs: world.nowMs, rollout: null } };
    world.step();
    expect(world.report?.state).toBe('finished');
    expect(world.story).toContain('old-epochs deleted');
  });
});

describe('a disk that returns after a recovery', () => {
  test('is kept only if it holds writes that were not recovered', () => {
    const world = new RecoveryWorld(FENCING);
    world.member('etcd-1').applied = 103n;
    const reconnect = world.cutOff('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    reconnect();
    world.run(20_000);
    expect(world.report?.lateDisks).toMatchObject([
      { seat: 'seat-3', kept: false },
      { seat: 'seat-2', kept: true, message: expect.stringContaining('has revisions up to 103') },
    ]);
    expect(world.story.filter((line) => /^(release|start) /.test(line))).toEqual(['release seat-3']);
    world.tell({ kind: 'discard-disk', seat: 'seat-2', by: 'an operator' });
    world.until(() => world.story.includes('release seat-2'));
  });

  test('rejoins the cluster if it turns out to hold data of the current epoch', () => {
    const world = new RecoveryWorld();
    world.loseAgents('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    world.until(() => world.isWhole());
    const [seat, voters] = [world.seat('etcd-2'), world.voters()];
    world.end('etcd-2', 'ended');
    world.record = {
      ...world.record,
      seats: world.record.seats.filter(({ id }) => id !== seat.id),
      oldDisks: [{ seat: { ...seat, data: null }, recovery: null, sinceMs: world.nowMs, state: 'unread' }],
    };
    world.until(() => world.record.oldDisks.length === 0 && world.isWhole());
    expect(world.seat('etcd-2').id).toBe(seat.id);
    expect(world.voters()).toEqual(voters);
  });

  test('gets a new member if no other agent has room', () => {
    const world = new RecoveryWorld({ ...FENCING, prepareTimeoutMs: 1_000 });
    world.offersFit = false;
    const reconnect = world.cutOff('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    reconnect();
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ id, data }) => `${id} ${data?.epoch}`)).toEqual([
      'seat-1 2',
      'seat-2 2',
      'seat-3 2',
    ]);
  });
});

describe('a restore', () => {
  const point = { epoch: 1, target: '60' };
  const command = {
    kind: 'restore',
    point,
    replaces: 1,
    by: 'an operator',
    hostsOff: [],
    mayDropAuthentication: false,
  } as const;

  test('archives the log that a quorum shares, and then goes back in time', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.member('etcd-0').applied = 105n;
    world.member('etcd-2').applied = 104n;
    expect([world.tell(command).outcome, world.tell(command).outcome]).toEqual(['done', 'already']);
    world.untilEpoch(2);
    expect(world.story.find((line) => line.startsWith('build'))).toBe('build etcd-2');
    expect(world.report?.result?.file).toMatchObject({ revision: '60', headRevision: '1000000105' });
    expect(world.tell(command).outcome).toBe('refused');
  });

  test('restarts the members as they were if their data cannot be archived', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.archivingProblem = 'no space left';
    world.tell(command);
    world.until(() => world.report !== undefined && world.isWhole());
    expect(world.report).toMatchObject({
      state: 'cancelled',
      reason: expect.stringContaining('no space left'),
    });
    expect(world.record.epoch.number).toBe(1);
  });
});
