import { describe, expect, it } from 'vitest';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { NO_SPACE_WORK } from '../../src/reconcile/space/space.ts';
import { SmallWorld } from './small-world.ts';

const QUOTA_BYTES = 2 ** 31;

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.applied = 50_000n;
  for (const member of world.members.values()) member.applied = 50_000n;
  world.leader = world.member('etcd-0').memberId;
  world.step();
  world.story.length = 0;
  return world;
}

const tell = (world: SmallWorld, command: OperatorCommand): CommandAnswer => world.tell(command);
const defragment = (slot: string | null = null, force = false): OperatorCommand => ({
  kind: 'defragment',
  slot,
  by: 'alice',
  force,
});

/** The action log without member IDs. */
const actionLog = (world: SmallWorld): string[] =>
  world.story.map((line) => line.split(' ').slice(0, 2).join(' '));
const isIdle = (world: SmallWorld) => () => world.record.space === null && world.record.disruption === null;
const blocked = (world: SmallWorld): string[] =>
  world.last?.blocked.map(({ code, message }) => `${code}: ${message}`) ?? [];
const idOf = (world: SmallWorld, slot: string): string => world.member(slot).memberId ?? '';

describe('a defragment command', () => {
  it('defragments one member at a time, and the leader last after a handover', () => {
    const world = wholeWorld();
    expect(tell(world, defragment())).toMatchObject({
      outcome: 'done',
      message: 'defragmenting etcd-1, etcd-2, etcd-0 (one at a time, leader last)',
    });
    world.until(isIdle(world));
    expect(actionLog(world)).toEqual([
      'defragment etcd-1',
      'defragment etcd-2',
      expect.stringMatching(/^move-leader etcd-0/),
      'defragment etcd-0',
    ]);
    expect(world.isWhole()).toBe(true);
  });

  it('defragments all members of the largest cluster', () => {
    const world = wholeWorld(7);
    tell(world, defragment());
    world.until(isIdle(world), 200);
    expect(actionLog(world).filter((action) => action.startsWith('defragment'))).toHaveLength(7);
  });

  it('gives proxies a second to move their clients away', () => {
    const world = wholeWorld();
    tell(world, defragment());
    world.until(() => world.record.disruption !== null);
    world.step(900);
    expect(actionLog(world)).toEqual([]);
    world.step(100);
    expect(actionLog(world)).toEqual(['defragment etcd-1']);
  });

  it('defragments only the specified member', () => {
    const world = wholeWorld();
    expect(tell(world, defragment('etcd-2')).outcome).toBe('done');
    world.until(isIdle(world));
    expect(actionLog(world)).toEqual(['defragment etcd-2']);
  });

  it('counts a member as unavailable until its defragmentation has finished', () => {
    const world = wholeWorld(5);
    world.rewritesHang = true;
    tell(world, defragment('etcd-3'));
    world.until(() => world.story.length > 0);
    world.step();
    expect(world.last?.health).toMatchObject({ voters: 5, healthyVoters: 4 });
    expect(
      tell(world, { kind: 'pod', verb: 'restart', slot: 'etcd-1', by: 'bob', force: false }),
    ).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('the defragmentation of etcd-3 is in progress'),
    });
  });

  it('defragmentation waits while another member is down', () => {
    const world = wholeWorld();
    tell(world, defragment());
    world.member('etcd-2').phase = 'backing-off';
    for (let step = 0; step < 5; step += 1) world.step();
    expect(actionLog(world)).toEqual([]);
    expect(blocked(world).join()).toMatch(/defragment-waits: .* 1 of 3 voters would be healthy/);
    world.member('etcd-2').phase = 'running';
    world.until(isIdle(world));
    expect(actionLog(world).filter((deed) => deed.startsWith('defragment'))).toHaveLength(3);
  });

  it('is rejected if it would break quorum, unless it is forced', () => {
    const world = wholeWorld();
    world.member('etcd-2').phase = 'backing-off';
    world.step();
    expect(tell(world, defragment('etcd-1'))).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('1 of 3 voters would be healthy without this member'),
      hint: expect.stringContaining('will not accept writes'),
    });
    expect(tell(world, defragment('etcd-1', true)).outcome).toBe('done');
    world.until(isIdle(world));
    expect(actionLog(world)).toEqual(['defragment etcd-1']);
  });

  it('can be repeated, but is rejected for other members while it runs', () => {
    const world = wholeWorld();
    world.rewritesHang = true;
    tell(world, defragment('etcd-1'));
    expect(tell(world, defragment('etcd-1'))).toMatchObject({ outcome: 'already' });
    expect(tell(world, defragment('etcd-2'))).toMatchObject({ outcome: 'refused' });
    expect(tell(world, defragment('etcd-7'))).toMatchObject({
      outcome: 'refused',
      message: 'cannot defragment: etcd-7 has no member',
    });
  });

  it('continues a defragmentation that waits for a quorum if it is forced', () => {
    const world = wholeWorld(1);
    fill(world, 1, 0.3);
    for (let step = 0; step < 10; step += 1) world.step();
    expect(blocked(world).join()).toContain('defragment-waits');
    expect(tell(world, defragment(null, true)).outcome).toBe('done');
    world.until(() => world.alarms.length === 0);
  });

  it('forces only the member that it names, in place of a round that the scheduler has begun', () => {
    const world = wholeWorld();
    world.member('etcd-2').phase = 'backing-off';
    const round = { id: 'r', by: 'etcd-mesos', reason: 'r', forced: false, atMs: 0, begun: 0 };
    world.record = {
      ...world.record,
      space: { ...NO_SPACE_WORK, round: { ...round, slots: ['etcd-1', 'etcd-0'] } },
    };
    world.step();
    expect(tell(world, defragment('etcd-1', true)).outcome).toBe('done');
    world.until(isIdle(world));
    expect(actionLog(world)).toEqual(['defragment etcd-1']);
  });

  it('forces an operator’s round only if it names all of its members', () => {
    const world = wholeWorld();
    tell(world, defragment());
    world.until(() => world.record.space?.round?.slots.length === 2);
    expect(tell(world, defragment('etcd-0', true))).toMatchObject({
      outcome: 'refused',
      hint: expect.stringContaining('etcd-mesos defragment --force'),
    });
    expect(world.record.space?.round?.forced).toBe(false);
    expect(tell(world, defragment(null, true)).outcome).toBe('done');
    expect(world.record.space?.round?.forced).toBe(true);
  });

  it('defragments only the remaining members after a scheduler crash', () => {
    const world = wholeWorld();
    tell(world, defragment());
    world.until(() => actionLog(world).filter((deed) => deed.startsWith('defragment')).length === 2);
    // A scheduler that takes over knows only the record.
    world.record = structuredClone(world.record);
    world.until(isIdle(world));
    expect(actionLog(world).filter((deed) => deed.startsWith('defragment'))).toHaveLength(3);
  });

  it('defragmentation is cancelled after repeated failures', () => {
    const world = wholeWorld();
    world.refuse.add('defragment');
    tell(world, defragment('etcd-1'));
    world.until(isIdle(world), 2_000, 5_000);
    expect(world.record.space).toBeNull();
    expect(world.nowMs).toBeLessThan(4 * 3_600_000);
  });
});

