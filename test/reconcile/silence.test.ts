import { expect, test } from 'vitest';
import { readReportOf, ServingJudge } from '../../src/protocol/serving.ts';
import type { MemberView, Observation } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

const MINUTE_MS = 60_000;

/** A world with the default timeouts, in which hosts die and Mesos notices that later. */
class DyingWorld extends SmallWorld {
  readonly #judges = new Map<string, ServingJudge>();
  readonly #silentSinceMs = new Map<string, number>();

  constructor(size = 3) {
    super(size);
    const waits = { unreachableTimeoutMs: 20 * MINUTE_MS, silenceTimeoutMs: 5 * MINUTE_MS };
    this.spec = { ...this.spec, ...waits, launchTimeoutMs: 5_000 };
    this.until(() => this.isWhole());
    this.run(10_000);
    this.story.length = 0;
  }

  run(durationMs: number): void {
    for (let doneMs = 0; doneMs < durationMs; doneMs += 2_000) this.step(2_000);
  }

  setPower(seatId: string, up: boolean): void {
    Object.assign(this.members.get(seatId) ?? {}, { up });
    this.#silentSinceMs.set(seatId, this.nowMs);
  }

  report(seatId: string, kind: 'alive' | 'unreachable'): void {
    const { task = '', agentId = '' } = this.record.seats.find(({ id }) => id === seatId) ?? {};
    const state = kind === 'alive' ? 'TASK_RUNNING' : 'TASK_UNREACHABLE';
    this.tasks.set(task, { kind, state, agentId, healthy: null });
  }

  die(seatId: string): void {
    this.setPower(seatId, false);
    this.report(seatId, 'unreachable');
  }

  get changes(): string[] {
    return this.story.filter((line) => /^(place|member-)/.test(line));
  }

  get announcement(): string | undefined {
    return this.last?.blocked.find(({ code }) => code === 'member-away')?.message;
  }

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    return { ...seen, members: new Map([...seen.members].map(([id, view]) => [id, this.#timed(id, view)])) };
  }

  #timed(id: string, view: MemberView): MemberView {
    if (view.status === null) return { ...view, failingMs: this.nowMs - (this.#silentSinceMs.get(id) ?? 0) };

    const judge = this.#judges.get(id) ?? new ServingJudge();
    this.#judges.set(id, judge);
    judge.note(readReportOf(view.status), this.nowMs, []);
    return { ...view, passingMs: judge.passingMs };
  }
}

test('a single dead host is replaced after five minutes of silence, however late Mesos has noticed', () => {
  const world = new DyingWorld();

  world.setPower('seat-2', false);
  world.run(4 * MINUTE_MS);
  expect(world.announcement).toMatch(/replaced in 1m, if Mesos has reported/);

  world.report('seat-2', 'unreachable');
  world.run(MINUTE_MS - 2_000);
  expect(world.changes).toEqual([]);
  expect(world.announcement).toMatch(/replaced in 2s\./);

  world.until(() => world.record.seats.length === 3 && world.seat('etcd-1').id === 'seat-4');
  expect(world.last?.health.state).toBe('healthy');
});

test('silence replaces nobody whose agent Mesos still reaches', () => {
  const world = new DyingWorld();

  world.setPower('seat-2', false);
  world.run(10 * MINUTE_MS);

  expect(world.changes).toEqual([]);
  expect(world.announcement).toMatch(/as soon as Mesos reports/);
});

test.each<[string, (world: DyingWorld) => void]>([
  ['it still answers', (world) => world.setPower('seat-2', true)],
  ['another member is missing too', (world) => world.die('seat-3')],
  [
    '--unreachable-timeout is set',
    (world) => Object.assign(world, { spec: { ...world.spec, silenceTimeoutMs: undefined } }),
  ],
])('a member on an unreachable agent gets the long wait if %s', (_, prepare) => {
  const world = new DyingWorld(5);
  world.die('seat-2');
  prepare(world);

  world.run(20 * MINUTE_MS - 2_000);
  expect(world.changes).toEqual([]);

  world.run(4_000);
  expect(world.changes).toContain('place etcd-1 on host-6');
});

test('a host that dies in its maintenance window gets the long wait', () => {
  const world = new DyingWorld();
  world.die('seat-2');
  world.run(10_000);
  world.maintenance.set('agent-2', world.nowMs);

  world.run(19 * MINUTE_MS);

  expect(world.changes).toEqual([]);
});

test('after a power cut, the last host to boot gets five minutes from the return of the quorum', () => {
  const world = new DyingWorld();
  for (const seat of ['seat-1', 'seat-2', 'seat-3']) world.die(seat);
  world.run(10 * MINUTE_MS);

  for (const seat of ['seat-1', 'seat-3']) {
    world.setPower(seat, true);
    world.report(seat, 'alive');
  }
  world.run(5 * MINUTE_MS - 2_000);
  expect(world.changes).toEqual([]);

  world.run(6_000);
  expect(world.changes).toContain('place etcd-1 on host-4');
});

test.each(['alive', 'unreachable'] as const)(
  'a member that answers before it is removed keeps its place, if Mesos calls it %s',
  (kind) => {
    const world = new DyingWorld();
    world.die('seat-2');
    world.until(() => world.changes.length > 0, 200, 2_000);

    world.setPower('seat-2', true);
    world.report('seat-2', kind);
    world.run(MINUTE_MS);

    expect(world.changes).toEqual(['place etcd-1 on host-4']);
    expect(world.record.seats.map(({ id }) => id)).toEqual(['seat-1', 'seat-2', 'seat-3']);
  },
);
