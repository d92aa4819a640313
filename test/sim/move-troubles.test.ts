import { describe, expect, onTestFinished, test } from 'vitest';
import { assess } from '../../src/assessment/assess.ts';
import { describeOutcome } from '../../src/assessment/recovery-status.ts';
import { renderReport } from '../../src/cli/recovery/report-table.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { EtcdError } from '../../src/etcd/port.ts';
import { healthOf } from '../../src/framework/api/api-health.ts';
import type { OldMember } from '../../src/framework/recovery/recovery-ports.ts';
import type { CutOverRequest } from '../../src/protocol/api/move.ts';
import { clusterOriginOf } from '../../src/protocol/record/origin.ts';
import { REVISION_BUMP } from '../../src/protocol/recovery/jobs.ts';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import { alarmsOf, applyToStore } from './model-store.ts';
import { startMoveProxy } from './move-proxy.ts';
import { createOldEtcd, OLD_URLS } from './old-etcd.ts';
import { createChance } from './prng.ts';
import { HEALTHY_WITHIN_MS } from './settling.ts';
import { simEtcdOptions } from './sim-config.ts';
import { createWorld } from './world.ts';

/* What surrounds a move: the cluster's origin (rule M9), a fence without Mesos, and a start that fails after the commit. */

const BY = { kind: 'move-in', by: 'alice' } as const;
const OTHER_URL = 'http://10.0.9.1:2379';

/** Replaces some answers of an old member. */
type Answers = (member: OldMember, url: string) => Partial<OldMember>;

function sceneOf({ size = 3, isMoving = true, hasPassword = false } = {}, answers: Answers = () => ({})) {
  const recovery = { ...RECOVERY_SPEC, maxLossMs: 600_000 };
  const world = createWorld({
    ...{ seed: 1, size, hosts: 6, latencyMs: 1, debug: false },
    spec: { recovery, ...(hasPassword && { hasPassword }), ...(isMoving && { moveFrom: OLD_URLS }) },
    oldMember: async (url) => {
      const member = old.member(url);
      if (url !== OTHER_URL) return { ...member, ...answers(member, url) };
      return {
        ...member,
        status: async (signal) => ({ ...(await member.status(signal)), clusterId: 'bad' }),
      };
    },
  });
  onTestFinished(world.end);
  const old = createOldEtcd(world.clock, createChance(1).stream('old'), () => undefined);
  old.put('first');
  const view = () => world.view() ?? expect.unreachable('no scheduler');
  const record = () => world.record() ?? expect.unreachable('no record');
  const until = (what: string, holds: () => boolean): Promise<void> =>
    world.runUntil(what, holds, HEALTHY_WITHIN_MS);
  const awaitCode = (wanted: string): Promise<void> =>
    until(wanted, () => world.view() !== null && assess(view()).problems.some(({ code }) => code === wanted));
  const awaitHealth = (epoch = 1): Promise<void> =>
    until(
      `a healthy epoch ${epoch}`,
      () => world.health()?.state === 'healthy' && record().epoch.number === epoch,
    );
  world.startScheduler();
  return {
    ...{ world, old, view, record, until, awaitCode, awaitHealth },
    status: (): string => renderStatus(view(), (text) => text).replaceAll(/\s+/g, ' '),
    report: (): string =>
      renderReport(record().recoveries.at(-1) ?? expect.unreachable('no report'), (text) => text).replaceAll(
        /\s+/g,
        ' ',
      ),
    /** Returns as soon as the command is sent. */
    cutOver: async (accept?: CutOverRequest['accept'], maxPauseMs = 60_000): Promise<void> => {
      await world.run(20_000);
      world.send({ ...BY, verb: 'rehearse' });
      await until('the rehearsal', () => record().move?.rehearsal != null);
      await world.run(5_000);
      world.send({
        ...BY,
        verb: 'cut-over',
        proxies: view().move?.proxies.map(({ id }) => id) ?? [],
        maxPauseMs,
        allowDirectWrites: false,
        accept,
      });
    },
    lift: (): void => {
      for (const { memberId } of alarmsOf(old.store)) old.setAlarm(memberId, 'CORRUPT', false);
    },
    destroy: async (count: number): Promise<void> => {
      for (const host of world.seatHosts().slice(0, count)) await world.markGone(world.loseHost(host));
    },
  };
}

