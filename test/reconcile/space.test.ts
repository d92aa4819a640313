import { describe, expect, it, vi } from 'vitest';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { compareHashes } from '../../src/reconcile/members/hashes.ts';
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

  it('is rejected if a supervisor is too old for the order', () => {
    const world = wholeWorld();
    world.member('etcd-1').protocol = 1;
    expect(tell(world, defragment())).toMatchObject({
      outcome: 'refused',
      message: expect.stringMatching(/the supervisor of etcd-1 .* is too old .* upgrade the supervisor/),
    });
    expect(tell(world, defragment('etcd-2')).outcome).toBe('done');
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
    world.spec = { ...world.spec, etcd: { ...world.spec.etcd, quotaBytes: 2 * QUOTA_BYTES } };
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
    expect(blocked(world).join()).toContain('etcd-mesos space');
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

  it('does not defragment a member that will be moved for maintenance, unless that is cancelled', () => {
    const world = wholeWorld();
    world.offersFit = false;
    const place = () => world.record.seats.find(({ slot }) => slot === 'etcd-1');
    world.maintenance.set(place()?.agentId ?? '', world.nowMs);
    world.until(() => place()?.lost?.cause === 'maintenance');
    fill(world, 1, 0.3);
    for (let step = 0; step < 60; step += 1) world.step(1_000);
    expect(world.record.space?.relief?.stage).toBe('settled');
    expect(actionLog(world)).not.toContain('defragment etcd-1');
    expect(blocked(world).join()).toContain('no-space');
    world.maintenance.clear();
    world.until(() => world.alarms.length === 0);
    expect(actionLog(world)).toContain('defragment etcd-1');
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

describe('the handling of corrupt data', () => {
  const raise = (world: SmallWorld, slot: string) => {
    world.alarms = [{ memberId: idOf(world, slot), alarm: 'CORRUPT' }];
  };

  it('removes and replaces the member whose hash differs from that of the majority', () => {
    const world = wholeWorld();
    world.member('etcd-1').hash = 8;
    const id = idOf(world, 'etcd-1');
    raise(world, 'etcd-1');
    world.until(() => world.alarms.length === 0 && world.isWhole(), 200);
    const changes = actionLog(world).filter((deed) => /member-|place|disarm/.test(deed));
    expect(changes[0]).toBe('place etcd-1');
    expect(changes.indexOf('disarm etcd-0')).toBeGreaterThan(changes.indexOf('member-remove etcd-0'));
    expect(changes.indexOf('member-add etcd-0')).toBeGreaterThan(changes.indexOf('member-remove etcd-0'));
    expect(world.voters()).not.toContain(id);
    expect(world.record.space).toBeNull();
  });

  it('replaces the corrupt member even if it is the leader or the alarm blames another member', () => {
    const world = wholeWorld();
    world.member('etcd-0').hash = 8;
    const [leader, named] = [idOf(world, 'etcd-0'), idOf(world, 'etcd-2')];
    raise(world, 'etcd-2');
    world.until(() => world.voters().length === 3 && !world.voters().includes(leader), 200);
    expect(world.voters()).toContain(named);
    const adds = world.story.findIndex((line) => line.startsWith('member-add'));
    const removes = world.story.findIndex((line) => line.startsWith('member-remove'));
    // A learner copies the leader's data, so none is added while the leader is corrupt.
    expect(removes).toBeGreaterThanOrEqual(0);
    expect(adds).toBeGreaterThan(removes);
  });

  it('leaves the decision to the operator if no majority of the hashes agrees', () => {
    const world = wholeWorld();
    world.member('etcd-0').hash = 8;
    world.member('etcd-1').hash = 9;
    raise(world, 'etcd-1');
    for (let step = 0; step < 30; step += 1) world.step(1_000);
    expect(world.record.seats.every(({ lost }) => lost === null)).toBe(true);
    expect(blocked(world).join()).toMatch(
      /corrupt: a CORRUPT alarm was raised for member .* until a majority of the voters report the same data hash/,
    );
  });

  it('compares up to where the alarm stopped the members, not up to an older status', () => {
    const world = wholeWorld();
    const late = world.member('etcd-1').seat.id;
    const older = world.observe(0).members.get(late) ?? expect.unreachable();
    const observe = world.observe.bind(world);
    const delay = vi.spyOn(world, 'observe').mockImplementation((elapsedMs) => {
      const seen = observe(elapsedMs);
      return { ...seen, members: new Map(seen.members).set(late, older) };
    });
    for (const member of world.members.values()) member.applied = 50_010n;
    world.member('etcd-1').applied = 50_009n;
    raise(world, 'etcd-1');
    world.step();
    expect(world.record.space?.hashes?.revision).toBe('50010');
    delay.mockRestore();
    world.step();
    expect(world.record.space?.hashes?.revision).toBe('50009');
  });

  it('leaves it to the operator to disarm the alarm if all hashes agree', () => {
    const world = wholeWorld();
    raise(world, 'etcd-1');
    for (let step = 0; step < 30; step += 1) world.step(1_000);
    expect(world.alarms).toHaveLength(1);
    expect(blocked(world).join()).toMatch(
      /all voters have identical data at revision 50000; .*alarm disarm CORRUPT/,
    );
    expect(tell(world, { kind: 'disarm', alarm: 'CORRUPT', by: 'alice' }).outcome).toBe('done');
    world.until(isIdle(world));
    expect(world.alarms).toEqual([]);
  });

  it('replaces a member whose etcd refuses to start because its data differs, if its peers agree', () => {
    const world = wholeWorld();
    const member = world.member('etcd-2');
    member.phase = 'backing-off';
    member.differs = true;
    const left = () => world.record.seats.every(({ id }) => id !== member.seat.id);
    world.until(() => left() && world.isWhole(), 200);
    const alone = wholeWorld();
    alone.member('etcd-1').hash = 8;
    Object.assign(alone.member('etcd-2'), { phase: 'backing-off', differs: true });
    alone.refuse.add('start');
    for (let step = 0; step < 30; step += 1) alone.step(1_000);
    expect(alone.record.seats.every(({ lost }) => lost === null)).toBe(true);
  });

  it('skips the corruption check if it keeps a healthy member from starting', () => {
    const world = wholeWorld();
    const [damaged, sound] = [world.member('etcd-1'), world.member('etcd-2')];
    damaged.hash = 8;
    Object.assign(sound, { phase: 'backing-off', differs: true });
    world.until(() => world.voters().length === 3 && !world.voters().includes(damaged.memberId ?? ''), 200);
    expect(actionLog(world).filter((deed) => deed.startsWith('start'))[0]).toBe('start etcd-2');
    expect(world.voters()).toContain(sound.memberId);
  });

  it('skips the corruption check if it keeps a majority from starting', () => {
    const world = wholeWorld();
    const damaged = world.member('etcd-0');
    damaged.hash = 8;
    for (const slot of ['etcd-1', 'etcd-2']) {
      Object.assign(world.member(slot), { phase: 'backing-off', differs: true });
    }
    world.until(() => world.voters().length === 3 && !world.voters().includes(damaged.memberId ?? ''), 200);
    const waiting = wholeWorld();
    waiting.member('etcd-1').up = false;
    Object.assign(waiting.member('etcd-2'), { phase: 'backing-off', differs: true });
    for (let step = 0; step < 10; step += 1) waiting.step(1_000);
    expect(actionLog(waiting).filter((deed) => deed.startsWith('start'))).toEqual([]);
  });

  it('replaces only the corrupt member, not an intact member that fails its startup check', () => {
    const world = wholeWorld(5);
    const [damaged, sound] = [world.member('etcd-1'), world.member('etcd-4')];
    damaged.hash = 8;
    Object.assign(sound, { phase: 'backing-off', differs: true });
    world.until(() => world.voters().length === 5 && !world.voters().includes(damaged.memberId ?? ''), 200);
    expect(world.voters()).toContain(sound.memberId);
  });
});

describe('the comparison of hashes', () => {
  const at = (hash: number, compactRevision = '3') => ({ hash, compactRevision, revision: '9' });
  const verdict = (...entries: [string, ReturnType<typeof at>][]) =>
    compareHashes(new Set(['a', 'b', 'c']), new Map(entries));

  it('needs a majority of all voters, not of those that answered', () => {
    expect(verdict(['a', at(7)])).toBeNull();
    expect(verdict(['a', at(7)], ['b', at(8)])).toBeNull();
    expect(verdict(['a', at(7)], ['b', at(7)], ['c', at(8)])).toEqual({
      sound: new Set(['a', 'b']),
      differing: new Set(['c']),
    });
  });

  it('ignores learners, and members with another compact revision', () => {
    expect(verdict(['a', at(7)], ['b', at(7)], ['c', at(8, '4')])?.differing.size).toBe(0);
    expect(verdict(['a', at(7)], ['b', at(7)], ['learner', at(8)])?.differing.size).toBe(0);
  });
});
