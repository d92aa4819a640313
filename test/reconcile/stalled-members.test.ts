import { expect, test } from 'vitest';
import type { Probe } from '../../src/protocol/member-status.ts';
import { readReportOf, ServingJudge } from '../../src/protocol/serving.ts';
import type { Observation } from '../../src/reconcile/observation.ts';
import { type SmallMember, SmallWorld } from './small-world.ts';

/** A world whose members can name a leader and yet complete no reads. */
class StallingWorld extends SmallWorld {
  /** Keyed by seat ID. A `slow` member still applies entries. A `hung-learner` never applies its promotion. */
  readonly stalled = new Map<string, 'hung' | 'hung-learner' | 'slow'>();
  /** A scheduler restart forgets them. */
  readonly judges = new Map<string, ServingJudge>();

  constructor() {
    super(3);
    this.nameShares = true;
    this.until(() => this.isWhole() && this.record.seats.every(({ nameTask }) => nameTask !== null));
    this.run(20_000);
    this.story.length = 0;
  }

  run(durationMs: number): void {
    for (let doneMs = 0; doneMs < durationMs; doneMs += 1_000) this.step(1_000);
  }

  pause(slot: string): string {
    return this.tell({ kind: 'pod', verb: 'pause', slot, by: 'alice', force: false }).outcome;
  }

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    const members = [...seen.members].map(([id, view]) => {
      const judge = this.judges.get(id) ?? new ServingJudge();
      const others = [...this.judges.values()].filter((other) => other !== judge);
      this.judges.set(id, judge);
      const peers = [...seen.members.values()].flatMap((other) =>
        other === view ? [] : (other.status ?? []),
      );
      if (view.status !== null) judge.note(readReportOf(view.status, peers), this.nowMs, others);
      return [id, { ...view, serving: judge.verdict }] as const;
    });
    return { ...seen, members: new Map(members) };
  }

  protected override probe(member: SmallMember): Probe {
    const how = this.stalled.get(member.seat.id);
    if (how === undefined) return super.probe(member);
    const raftAppliedIndex = how === 'slow' ? String(this.passes) : '100';
    const asLearner = how === 'hung-learner' ? { isLearner: true, localMembers: [] } : {};
    return { ...super.probe(member), confirmedMembers: null, raftAppliedIndex, ...asLearner };
  }
}

const changes = ({ story }: SmallWorld): string[] => story.filter((line) => /^(place|member-)/.test(line));

test('a hung member is unhealthy, and keeps the others from being stopped until its probation is over', () => {
  const world = new StallingWorld();
  world.stalled.set('seat-2', 'hung');
  world.run(7_000);
  expect(world.last?.health).toMatchObject({ state: 'degraded', healthyVoters: 2 });
  expect(world.pause('etcd-2')).toBe('refused');
  world.stalled.clear();
  world.run(9_000);
  expect(world.pause('etcd-2')).toBe('refused');
  world.run(3_000);
  expect(world.pause('etcd-2')).toBe('done');
});

test('a hung member itself may be stopped', () => {
  const world = new StallingWorld();
  world.stalled.set('seat-2', 'hung');
  world.run(7_000);
  expect(world.pause('etcd-1')).toBe('done');
});

test('a hung member is replaced after --unreachable-timeout, which a scheduler restart does not renew', () => {
  const world = new StallingWorld();
  world.stalled.set('seat-2', 'hung');
  world.run(40_000);
  world.judges.clear();
  expect(world.pause('etcd-2')).toBe('refused');
  world.run(world.spec.unreachableTimeoutMs - 40_000);
  expect(changes(world)).toEqual([]);
  world.run(15_000);
  expect(world.isWhole()).toBe(true);
  expect(world.seat('etcd-1').hostname).toBe('host-4');
});

test('a hung member that recovers before it has a successor is taken back', () => {
  const world = new StallingWorld();
  world.offersFit = false;
  world.stalled.set('seat-2', 'hung');
  world.run(2 * world.spec.unreachableTimeoutMs);
  expect(world.record.seats[1]?.lost?.message).toMatch(/host-2 has been unable to serve/);
  world.stalled.clear();
  world.run(12_000);
  expect([world.isWhole(), world.seat('etcd-1').id]).toEqual([true, 'seat-2']);
});

test('a voter that hung before it applied its promotion is unhealthy, and is replaced', () => {
  const world = new StallingWorld();
  world.stalled.set('seat-2', 'hung-learner');
  world.run(7_000);
  expect(world.last?.health).toMatchObject({ state: 'degraded', healthyVoters: 2 });
  expect(world.pause('etcd-2')).toBe('refused');
  world.run(world.spec.unreachableTimeoutMs + 15_000);
  expect([world.isWhole(), world.seat('etcd-1').hostname]).toEqual([true, 'host-4']);
});

test('a member that is too slow to serve, but applies entries, is not replaced', () => {
  const world = new StallingWorld();
  world.stalled.set('seat-2', 'slow');
  world.run(3 * world.spec.unreachableTimeoutMs);
  expect([world.last?.health.healthyVoters, changes(world)]).toEqual([2, []]);
});

test('if all members hang, none is healthy, but none is touched and the quorum does not count as lost', () => {
  const world = new StallingWorld();
  for (const { id } of world.record.seats) world.stalled.set(id, 'hung');
  world.run(3 * world.spec.unreachableTimeoutMs);
  expect(world.last?.health).toMatchObject({ state: 'degraded', healthyVoters: 0 });
  world.stalled.clear();
  world.run(1_000);
  expect([world.isWhole(), world.story]).toEqual([true, []]);
});

test('a learner that names a leader is not healthy, because no read proves it', () => {
  const world = new StallingWorld();
  world.refuse.add('member-promote');
  world.tell({ kind: 'pod', verb: 'replace', slot: 'etcd-1', by: 'alice', force: false });
  world.until(() => world.story.some((line) => line.endsWith('refuses member-promote')));
  const learners = world.last?.members.filter(({ role }) => role === 'learner');
  expect(learners).toMatchObject([{ healthy: false, status: { probe: { leaderId: expect.any(String) } } }]);
});