describe('the origin of a cluster', () => {
  test('a cluster that began empty reports --move-from, and is still repaired and recovered', async () => {
    const { world, view, awaitCode, awaitHealth, destroy, status } = sceneOf({ isMoving: false });
    await awaitHealth();
    world.startWith({ moveFrom: OLD_URLS });
    await awaitCode('move-from-differs');
    await world.run(10_000);
    await destroy(2);
    await awaitHealth(2);
    expect(status()).toMatch(/may lack the old cluster’s writes.*this cluster began empty/);
    expect(view().endpointView?.origin).toEqual({ movedFrom: null });
  });

  test('outlasts the option, and tells the old cluster from another', async () => {
    const { world, record, until, awaitCode, awaitHealth, cutOver, lift } = sceneOf();
    await cutOver();
    await awaitHealth();
    world.startWith({ moveFrom: [OTHER_URL] });
    await awaitCode('move-from-differs');
    world.startWith({ moveFrom: undefined });
    await until('the end of the move', () => record().move === undefined);
    world.startWith({ moveFrom: [OTHER_URL] });
    await awaitCode('move-from-differs');
    world.startWith({ moveFrom: OLD_URLS });
    await awaitCode('old-cluster-runs');
    lift();
    await awaitCode('old-cluster-writable');

    const asRelease6 = structuredClone(record());
    for (const { result } of asRelease6.recoveries) delete result?.file.clusterOrigin;
    expect(clusterOriginOf(asRelease6)).toEqual({ movedFrom: 'c0ffee' });
  });

  test('is unknown after an adoption, which only warns of an unfenced old cluster', async () => {
    const { world, view, awaitCode, awaitHealth, cutOver, lift } = sceneOf();
    await cutOver();
    await awaitHealth();
    await world.wipeRecord();
    await awaitCode('old-cluster-runs');
    lift();
    await awaitCode('old-cluster-unfenced');
    expect(view().endpointView).not.toHaveProperty('origin');
    expect(assess(view()).isSplit).toBe(false);
  });

  test('stays the old cluster if the option is changed or removed before the cut-over', async () => {
    const { world, view, awaitCode } = sceneOf();
    await world.run(20_000);
    world.startWith({ moveFrom: [OTHER_URL] });
    await world.run(20_000);
    await awaitCode('old-cluster-unusable');
    expect(view().endpoints.client).toEqual(OLD_URLS);
    world.startWith({ moveFrom: undefined });
    await awaitCode('move-from-removed');
    expect(world.etcds()).toEqual([]);
  });
});

test('until the cut-over, the health routes follow the old cluster’s quorum', async () => {
  const { world, old, view, awaitCode } = sceneOf();
  await world.run(20_000);
  expect(healthOf(view())).toMatchObject({ serving: true, value: 202 });
  old.hasQuorum = false;
  await awaitCode('old-cluster-unusable');
  expect(healthOf(view()).serving).toBe(false);
});

test('without Mesos, a new scheduler shows the fence, and lifts it once most supervisors answer', async () => {
  const { world, old, until, awaitCode, cutOver } = sceneOf();
  await cutOver();
  await until('the fence', () => alarmsOf(old.store).length > 0);
  world.killScheduler('in the pause', 1_000);
  world.failOverMaster(10 * HEALTHY_WITHIN_MS);
  for (const host of world.seatHosts().slice(1)) world.network.isolate(host);
  await awaitCode('old-cluster-fenced');
  await world.run(10_000);
  expect(old.put('fenced')).toBe(false);
  world.network.heal(world.seatHosts()[1] ?? '');
  await world.runUntil('a write', () => old.put('lifted'), 15_000);
});

test('a cluster of ours that has moved away keeps its fence, and is not recovered unasked', async () => {
  const { world, record, awaitCode, awaitHealth, destroy, status } = sceneOf({ isMoving: false });
  await awaitHealth();
  const stores = [...world.etcd.running].map(({ data }) => data.store);
  for (const store of stores)
    applyToStore(store, { kind: 'alarm', memberId: '6d6f760000000001', alarm: 'CORRUPT', raised: true });
  await awaitCode('cluster-moved');
  const outcomes: string[] = [];
  world.send({ kind: 'disarm', alarm: 'CORRUPT', by: 'alice' }, ({ outcome }) => outcomes.push(outcome));
  await world.run(60_000);
  expect(outcomes).toEqual(['refused']);
  expect(stores.flatMap(alarmsOf)).toHaveLength(3);
  expect(record().space).toBeNull();
  await destroy(2);
  await awaitCode('recovery-needs-approval');
  expect(status()).toContain('a recovery would let it take writes again');
});

