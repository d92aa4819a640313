import { describe, expect, test } from 'vitest';
import { memoryKillWarningsOf } from '../../src/framework/view/memory-warnings.ts';
import { updatePlan } from '../../src/framework/view/update-plan.ts';
import { writePin } from '../../src/protocol/artifact-pin.ts';
import { parseRecord, serializeRecord } from '../../src/protocol/record/stored-record.ts';
import type { Spec } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

const ALL = ['etcd-0', 'etcd-1', 'etcd-2'];
const MORE = { cpus: 2, memMb: 2048, diskMb: 1024 };
const withEtcd = (etcd: string): string =>
  writePin({ id: `sha256:${etcd}`, etcd, source: { from: 'uri', uri: 'http://a' } });

/** The etcd of these slots crashes until it has more memory. The scheduler is then started with `changes`. */
function sickWorld(slots: readonly string[], changes: Partial<Spec>, world = new SmallWorld()): SmallWorld {
  world.clusterVersion = '3.5.0';
  world.spec = { ...world.spec, artifact: withEtcd('3.5.37'), volumeTimeoutMs: 900_000 };
  world.until(() => world.isWhole());
  world.cannotStart = ({ slot, resources }) => slots.includes(slot) && resources.memMb < MORE.memMb;
  for (const slot of slots) world.member(slot).phase = 'backing-off';
  world.step();
  world.story.length = 0;
  world.spec = { ...world.spec, ...changes };
  return world;
}

function wait(world: SmallWorld, seconds: number): void {
  for (let step = 0; step < seconds; step += 1) world.step(1_000);
}
const killed = (world: SmallWorld): string[] =>
  world.story.flatMap((line) => /^kill (etcd-\d)/.exec(line)?.[1] ?? []);
const update = (world: SmallWorld, verb: 'start' | 'interrupt' | 'continue') =>
  world.tell({ kind: 'plan', plan: 'update', verb, step: null, force: true, by: 'alice' });

test.for([
  { slots: ['etcd-2'], updateStrategy: 'serial' },
  { slots: ['etcd-0', 'etcd-2'], updateStrategy: 'serial' },
  { slots: ALL, updateStrategy: 'canary' },
] as const)(
  '$slots get new resources and options in place, unasked ($updateStrategy)',
  ({ slots, updateStrategy }) => {
    const world = sickWorld(slots, { resources: MORE, updateStrategy });
    const etcd = { ...world.spec.etcd, snapshotCount: 500 };
    world.spec = { ...world.spec, etcd };
    const cured = slots.map((slot) => ({ id: world.seat(slot).id, resources: MORE, pinned: { etcd } }));
    world.until(() => world.isWhole(), 10);
    expect(killed(world)).toEqual(slots);
    expect(slots.map((slot) => world.seat(slot))).toMatchObject(cured);
  },
);

test('a task that keeps failing does not wait for its backoff', () => {
  const world = sickWorld([], {});
  world.failing = ({ resources }) => resources.memMb < MORE.memMb;
  for (const slot of ALL) world.end(slot, 'ended');
  wait(world, 80);
  world.spec = { ...world.spec, resources: MORE };
  world.step();
  expect(world.record.seats.map(({ resources }) => resources)).toEqual([MORE, MORE, MORE]);
});

test('without a quorum, nothing is moved and no minor version changes', () => {
  const world = sickWorld(ALL, { resources: { ...MORE, diskMb: 4096 }, artifact: withEtcd('3.6.18') });
  expect(update(world, 'start').outcome).toBe('done');
  world.until(() => world.isWhole());
  const cured = { resources: MORE, pinned: { artifact: withEtcd('3.5.37') }, lost: null };
  expect(world.record.seats).toMatchObject([cured, cured, cured]);
});

test('a silent member and one with sandbox storage are left alone', () => {
  const silent = sickWorld(['etcd-1'], { resources: MORE });
  silent.member('etcd-1').up = false;
  const sandbox = sickWorld(
    ['etcd-1'],
    { resources: MORE },
    Object.assign(new SmallWorld(), { storage: 'sandbox' }),
  );
  for (const world of [silent, sandbox]) wait(world, 30);
  expect([silent, sandbox].map(killed)).toEqual([[], []]);
});

test('a paused update plan holds the cure back', () => {
  const world = sickWorld(ALL, { resources: MORE });
  update(world, 'interrupt');
  wait(world, 10);
  expect(killed(world)).toEqual([]);
  update(world, 'continue');
  world.until(() => world.isWhole());
});

test('an agent without room is named, and is tried again once a minute', () => {
  const world = sickWorld(['etcd-0', 'etcd-1'], { resources: MORE });
  world.hasRoom = false;
  wait(world, 50);
  expect(killed(world)).toEqual(['etcd-0', 'etcd-1']);
  expect(world.last?.blocked).toContainEqual({
    code: 'cure-lacks-room',
    slot: 'etcd-0',
    message: expect.stringContaining('host-1 has no room for 2 CPUs and 2048 MiB of memory'),
  });
  world.hasRoom = true;
  world.until(() => world.isWhole(), 20, 1_000);
});