/** Sets each database's size and bytes in use, as fractions of the quota, and raises the NOSPACE alarm. */
function fill(world: SmallWorld, part: number, inUse: number): void {
  for (const member of world.members.values()) {
    member.sizeBytes = Math.floor(part * QUOTA_BYTES);
    member.inUseBytes = Math.floor(inUse * QUOTA_BYTES);
  }
  world.alarms = [{ memberId: idOf(world, 'etcd-0'), alarm: 'NOSPACE' }];
}

const compactions = (world: SmallWorld): number[] =>
  world.story.flatMap((line) => /^to revision (\d+)/.exec(line)?.[1] ?? []).map(Number);

/** Fills the quota with live keys, and returns what the operator is told. */
function fillUntilAdvised(world: SmallWorld): string {
  fill(world, 1, 0.95);
  const advice = (): string => blocked(world).find((line) => line.startsWith('no-space')) ?? '';
  world.until(() => advice() !== '', 200);
  return advice();
}

/** Deletes most keys in one revision. As in etcd, only a compaction of that revision frees their space. */
function deleteKeys(world: SmallWorld): void {
  for (const member of world.members.values()) member.applied = 50_001n;
  world.freedAtRevision = 50_001n;
  world.compactedBytes = 0.1 * QUOTA_BYTES;
}

describe('the periodic compaction, while the archive fails,', () => {
  it.for([
    { does: 'keeps what is not archived', part: 0.7, archive: { lagMs: 60_000 }, to: 30_000 },
    { does: 'passes what is in the spool', part: 0.1, archive: { spooledRevision: '35000' }, to: 35_000 },
    {
      does: 'passes what only the copy has near the quota',
      part: 0.85,
      archive: { isUnlocked: true, lagMs: 10_000 },
      to: 40_000,
    },
    { does: 'waits briefly near the quota', part: 0.85, archive: { lagMs: 9_000 }, to: 30_000 },
    { does: 'then passes what nobody holds', part: 0.85, archive: { lagMs: 10_000 }, to: 40_000 },
  ])('$does', ({ part, archive, to }) => {
    const world = wholeWorld();
    world.member('etcd-1').sizeBytes = part * QUOTA_BYTES;
    world.archive = { archivedRevision: '30000', verifiedFull: null, ...archive };
    world.expiredRevision = '40000';
    world.step();
    expect(compactions(world)).toEqual([to]);
  });

  it('keeps what the copy has got without the lock', () => {
    const world = wholeWorld();
    world.archive = { archivedRevision: '35000', verifiedFull: null, isUnlocked: true, lagMs: 60_000 };
    world.expiredRevision = '40000';
    world.step();
    expect(compactions(world)).toEqual([]);
  });
});