test.for([
  { size: 1, deadHosts: 0 },
  { size: 3, deadHosts: 0 },
  { size: 3, deadHosts: 1 },
])(
  'move-in continue names the lost revisions, and never uses them again: %j',
  async ({ size, deadHosts }) => {
    const { world, old, record, until, awaitCode, awaitHealth, cutOver, lift, report } = sceneOf({ size });
    await cutOver();
    world.planCrash({ kind: 'order start-draft', nth: 1, when: 'before', downMs: 10_000 });
    await until('the crash', () => !world.schedulerRuns);
    lift();
    old.put('lost');
    old.put('lost too');
    await awaitCode('move-needs-approval');
    old.hasQuorum = false;
    for (const host of world.seatHosts().slice(0, deadHosts)) world.reboot(host);
    world.killScheduler('after the old cluster has stopped', 1_000);
    await world.run(15_000);
    world.send({ ...BY, verb: 'continue' });
    await until('a member runs', () => world.etcds().length > 0);
    for (const { data } of world.etcd.running) expect(data.store.revision).toBeGreaterThan(REVISION_BUMP);
    await awaitHealth(2);
    const lost = expect.stringContaining(
      `revisions ${old.store.revision - 1} to ${old.store.revision} are lost`,
    );
    expect(record().recoveries.map(describeOutcome)).toEqual([lost, lost]);
    expect(report()).toContain('cut-over epoch 1, ID');
    for (const { data } of world.etcd.running) expect(data.store.values.has('first')).toBe(true);
  },
);

test('a proxy does not return to an old cluster that loses its alarm after the commit, until an uninstall', async () => {
  const { world, old, view, until, awaitCode, cutOver, lift } = sceneOf();
  const proxy = startMoveProxy({
    world,
    old,
    name: 'proxy',
    write: async () => void old.put('key'),
  });
  onTestFinished(proxy.stop);
  const maxPauseMs = 15_000;
  await cutOver([], maxPauseMs);
  world.planCrash({ kind: 'order start-draft', nth: 1, when: 'before', downMs: 5_000 });
  await until('the crash', () => !world.schedulerRuns);
  lift();
  const { revision } = old.store;
  await awaitCode('move-needs-approval');
  await world.run(maxPauseMs);
  expect([view().move?.state, old.store.revision]).toEqual(['committed', revision]);

  world.uninstall('operator');
  await until('a write through the proxy', () => old.store.revision > revision);
});

describe('without a quorum after the commit', () => {
  test('status names the closed ports, and opening them is the cure', async () => {
    const { world, record, awaitCode, awaitHealth, cutOver, status } = sceneOf();
    await cutOver();
    void world
      .recordWhere(({ move }) => move?.state === 'committed')
      .then(() => {
        const hosts = world.seatHosts();
        for (const [at, host] of hosts.entries()) world.network.cut(host, hosts.at(at - 1) ?? '');
      });
    await awaitCode('move-ports-closed');
    await world.run(120_000);
    expect(status()).toContain(`peer port ${record().seats[0]?.ports.peer}`);
    expect(status()).toContain('Open the members’ peer and client ports');
    expect(status()).not.toMatch(/etcd-mesos recover\b/);
    world.network.healAll();
    await awaitHealth();
  });

  test('status names a failing etcd, and other options are the cure', async () => {
    const { world, awaitCode, awaitHealth, cutOver, status } = sceneOf();
    await cutOver();
    world.setSickness(({ launch }) => (launch.etcd.snapshotCount > 5_000 ? 'etcd' : null));
    await awaitCode('move-etcd-fails');
    expect(status()).toContain('they get them without a quorum');
    world.startWith({ etcd: simEtcdOptions({ snapshotCount: 5_000 }) });
    await awaitHealth();
  });
});

