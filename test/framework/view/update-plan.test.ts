import { expect, test } from 'vitest';
import { planTree } from '../../../src/cli/operations/plan-tree.ts';
import { plansOf } from '../../../src/framework/view/plans.ts';
import type { PublishedPlan } from '../../../src/protocol/api/view.ts';
import { tarballId, writePin } from '../../../src/protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Rollout } from '../../../src/protocol/record/open-changes.ts';
import type { Observation, ObservedArchive } from '../../../src/reconcile/observation.ts';
import { targetOf } from '../../../src/reconcile/updates/update-target.ts';
import { SmallWorld } from '../../reconcile/small-world.ts';
import { CONFIG, RUN, record, seat } from '../fixtures.ts';

const served = (digit: string, etcd: string): string =>
  writePin({ id: tarballId(digit.repeat(64)), etcd, source: { from: 'scheduler' } });
const OLD = served('a', '3.5.30');
const NEW = served('b', '3.6.16');
const SPEC = { ...CONFIG.spec, artifact: NEW };
const data = { epoch: 1, attempt: 1, started: true, memberId: '8e9e', floor: null };

/** A formed cluster in which the members of the `updated` slots have the new artifact. */
function cluster(updated: readonly string[], changes: Partial<ClusterRecord> = {}): ClusterRecord {
  const seats = ['etcd-0', 'etcd-1', 'etcd-2'].map((slot) =>
    seat({ id: slot, slot, data, pinned: { ...RUN, artifact: updated.includes(slot) ? NEW : OLD } }),
  );
  return record({ epoch: { ...record().epoch, phase: 'formed' }, seats, ...changes });
}

const rollout = (changes: Partial<Rollout> = {}): Rollout => ({
  id: 'rollout-1',
  target: targetOf(SPEC, {}),
  scope: 'all',
  by: 'alice',
  openedAtMs: 1,
  canary: 'none',
  forced: false,
  step: null,
  noRoom: [],
  steadyMs: 0,
  failed: null,
  ...changes,
});

/** Builds an observation that contains only the given archive state. */
function seeing(archive: ObservedArchive | null): Observation {
  const world = new SmallWorld();
  world.archive = archive;
  return world.observe(0);
}

function planOf(
  ours: ClusterRecord,
  name = 'update',
  { spec = SPEC, observation = seeing(null) } = {},
): PublishedPlan {
  const plans = plansOf({ record: ours, observation, decision: null, uninstalled: false }, spec);
  const plan = plans.find((one) => one.name === name);
  if (plan === undefined) throw new Error(`no plan ${name}`);
  return plan;
}
const treeOf = (...args: Parameters<typeof planOf>): string => planTree(planOf(...args));

test('is complete if every member runs the target configuration', () => {
  expect(treeOf(cluster(['etcd-0', 'etcd-1', 'etcd-2']))).toMatchInlineSnapshot(`
    "update (serial strategy) (COMPLETE)
    └─ etcd (serial strategy) (COMPLETE)
       ├─ etcd-0:[server] (COMPLETE)
       ├─ etcd-1:[server] (COMPLETE)
       └─ etcd-2:[server] (COMPLETE)
    "
  `);
});

test('waits for an operator before changing the tarball, and warns that there will be no backup', () => {
  expect(treeOf(cluster([]))).toMatchInlineSnapshot(`
    "update (serial strategy) (WAITING)
    └─ etcd (serial strategy) (WAITING)
       ├─ etcd-0:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured; to start, run etcd-mesos update start
       ├─ etcd-1:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured; to start, run etcd-mesos update start
       └─ etcd-2:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured; to start, run etcd-mesos update start
    "
  `);
});

test('does not promise the new tarball while only new options roll out', () => {
  const spec = { ...SPEC, etcd: { ...SPEC.etcd, flags: '--a=b' } };
  const ours = cluster([], { rollout: rollout({ scope: 'options', target: targetOf(spec, {}) }) });

  const [first] = planOf(ours, 'update', { spec }).phases[0]?.steps ?? [];

  expect(first?.message).toMatch(/changed etcd options; the new version waits for etcd-mesos update start$/);
});

test('shows the full backup before an upgrade if there is an archive', () => {
  const told = (ours: ClusterRecord, finishedAtMs: number | null): string[] => {
    const verifiedFull = finishedAtMs === null ? null : { finishedAtMs, rollout: 'backed-up' };
    const observation = seeing({ archivedRevision: '9', verifiedFull });
    const { steps = [] } = planOf(ours, 'update', { observation }).phases[0] ?? {};
    expect(steps.map(({ message }) => message).join()).not.toContain('no archive');
    return steps
      .filter(({ name }) => name === 'full-backup')
      .map(({ status, message }) => `${status} ${message}`);
  };
  const at = { by: 'bob at 10.0.0.9', atMs: 0 };
  const plans = { paused: [], forced: [{ plan: 'update' as const, step: 'full-backup', ...at }] };
  expect([
    told(cluster([]), 5_000),
    told(cluster([], { rollout: rollout({ id: 'later' }) }), 5_000),
    told(cluster(['etcd-1'], { rollout: rollout({ id: 'backed-up' }) }), 5_000),
    told(cluster([], { rollout: rollout({}), plans }), null),
    told(cluster(['etcd-0', 'etcd-1', 'etcd-2']), 5_000),
  ]).toMatchInlineSnapshot(`
    [
      [
        "PENDING a full backup will be taken before the etcd minor version changes; to start, run etcd-mesos update start",
      ],
      [
        "STARTING waiting for a verified full backup",
      ],
      [
        "COMPLETE a full backup was taken at 1970-01-01T00:00:05.000Z and is being kept",
      ],
      [
        "COMPLETE skipped by bob at 10.0.0.9 at 1970-01-01T00:00:00.000Z",
      ],
      [],
    ]
  `);
});

