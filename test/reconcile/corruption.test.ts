import { describe, expect, it, vi } from 'vitest';
import { parseRecord, serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { type Answer, judge } from '../../src/reconcile/members/comparison.ts';
import { SmallWorld } from './small-world.ts';

function wholeWorld(size = 3): SmallWorld {
  const world = new SmallWorld(size);
  world.until(() => world.isWhole());
  world.leader = idOf(world, 'etcd-0');
  for (const member of world.members.values()) member.floor = { term: '2', index: '100' };
  world.step();
  world.story.length = 0;
  return world;
}

const actionLog = (world: SmallWorld): string[] =>
  world.story.map((line) => line.split(' ').slice(0, 2).join(' '));
const blocked = (world: SmallWorld): string[] =>
  world.last?.blocked.map(({ code, message }) => `${code}: ${message}`) ?? [];
const idOf = (world: SmallWorld, slot: string): string => world.member(slot).memberId ?? '';
const lostSlots = (world: SmallWorld): string[] =>
  world.record.seats.filter(({ lost }) => lost !== null).map(({ slot }) => slot);
const starts = (world: SmallWorld): string[] => actionLog(world).filter((deed) => deed.startsWith('start'));
const by = 'alice';

function wait(world: SmallWorld, seconds: number): void {
  for (let step = 0; step < seconds; step += 1) world.step(1_000);
}
function raise(world: SmallWorld, slot: string): void {
  world.alarms = [{ memberId: idOf(world, slot), alarm: 'CORRUPT' }];
}
function refuse(world: SmallWorld, slot: string): void {
  Object.assign(world.member(slot), { phase: 'backing-off', differs: true });
}
function awaitReplacement(world: SmallWorld, memberId: string): void {
  world.until(
    () => !world.voters().includes(memberId) && world.isWhole() && world.record.space === null,
    200,
  );
}

describe('the handling of corrupt data', () => {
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

  it('replaces a member that lacks the last write, but not the only one that has it', () => {
    const [world, ahead] = [wholeWorld(), wholeWorld()];
    world.member('etcd-1').lacks = 1n;
    for (const slot of ['etcd-0', 'etcd-2']) ahead.member(slot).lacks = 1n;
    for (const one of [world, ahead]) raise(one, 'etcd-1');
    awaitReplacement(world, idOf(world, 'etcd-1'));
    wait(ahead, 10);
    expect(lostSlots(ahead)).toEqual([]);
    expect(blocked(ahead).join()).toContain('because the majority lacks writes that another member has');
  });

  it.for(['a new alarm', 'a restart of a member'])('takes no answer that was given before %s', (event) => {
    const world = wholeWorld();
    raise(world, 'etcd-1');
    wait(world, 2);
    const { data } = world.observe(0);
    const observe = world.observe.bind(world);
    vi.spyOn(world, 'observe').mockImplementation((elapsedMs) => ({ ...observe(elapsedMs), data }));
    if (event === 'a new alarm') raise(world, 'etcd-2');
    else world.end('etcd-2', 'ended');
    wait(world, 10);
    expect(blocked(world).join()).toContain('cannot identify the corrupt member');
  });

  it('leaves it to the operator to disarm the alarm if all hashes agree', () => {
    const world = wholeWorld();
    raise(world, 'etcd-1');
    for (let step = 0; step < 30; step += 1) world.step(1_000);
    expect(world.alarms).toHaveLength(1);
    expect(blocked(world).join()).toMatch(
      /all voters have identical data at revision 100; .*alarm disarm CORRUPT/,
    );
    expect(world.tell({ kind: 'disarm', alarm: 'CORRUPT', by: 'alice' }).outcome).toBe('done');
    world.until(() => world.record.space === null);
    expect(world.alarms).toEqual([]);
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
});

describe.for([
  { supervisor: 'this release', knowsRefusal: true },
  { supervisor: 'an earlier release', knowsRefusal: false },
])('a refused start under a supervisor of $supervisor', ({ knowsRefusal }) => {
  const refusedWorld = (hashes: readonly number[]): SmallWorld => {
    const world = Object.assign(wholeWorld(hashes.length), { knowsRefusal });
    for (const [at, hash] of hashes.entries()) world.member(`etcd-${at}`).hash = hash;
    refuse(world, 'etcd-2');
    return world;
  };

  it.for([
    { hashes: [8, 7, 7], damaged: 'etcd-0' },
    { hashes: [7, 8, 7], damaged: 'etcd-1' },
    { hashes: [7, 7, 8], damaged: 'etcd-2' },
    { hashes: [7, 7, 7, 7, 8], damaged: 'etcd-4' },
  ])('replaces $damaged and no other of $hashes', ({ hashes, damaged }) => {
    const world = refusedWorld(hashes);
    const [before, id] = [world.voters(), idOf(world, damaged)];
    awaitReplacement(world, id);
    expect(before.filter((voter) => !world.voters().includes(voter))).toEqual([id]);
  });

  it('stops the damaged member although no agent has room for its successor', () => {
    const world = Object.assign(refusedWorld([7, 7, 8]), { offersFit: false });
    const damaged = world.member('etcd-2');
    wait(world, 10);
    expect([damaged.phase, starts(world).length]).toEqual(['stopped', knowsRefusal ? 0 : 1]);
  });

  it('condemns nobody by the answers of others while a fifth member is silent', () => {
    const world = refusedWorld([7, 7, 7, 7, 8]);
    world.member('etcd-4').up = false;
    wait(world, 10);
    expect([lostSlots(world), world.member('etcd-2').phase]).toEqual([[], 'running']);
  });

  it('keeps the member down if all differ, also for the next scheduler, until an operator trusts it', () => {
    const world = refusedWorld([5, 6, 7]);
    const [trusted, others] = [idOf(world, 'etcd-2'), ['etcd-0', 'etcd-1']];
    wait(world, 10);
    world.record = parseRecord(serializeRecord(world.record));
    wait(world, 10);
    expect(world.member('etcd-2').phase).toBe(knowsRefusal ? 'backing-off' : 'stopped');
    expect([lostSlots(world), starts(world).length]).toEqual([[], knowsRefusal ? 0 : 1]);
    expect(blocked(world).join()).toMatch(/^corrupt: etcd-2 reports .*etcd-mesos leader move --to/);
    expect(world.tell({ kind: 'move-leader', to: 'etcd-2', by }).outcome).toBe('done');
    for (const slot of others) {
      world.until(() => world.isWhole());
      const id = idOf(world, slot);
      expect(world.tell({ kind: 'pod', verb: 'replace', slot, force: false, by }).outcome).toBe('done');
      world.until(() => world.story.some((line) => line.startsWith('member-add')));
      expect(world.leader).toBe(trusted);
      world.until(() => !world.voters().includes(id));
    }
    world.until(() => world.isWhole() && world.record.space === null);
  });

  it('lets no member that is far behind copy the damaged leader', () => {
    const world = refusedWorld([8, 7, 7]);
    for (const slot of ['etcd-0', 'etcd-1']) world.member(slot).applied = 6_000n;
    world.offersFit = false;
    wait(world, 10);
    const deeds = actionLog(world).filter((deed) => /^(move-leader|start)/.test(deed));
    expect(deeds).toEqual(knowsRefusal ? ['move-leader etcd-0', 'start etcd-2'] : []);
  });

  it('does not let the leader and its new copy outvote the member', () => {
    const world = refusedWorld([8, 8, 7]);
    world.copies = [world.seat('etcd-1').id];
    wait(world, 10);
    expect(lostSlots(world)).toEqual([]);
    expect(blocked(world).join()).toContain(knowsRefusal ? 'includes a new member' : 'leader move --to');
  });
});

describe('a new member', () => {
  it('is filled from a member that is not suspected', () => {
    const world = wholeWorld();
    world.suspects = ['etcd-0'];
    world.loseAgent('etcd-2');
    world.until(() => world.story.some((line) => line.startsWith('member-add')));
    expect(world.leader).toBe(idOf(world, 'etcd-1'));
  });

  it('waits for an operator if all are suspected, and the lost member stays listed', () => {
    const world = wholeWorld();
    world.member('etcd-0').hash = 8;
    world.suspects = ['etcd-0', 'etcd-1', 'etcd-2'];
    const replace = { kind: 'pod', verb: 'replace', slot: 'etcd-1', force: false, by } as const;
    expect(world.tell(replace)).toMatchObject({
      outcome: 'refused',
      hint: expect.stringContaining('leader move'),
    });
    world.loseAgent('etcd-2');
    wait(world, 10);
    expect(actionLog(world).filter((deed) => deed.startsWith('member-'))).toEqual([]);
    expect(blocked(world).join()).toMatch(/corrupt: no member is added or removed .* leader move --to/);
    world.tell({ kind: 'move-leader', to: 'etcd-1', by });
    world.until(() => world.story.some((line) => line.startsWith('member-add')));
    expect(world.leader).toBe(idOf(world, 'etcd-1'));
  });
});

describe('the comparison of answers', () => {
  const at = (hash: number, more: Partial<Answer> = {}): Answer => ({
    ...{ hash, compactRevision: '3', revision: '9', reached: '9' },
    ...more,
  });
  const verdict = (...answers: Answer[]) => {
    const { sound, differing } = judge(new Map(answers.map((one, id) => ['abc'[id] ?? '', one])), 3, []);
    return [[...sound].join(''), [...differing].join('')];
  };

  it('needs a majority of all voters, not of those that answered', () => {
    expect(verdict(at(7))).toEqual(['', '']);
    expect(verdict(at(7), at(8))).toEqual(['', 'ab']);
    expect(verdict(at(7), at(7), at(8))).toEqual(['ab', 'c']);
  });

  it('says nothing about a member with another compact revision, or one that was merely asked earlier', () => {
    expect(verdict(at(7), at(7), at(8, { compactRevision: '4' }))).toEqual(['ab', '']);
    const early = at(7, { reached: '8' });
    expect(verdict(early, early, at(6, { revision: '8', reached: '8' }))).toEqual(['ab', '']);
  });
});