describe('a rehearsal', () => {
  test('is outdated by a proxy that reports fewer rights only after its end', async () => {
    const { world, view, record, until } = sceneOf();
    await world.run(20_000);
    world.send({ ...BY, verb: 'rehearse' });
    await until('the rehearsal', () => record().move?.rehearsal != null);
    const outdatedIf = async (keepsRights: boolean): Promise<string | undefined> => {
      const read = { id: record().move?.rehearsal?.id ?? '', user: 'web', keepsRights };
      const details = { waitingCalls: 0, streams: 0, read };
      world
        .scheduler()
        ?.noteMovingProxy({ id: 'late', address: 'a', connections: 1, held: null, obstacle: null, details });
      await world.run(2_000);
      return view().move?.rehearsal?.outdated;
    };
    expect(await outdatedIf(true)).toBeUndefined();
    expect(await outdatedIf(false)).toContain('would lose rights');
    expect(view().move?.rehearsal?.found?.setup).toMatch(/^[0-9a-f]{64}$/);
  });

  test.for([
    ['a moment', 5_000, null],
    ['good', Number.POSITIVE_INFINITY, expect.stringContaining('cannot reach all new members')],
  ] as const)(
    'waits within bounds for a proxy that has read, but misses a member for %s',
    async ([, missesMs, shown]) => {
      const { world, view, record, until } = sceneOf();
      await world.run(20_000);
      world.send({ ...BY, verb: 'rehearse' });
      await until('the trial', () => record().recovery?.step === 'start');

      const reachesAtMs = world.clock.monotonicMs() + missesMs;
      const read = { id: record().recovery?.id ?? '', user: null, keepsRights: true };
      const proxy = { id: 'p', address: 'a', connections: 1, held: null };
      await until('the rehearsal', () => {
        const obstacle = world.clock.monotonicMs() < reachesAtMs ? 'no-new-member' : null;
        world
          .scheduler()
          ?.noteMovingProxy({ ...proxy, obstacle, details: { waitingCalls: 0, streams: 0, read } });
        return view().move?.rehearsal != null;
      });

      expect(view().move?.proxies).toMatchObject([{ obstacle: shown }]);
    },
  );

  test('that was cancelled leaves the status when another one has passed', async () => {
    const { world, record, until, status } = sceneOf();
    await world.run(20_000);
    world.send({ ...BY, verb: 'rehearse' });
    world.send({ ...BY, verb: 'abort' });
    await world.run(10_000);
    expect(status()).toContain('rehearsal cancelled');
    world.send({ ...BY, verb: 'rehearse' });
    await until('the rehearsal', () => record().move?.rehearsal != null);
    await world.run(5_000);
    expect(status()).not.toContain('cancelled');
  });

  test.for(['status', 'hashKv'])('names --etcd-password-file if the old %s needs a user', async (call) => {
    const refuse = (): Promise<never> => Promise.reject(new EtcdError('needs-user', 'user name is empty'));
    const { world, record } = sceneOf({}, () => ({ [call]: refuse }));
    await world.run(20_000);
    const texts: string[] = [];
    world.send({ ...BY, verb: 'rehearse' }, ({ message }) => texts.push(message));
    await world.run(20_000);
    expect(record().recoveries[0]?.reason ?? texts[0]).toContain('--etcd-password-file');
  });
});

test.for<[string, Answers, string, string]>([
  ['a sound cluster', () => ({}), 'complete', 'no acknowledged write is lost'],
  [
    'keys of the v2 API',
    () => ({ v2Keys: async () => 'some' }),
    'moved',
    'but the keys of the v2 API were left behind',
  ],
  [
    'an unreadable v2 API',
    () => ({ v2Keys: () => Promise.reject(new Error('reset')) }),
    'moved',
    'but the v2 API could not be read',
  ],
  [
    'one of three voters',
    (_, url) => (url === OLD_URLS[0] ? {} : { status: () => Promise.reject(new Error('refused')) }),
    'moved',
    'but it was not compared with a majority',
  ],
  [
    'a single voter',
    (member) => ({ members: async (signal) => (await member.members(signal)).slice(0, 1) }),
    'complete',
    'would not show damage on that member',
  ],
])('the report of a move with %s claims only what is known', async ([, answers, verdict, text]) => {
  const { awaitHealth, cutOver, record, report, status } = sceneOf({ size: 1 }, answers);
  await cutOver(['v2-keys']);
  await awaitHealth();
  expect(report()).toContain(`result ${verdict}:`);
  expect(report()).toContain(text);
  expect(status()).toContain(`recovery ${verdict}`);
  expect(record().recoveries[0]?.result?.loss).toEqual({ kind: 'complete' });
});

test('no alarm is raised unasked where it would switch off the checks of rights', async () => {
  const { cutOver, old, record, world } = sceneOf({ size: 1, hasPassword: true });
  old.store.authentication = true;

  await cutOver();
  await world.run(20_000);

  expect(record().move?.rehearsal?.found?.hazards.map(({ name }) => name)).toEqual(['unchecked-rights']);
  expect(old.put('second')).toBe(true);
  expect(record().recoveries).toEqual([]);
});