it('a defragmentation that waits for a member does not stop the periodic compaction', () => {
  const world = wholeWorld();
  tell(world, defragment());
  world.member('etcd-2').up = false;
  world.expiredRevision = '40000';
  world.step();
  expect(compactions(world)).toEqual([40_000]);
});

describe('a NOSPACE alarm', () => {
  it('defragmentation alone clears the alarm if it frees enough space', () => {
    const world = wholeWorld();
    fill(world, 1, 0.3);
    world.until(() => world.alarms.length === 0);
    world.until(isIdle(world));
    expect(actionLog(world).map((deed) => deed.replace(/ .*/, ''))).toEqual([
      'defragment',
      'defragment',
      'move-leader',
      'defragment',
      'disarm',
    ]);
  });

  it('a database full of old revisions is compacted and defragmented to clear the alarm', () => {
    const world = wholeWorld();
    fill(world, 1, 0.95);
    world.compactedBytes = 0.2 * QUOTA_BYTES;
    world.until(() => world.alarms.length === 0);
    world.until(isIdle(world));
    const done = actionLog(world).map((deed) => deed.replace(/^(to revision.*|\S+).*/, '$1'));
    expect(done).toEqual([
      'compact',
      'to revision',
      'defragment',
      'defragment',
      'move-leader',
      'defragment',
      'disarm',
    ]);
    // The newest 10,000 revisions are kept.
    expect(world.story).toContain('to revision 40000');
    expect(world.story[0]).not.toContain('etcd-0');
  });

  it('a failed archive delays the compaction only for a bounded time', () => {
    const world = wholeWorld();
    world.archive = { archivedRevision: '1234', verifiedFull: null };
    fill(world, 1, 0.95);
    world.until(() => compactions(world).length > 0, 12, 1_000);
    expect(compactions(world)).toEqual([40_000]);
  });

  it('compaction waits briefly for a lagging archive to catch up', () => {
    const world = wholeWorld();
    world.archive = { archivedRevision: '1234', verifiedFull: null };
    fill(world, 1, 0.95);
    for (let step = 0; step < 5; step += 1) world.step(1_000);
    expect(world.story.join()).not.toContain('to revision');
    world.archive = { archivedRevision: '50000', verifiedFull: null };
    world.until(() => world.story.some((line) => line.startsWith('to revision')), 60, 1_000);
    expect(world.story).toContain('to revision 40000');
  });

  it('the latest revisions are compacted too if keeping them frees too little', () => {
    const world = wholeWorld();
    fill(world, 1, 0.95);
    world.until(() => compactions(world).length > 0);
    world.compactedBytes = 0.2 * QUOTA_BYTES;
    world.until(() => world.alarms.length === 0, 120);
    expect(compactions(world)).toEqual([40_000, 50_000]);
  });

  it.for([
    { size: 3, down: 0 },
    { size: 3, down: 1 },
    { size: 5, down: 1 },
    { size: 1, down: 0 },
  ])('the advice to delete keys works as printed, with $down of $size members down', ({ size, down }) => {
    const world = wholeWorld(size);
    if (down > 0) world.member('etcd-1').up = false;
    const advice = fillUntilAdvised(world);
    deleteKeys(world);
    expect(tell(world, defragment(null, advice.includes('defragment --force'))).outcome).toBe('done');
    world.until(() => world.alarms.length === 0, 200);
    expect(compactions(world).at(-1)).toBe(50_001);
  });

  it.for([1, 3])('the advice to raise the quota works as printed, with %i members', (size) => {
    const world = wholeWorld(size);
    const advice = fillUntilAdvised(world);
    const quotaBytes = Number(/--quota-backend-bytes (\d+)/.exec(advice)?.[1]);
    world.spec = { ...world.spec, etcd: { ...world.spec.etcd, quotaBytes } };
    const update = {
      kind: 'plan',
      plan: 'update',
      verb: 'start',
      step: null,
      force: true,
      by: 'alice',
    } as const;
    expect(tell(world, advice.includes('update start --force') ? update : defragment()).outcome).toBe('done');
    world.until(() => world.alarms.length === 0, 60, 1_000);
  });

  it('the options accept the advised quota, because the advice names the disk for it', () => {
    const world = wholeWorld();
    const diskMb = (3 * QUOTA_BYTES) / 2 ** 20 + 512;
    world.spec = { ...world.spec, resources: { ...world.spec.resources, diskMb } };
    const advised = fillUntilAdvised(world).match(/--(quota-backend-bytes|disk) \d+/g) ?? [];

    const argv = ['--master=http://master:5050', ...advised.map((flag) => flag.replace(' ', '='))];
    const { options } = resolveOptions({ argv, environment: {}, file: null });

    expect(options.quotaBytes).toBe(1.5 * QUOTA_BYTES);
    expect(options.diskMb).toBe(diskMb + (1.5 * QUOTA_BYTES) / 2 ** 20);
  });

  it('deleted keys are noticed without a command, but endless deletions cause no endless defragmentation', () => {
    const world = wholeWorld();
    fillUntilAdvised(world);
    deleteKeys(world);
    world.until(() => world.alarms.length === 0, 150, 1_000);
    const expiring = wholeWorld();
    fill(expiring, 1, 0.95);
    for (let step = 0; step < 400; step += 1) {
      for (const member of expiring.members.values()) member.applied += 1n;
      expiring.step(5_000);
    }
    expect(compactions(expiring)).toHaveLength(6);
  });

  it('--force counts for one attempt only', () => {
    const world = wholeWorld(1);
    fillUntilAdvised(world);
    tell(world, defragment(null, true));
    world.until(() => world.record.space?.relief?.stage === 'fruitless');
    world.story.length = 0;
    deleteKeys(world);
    for (let step = 0; step < 60; step += 1) world.step(5_000);
    expect(actionLog(world)).toEqual(['compact etcd-0', 'to revision']);
  });

  it('a database full of live data waits for the operator to free space', () => {
    const world = wholeWorld();
    fill(world, 1, 0.95);
    world.until(() => world.record.space?.relief?.stage === 'fruitless', 120);
    const after = world.story.length;
    for (let step = 0; step < 20; step += 1) world.step(1_000);
    expect(world.story.length).toBe(after);
    expect(world.alarms).toHaveLength(1);
    expect(blocked(world).join()).toMatch(/no-space: etcd refuses writes: 95 % of the quota is in use/);
    for (const member of world.members.values()) member.inUseBytes = 0.5 * QUOTA_BYTES;
    world.until(() => world.alarms.length === 0);
  });

  it('is handled again later if it could not be disarmed although there is space', () => {
    const world = wholeWorld();
    fill(world, 0.3, 0.3);
    world.refuse.add('disarm');
    world.until(() => world.record.space?.relief?.stage === 'fruitless', 2_000, 1_000);
    world.refuse.clear();
    world.until(() => world.alarms.length === 0, 2_000, 1_000);
  });

  it('is not handled during a CORRUPT alarm', () => {
    const world = wholeWorld();
    fill(world, 1, 0.3);
    world.alarms.push({ memberId: idOf(world, 'etcd-1'), alarm: 'CORRUPT' });
    for (let step = 0; step < 10; step += 1) world.step(1_000);
    expect(actionLog(world).filter((deed) => deed.startsWith('defragment'))).toEqual([]);
  });

  it('is not resolved before a member that was down is defragmented too', () => {
    const world = wholeWorld(5);
    fill(world, 1, 0.3);
    world.member('etcd-4').phase = 'backing-off';
    world.until(
      () => world.record.space?.relief?.stage === 'defragmented' && world.record.space.round === null,
    );
    world.member('etcd-4').phase = 'running';
    world.until(() => world.alarms.length === 0);
    expect(actionLog(world)).toContain('defragment etcd-4');
  });

  it('causes no defragmentation while a member is down', () => {
    const world = wholeWorld();
    fill(world, 1, 0.3);
    world.member('etcd-2').phase = 'backing-off';
    for (let step = 0; step < 10; step += 1) world.step();
    expect(actionLog(world)).toEqual([]);
    expect(blocked(world).join()).toContain('defragment-waits');
  });

  it('can be disarmed by an operator', () => {
    const world = wholeWorld();
    const disarm: OperatorCommand = { kind: 'disarm', alarm: 'NOSPACE', by: 'alice' };
    expect(tell(world, disarm)).toMatchObject({ outcome: 'already', message: 'no NOSPACE alarm is active' });
    fill(world, 1, 0.95);
    world.spec = { ...world.spec, compactKeepRevisions: 60_000 };
    world.until(() => world.record.space?.relief?.stage === 'fruitless');
    expect(tell(world, disarm).outcome).toBe('done');
    world.until(isIdle(world));
    expect(world.alarms).toEqual([]);
  });
});