test('shows the member being updated, a skipped member, and who paused the plan', () => {
  const at = { by: 'bob at 10.0.0.9', atMs: 0 };
  const plans = {
    paused: [{ plan: 'update' as const, ...at }],
    forced: [{ plan: 'update' as const, step: 'etcd-2:[server]', ...at }],
  };
  const step = { slot: 'etcd-1', seat: 'etcd-1', waitedMs: 0 };
  expect(treeOf(cluster([], { rollout: rollout({ step }), plans }))).toMatchInlineSnapshot(`
    "update (serial strategy) (WAITING)
    └─ etcd (serial strategy) (WAITING)
       ├─ etcd-0:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured; paused by bob at 10.0.0.9 since 1970-01-01T00:00:00.000Z
       ├─ etcd-1:[server] (STARTED): updating the member and waiting for it to become healthy
       └─ etcd-2:[server] (COMPLETE): skipped by bob at 10.0.0.9 at 1970-01-01T00:00:00.000Z

    Paused by bob at 10.0.0.9 since 1970-01-01T00:00:00.000Z
    "
  `);
});

test('shows a failure', () => {
  const failed = { slot: 'etcd-1', message: 'it did not serve again in 600 s: broken', atMs: 0 };
  const ours = cluster(['etcd-1'], { rollout: rollout({ failed }) });
  expect(treeOf(ours)).toMatchInlineSnapshot(`
    "update (serial strategy) (ERROR)
    └─ etcd (serial strategy) (ERROR)
       ├─ etcd-0:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured
       ├─ etcd-1:[server] (ERROR): it did not serve again in 600 s: broken
       └─ etcd-2:[server] (PENDING): etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd 3.6.16 (sha256:bbbbbbbbbbbb); no full backup will be taken because no archive is configured

    Errors:
    - etcd-1: it did not serve again in 600 s: broken (failed at 1970-01-01T00:00:00.000Z); no further members will be updated
    "
  `);
  expect(planOf(ours).status).toBe('ERROR');
});

test('waits for an operator twice with a canary', () => {
  const spec = { ...SPEC, updateStrategy: 'canary' as const };
  expect(planOf(cluster([]), 'update', { spec })).toMatchObject({
    status: 'WAITING',
    strategy: 'serial-canary',
  });
  const held = cluster(['etcd-1'], { rollout: rollout({ canary: 'held' }) });
  expect(planOf(held, 'update', { spec }).phases[0]?.steps[0]?.message).toContain('plan continue update');
});

test('shows who paused the plan', () => {
  const ours = cluster([]);
  const paused = [{ plan: 'recovery' as const, by: 'bob', atMs: 0 }];
  const plans = { paused, forced: [] };
  expect(planOf({ ...ours, plans }, 'recovery').paused).toEqual({ by: 'bob', atMs: 0 });
  expect(planOf({ ...ours, plans }, 'update').paused).toBeUndefined();
});

test('suggests the --force that a single member needs', () => {
  const single = cluster([], { size: 1, seats: cluster([]).seats.slice(0, 1) });
  expect(treeOf(single)).toContain('a member restarts; to start, run etcd-mesos update start --force');
});

test('names the command that it waits for', () => {
  const paused = { paused: [{ plan: 'update' as const, by: 'bob', atMs: 0 }], forced: [] };
  const records = [
    cluster([]),
    cluster([], { rollout: rollout(), plans: paused }),
    cluster(['etcd-1'], { rollout: rollout({ canary: 'held' }) }),
    cluster([], { rollout: rollout() }),
  ];
  expect(records.map((ours) => planOf(ours).command)).toEqual([
    'update start',
    'update resume',
    'plan continue update',
    undefined,
  ]);
});

function planIn(world: SmallWorld): PublishedPlan {
  return planOf(world.record, 'update', { spec: world.spec, observation: world.observe(0) });
}

function singleMemberWithMoreMemory(): SmallWorld {
  const world = new SmallWorld(1);
  world.until(() => world.isWhole());
  world.spec = { ...world.spec, resources: { ...world.spec.resources, memMb: 1024 } };
  return world;
}

test('new options wait for --force with one member, and no longer once it is given', () => {
  const world = singleMemberWithMoreMemory();
  const waiting = { status: 'WAITING', command: 'update start --force' };
  expect(planIn(world)).toMatchObject(waiting);
  world.step();
  expect(planIn(world)).toMatchObject(waiting);

  world.tell({ kind: 'plan', plan: 'update', verb: 'start', step: null, force: true, by: 'alice' });
  expect(planIn(world).status).toBe('PENDING');
  expect(planIn(world).command).toBeUndefined();
});

test('new options do not wait for --force while the only member is down', () => {
  const world = singleMemberWithMoreMemory();
  world.member('etcd-0').phase = 'backing-off';
  expect(planIn(world).status).toBe('PENDING');
});

test('names both releases of etcd-mesos, also if etcd stays the same', () => {
  const world = new SmallWorld();
  world.spec = { ...world.spec, artifact: OLD };
  world.until(() => world.isWhole());

  world.spec = { ...world.spec, artifact: served('b', '3.5.30'), release: '0.8.0' };
  const change =
    'etcd-mesos test with etcd 3.5.30 (sha256:aaaaaaaaaaaa) becomes etcd-mesos 0.8.0 with etcd 3.5.30 (sha256:bbbbbbbbbbbb)';
  expect(planTree(planIn(world))).toContain(change);

  world.tell({ kind: 'plan', plan: 'update', verb: 'start', step: null, force: false, by: 'alice' });
  world.until(() => world.record.disruption !== null, 60, 1000);
  expect(world.record.disruption?.reason).toBe(change);
});