test('options that have brought one member down reach no other, but more memory does', () => {
  const world = sickWorld([], { resources: MORE });
  const { etcd } = world.spec;
  world.spec = { ...world.spec, etcd: { ...etcd, flags: '--auth-token=jwt' } };
  world.cannotStart = ({ pinned }) => pinned.etcd.flags !== undefined;
  wait(world, 20);
  const [other = ''] = ALL.filter((slot) => !killed(world).includes(slot));
  world.member(other).phase = 'backing-off';
  wait(world, 10);
  expect([world.seat(other).pinned.etcd, world.seat(other).resources]).toEqual([etcd, MORE]);
  expect(world.last?.health.healthyVoters).toBe(2);
});

test('a kill by Mesos is named with the limit, also after the relaunch, until all members have more', () => {
  const world = sickWorld([], {});
  const warnings = () =>
    memoryKillWarningsOf({ record: world.record, decision: world.last, atMs: world.nowMs });
  const kill = () => world.end('etcd-1', 'ended', 'TASK_FAILED', 'REASON_CONTAINER_LIMITATION_MEMORY');
  kill();
  wait(world, 1);
  expect(warnings()).toEqual([
    {
      code: 'out-of-memory',
      slot: 'etcd-1',
      message: expect.stringContaining('exceeding its 512 MiB of memory'),
    },
  ]);
  wait(world, 5);
  expect(warnings()).toMatchObject([{ code: 'memory-low' }]);
  world.spec = { ...world.spec, resources: MORE, updateStrategy: 'canary' };
  kill();
  wait(world, 2);
  expect(warnings()).toMatchObject([{ message: expect.stringContaining('exceeding its 512 MiB') }]);
  update(world, 'start');
  wait(world, 20);
  update(world, 'continue');
  world.until(() => warnings().length === 0, 60, 1_000);
});

test('members that thrash at the limit of a kill get more memory from the next scheduler', () => {
  const world = sickWorld([], {});
  world.end('etcd-1', 'ended', 'TASK_FAILED', 'REASON_CONTAINER_LIMITATION_MEMORY');
  wait(world, 5);
  world.record = parseRecord(serializeRecord(world.record));
  world.spec = { ...world.spec, resources: MORE, updateStrategy: 'canary' };
  wait(world, 30);
  expect(killed(world)).toEqual([]);
  expect(
    memoryKillWarningsOf({ record: world.record, decision: world.last, atMs: world.nowMs }),
  ).toHaveLength(1);
  world.notServingMs = 20_000;
  world.until(() => world.record.seats.every(({ resources }) => resources.memMb === MORE.memMb), 10);
});

describe.for(['a flag', 'less memory'])('%s that makes etcd crash', (harm) => {
  function harmedWorld(ended: readonly string[]): { world: SmallWorld; harmed: () => string[] } {
    const world = sickWorld([], {});
    const { etcd, resources } = world.spec;
    const change =
      harm === 'a flag' ? { etcd: { ...etcd, flags: '--a=b' } } : { resources: { ...resources, memMb: 256 } };
    world.spec = { ...world.spec, ...change };
    world.cannotStart = (seat) =>
      seat.pinned.etcd.flags !== undefined || seat.resources.memMb < resources.memMb;
    for (const slot of ended) world.end(slot, 'ended');
    wait(world, 20);
    return { world, harmed: () => world.record.seats.filter(world.cannotStart).map(({ slot }) => slot) };
  }

  test('reaches one member if all tasks end at once', () => {
    const { world, harmed } = harmedWorld(ALL);
    expect([harmed(), world.last?.health.healthyVoters]).toEqual([['etcd-0'], 2]);
    const [phase] = updatePlan(world.record, world.observe(0), world.spec).phases;
    expect(phase?.steps.map(({ status }) => status)).toEqual(['STARTED', 'PENDING', 'PENDING']);
  });

  test.for(['ends', 'crashes'])('reaches no second member that %s, and can be taken back', (how) => {
    const { world, harmed } = harmedWorld(['etcd-0']);
    if (how === 'ends') world.end('etcd-1', 'ended');
    else world.member('etcd-1').phase = 'backing-off';
    wait(world, 20);
    expect(harmed()).toEqual(['etcd-0']);
    const { pinned, resources } = world.seat('etcd-2');
    world.spec = { ...world.spec, etcd: pinned.etcd, resources };
    world.until(() => harmed().length === 0);
  });
});

test('a member that crashed before the change, and still does, keeps it from no other', () => {
  const world = sickWorld(['etcd-0'], {});
  const etcd = { ...world.spec.etcd, snapshotCount: 500 };
  world.spec = { ...world.spec, etcd };
  wait(world, 10);
  world.record = parseRecord(serializeRecord(world.record));
  world.member('etcd-1').phase = 'backing-off';
  wait(world, 10);
  expect(world.seat('etcd-1').pinned.etcd).toEqual(etcd);
});
