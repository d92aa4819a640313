import { afterEach, describe, expect, it } from 'vitest';
import type { ArchiveAccess } from '../../src/archiving/archive-access.ts';
import { beginEpoch, createArchive } from '../../src/backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../src/backup/store/store-port.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import { ownershipOf, reservationLabels } from '../../src/framework/mesos/labels.ts';
import type { InitialSnapshot } from '../../src/framework/recovery/recovery-ports.ts';
import { createScheduler, type Scheduler } from '../../src/framework/scheduler.ts';
import { publishedViewOf } from '../../src/framework/view/published-view.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import type { Call, Offer, TaskStatus } from '../../src/mesos/wire.ts';
import { LAUNCH_VARIABLE, type Launch, supervisorUrlOf } from '../../src/protocol/launch.ts';
import { readDeployment } from '../../src/protocol/options/package-app.ts';
import type { Order } from '../../src/protocol/orders.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { parseRecord, serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { sampleBackup } from '../backup/sample-backup.ts';
import { readBackOnly } from '../backup/test-restores.ts';
import { silentLogger } from '../silent-logger.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { createMemoryNote } from '../sim/memory-note.ts';
import { createMemoryStore, type MemoryStore } from '../sim/memory-store.ts';
import { PUBLISHER } from '../sim/sim-config.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import {
  createFakeMaster,
  createFakeMembers,
  done,
  FRAMEWORK_ID,
  launchesOf,
  operationsOf,
  RECOVERY_PORTS,
  status,
} from './fake-master.ts';
import { CONFIG, offer, offers, ROLE, record, seat } from './fixtures.ts';

/** These tests run the scheduler loop against a fake master and fake supervisors. */

const { key } = createOrderKey();
const running: AbortController[] = [];
afterEach(() => {
  for (const stop of running.splice(0)) stop.abort();
});

function world(store: MemoryStore = createMemoryStore()) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const master = createFakeMaster();
  const members = createFakeMembers(clock.sleep);
  const uninstallNote = createMemoryNote();
  let ids = 0;
  const start = (
    changes: Partial<SchedulerConfig> = {},
    archive: ArchiveAccess | null = null,
    initialSnapshot: InitialSnapshot | null = null,
  ) => {
    const stop = new AbortController();
    running.push(stop);
    const scheduler = createScheduler({
      config: { ...CONFIG, ...changes },
      ports: {
        transport: master.transport,
        masters: createFixedMasterSource('http://master:5050'),
        clock,
        random: { next: () => 0.5 },
        ids: {
          uuid: () => {
            ids += 1;
            return `id-${ids}`;
          },
        },
        log: silentLogger,
        store,
        uninstallNote,
        members,
        orderKey: key,
        recovery: { ...RECOVERY_PORTS, initialSnapshot },
        archive,
      },
    });
    const run: { error: unknown; ended: boolean } = { error: null, ended: false };
    void scheduler.run(stop.signal).then(
      () => {
        run.ended = true;
      },
      (error: unknown) => {
        run.error = error;
        run.ended = true;
      },
    );
    return { scheduler, stop, run };
  };
  return { clock, master, members, store, uninstallNote, start };
}

const stored = (store: MemoryStore): ClusterRecord => parseRecord(store.history.at(-1) ?? new Uint8Array());
const storeOf = async (first: ClusterRecord): Promise<MemoryStore> => {
  const store = createMemoryStore();
  await store.save(serializeRecord(first), null);
  return store;
};
const callsOf = <T extends Call['type']>(calls: readonly Call[], type: T) =>
  calls.filter((call): call is Call & { type: T } => call.type === type);
const offersEvent = (list: readonly Offer[]) => ({ type: 'OFFERS', offers: { offers: list } }) as const;
const update = (task: string, changes: Partial<TaskStatus>) =>
  ({
    type: 'UPDATE',
    update: {
      status: {
        task_id: { value: task },
        state: 'TASK_RUNNING',
        source: 'SOURCE_EXECUTOR',
        agent_id: { value: 'S1' },
        ...changes,
      },
    },
  }) as const;
const HELD = { epoch: 1, attempt: 1, started: true, memberId: 'a1', floor: null };
const FORMED: ClusterRecord['epoch'] = { ...record().epoch, phase: 'formed', clusterId: 'c1' };
/** An offer with the reservation of `seat()` and enough unreserved resources. */
const offerOfSeat = (id: string, cluster = 'cluster-1') => {
  const owner = ownershipOf(seat(), { framework: 'etcd', cluster, epoch: 1 });
  const mine = [{ type: 'DYNAMIC', role: ROLE, labels: reservationLabels(owner, seat()) }] as const;
  const common = { allocation_info: { role: ROLE }, reservations: mine } as const;
  const { cpus, memMb, diskMb } = CONFIG.spec.resources;
  return offer({
    id,
    more: [
      { name: 'cpus', type: 'SCALAR', scalar: { value: cpus }, ...common },
      { name: 'mem', type: 'SCALAR', scalar: { value: memMb }, ...common },
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 31_002 }] }, ...common },
      {
        name: 'disk',
        type: 'SCALAR',
        scalar: { value: diskMb },
        disk: {
          persistence: { id: 'etcd-0-seat' },
          volume: { mode: 'RW', container_path: 'etcd-volume' },
        },
        ...common,
      },
    ],
  });
};
/** An archive in a store that can be opened while `isThere` returns true. */
const archiveOn = (store: ArchiveStore, isThere = () => true): ArchiveAccess => ({
  location: '/mnt/archive',
  givenUp: null,
  open: () =>
    isThere() ? Promise.resolve(store) : Promise.reject(new ArchiveStoreError('unavailable', 'no route')),
  connect: () => {
    throw new Error('nobody is followed here');
  },
  openSpool: () => Promise.resolve(null),
  limits: {},
  fullSchedule: null,
  retain: null,
  verification: null,
  testRestore: readBackOnly,
});
const isSubscribed = (scheduler: Scheduler) => () => scheduler.snapshot().mesos.subscribed;

describe('a first start', () => {
  it('stores a seat for every slot in one pass, before launching tasks', async () => {
    const { clock, master, store, start } = world();
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    let atLaunch: ClusterRecord | null = null;
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => {
      if (launchesOf(master).length > 0) atLaunch ??= stored(store);
      return launchesOf(master).length === 3;
    }, 1_000);
    const seats = (atLaunch as ClusterRecord | null)?.seats ?? [];
    expect(seats.map((one) => one.task)).toEqual(launchesOf(master).map((task) => task.task_id.value));
    expect(stored(store).framework.id).toBe(FRAMEWORK_ID);
  });

  it('registers only one framework, even if the first response is lost', async () => {
    const { clock, master, start } = world();
    master.loseAnswer();
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 5_000);
    expect(master.subscriptions).toEqual([null, FRAMEWORK_ID]);
  });

  it('registers only one framework, even if the scheduler ends before it has stored the framework ID', async () => {
    const { clock, master, store, start } = world();
    master.loseAnswer();
    const first = start();
    await clock.runUntil(() => master.subscriptions.length === 1, 5_000);
    first.stop.abort();
    await clock.runUntil(() => first.run.ended, 1_000);
    expect(stored(store).framework.id).toBeNull();
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 5_000);
    expect(master.subscriptions).toEqual([null, FRAMEWORK_ID]);
  });

  it('selects ports that no other service has used, as far as the master knows', async () => {
    const { clock, master, start } = world();
    const ports = { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 31_002 }] } };
    const [agent_id, framework_id] = [{ value: 'S1' }, { value: 'marathon' }];
    const ended = {
      task_id: { value: 'web' },
      agent_id,
      framework_id,
      state: 'TASK_KILLED',
      resources: [ports],
    };
    master.answer('GET_TASKS', { completed_tasks: [ended] });
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent([offer({ ports: [{ begin: 31_000, end: 31_005 }] })]));
    await clock.runUntil(() => launchesOf(master).length === 1, 1_000);
    const taken = launchesOf(master)[0]?.resources.find(({ name }) => name === 'ports')?.ranges;
    expect(taken).toEqual({ range: [{ begin: 31_003, end: 31_005 }] });
  });

  it('launches members even if the master does not report the ports of earlier tasks', async () => {
    const { clock, master, start } = world();
    master.answer('GET_FRAMEWORKS', 403);
    master.answer('GET_TASKS', 500);
    const { scheduler } = start({ bootstrap: 'new' });
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => launchesOf(master).length === 3, 3_000);
    expect(callsOf(master.calls, 'DECLINE')).toEqual([]);
  });

  it('passes the supervisor its cluster, seat, ports and volume', async () => {
    const { clock, master, store, start } = world();
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(1)));
    await clock.runUntil(() => launchesOf(master).length === 1, 1_000);
    const variables = launchesOf(master)[0]?.command?.environment?.variables ?? [];
    const launch = JSON.parse(
      variables.find(({ name }) => name === LAUNCH_VARIABLE)?.value ?? '{}',
    ) as Launch;
    const [placed] = stored(store).seats;
    expect(launch).toMatchObject({
      cluster: stored(store).cluster,
      slot: placed?.slot,
      seat: placed?.id,
      task: placed?.task,
      schedulerKey: key.publicKey,
      volume: { id: placed?.volumeId },
      host: '10.0.0.1',
      ports: placed?.ports,
    });
  });

  it.each([
    ['rejects requests', 403],
    ['does not list our own framework', { frameworks: [] }],
  ])(
    'fails if the operator API %s and offers show no reservation, because a cluster may exist',
    async (_, answer) => {
      const { clock, master, start } = world();
      master.answer('GET_FRAMEWORKS', answer);
      const { scheduler, run } = start();
      await clock.runUntil(isSubscribed(scheduler), 1_000);
      master.say(offersEvent(offers(3)));
      await clock.advance(2_500);
      expect(run.ended).toBe(false);
      await clock.advance(1_000);
      expect(run.error).toMatchObject({
        code: 'not-a-first-start',
        message: expect.stringContaining('the master hides all frameworks named') as string,
      });
      expect(operationsOf(master)).toEqual([]);
    },
  );

  it.each(['auto', 'new'] as const)(
    'fails if the archive belongs to a cluster, with --bootstrap=%s',
    async (bootstrap) => {
      const { clock, store, start } = world();
      const archives = createMemoryArchiveStore();
      const never = new AbortController().signal;
      const wanted = { archiveId: 'a1', owner: 'cluster-0', atMs: 1 };
      const archive = await createArchive(archives, wanted, never);
      await beginEpoch(archive, { epoch: 2, clusterId: 'abc', parent: null, atMs: 2 }, never);
      const { run } = start({ bootstrap }, archiveOn(archives));
      await clock.runUntil(() => run.ended, 5_000);
      expect(run.error).toMatchObject({
        code: 'not-a-first-start',
        message:
          'no cluster record is stored, but /mnt/archive holds archive a1 of cluster cluster-0: ' +
          'the archive ends at revision 0 of epoch 2',
        hint: expect.stringContaining('--bootstrap=restore') as string,
      });
      expect(store.history).toEqual([]);
    },
  );

  it.each(['auto', 'new', 'restore'] as const)(
    'refuses a follower’s archive, with --bootstrap=%s',
    async (bootstrap) => {
      const { clock, store, start } = world();
      const archives = createMemoryArchiveStore();
      const identity = { archiveId: 'a1', owner: 'follower-a1', atMs: 1 };
      await createArchive(archives, identity, new AbortController().signal);

      const { run } = start({ bootstrap }, archiveOn(archives));
      await clock.runUntil(() => run.ended, 5_000);

      expect(run.error).toMatchObject({
        message: expect.stringContaining('/mnt/archive is a follower’s archive') as string,
        hint: expect.stringContaining('--initial-snapshot') as string,
      });
      expect(store.history).toEqual([]);
    },
  );

  it('waits while the archive cannot be read, and the status says so', async () => {
    const { clock, master, store, start } = world();
    let isThere = false;
    const { scheduler, run } = start(
      {},
      archiveOn(createMemoryArchiveStore(), () => isThere),
    );
    await clock.advance(600_000);
    expect(run.ended).toBe(false);
    expect(store.history).toEqual([]);
    expect(scheduler.snapshot().archive).toMatchObject({
      state: 'away',
      problem: 'cannot check whether the archive holds data from an earlier cluster: no route',
    });
    isThere = true;
    await clock.runUntil(isSubscribed(scheduler), 60_000);
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => launchesOf(master).length === 3, 1_000);
    expect(scheduler.snapshot()).toMatchObject({
      archive: { state: 'waiting', problem: null },
      observation: { archive: { archivedRevision: '0', verifiedFull: null } },
    });
  });

  it.for([
    ['hangs', () => new Promise<never>(() => undefined)],
    ['cannot be read', () => Promise.reject(new ArchiveStoreError('unavailable', 'no route'))],
  ] as const)('names a copy that %s, and says what to do', async ([, fail]) => {
    const { clock, start } = world();
    let open: () => Promise<ArchiveStore> = fail;
    const archive = archiveOn(createMemoryArchiveStore());
    const { scheduler } = start(
      {},
      { ...archive, copy: { ...archive, location: '/mnt/copy', open: () => open() } },
    );
    const printed = (): string =>
      renderStatus(publishedViewOf(scheduler.snapshot(), CONFIG, PUBLISHER), (text) => text);
    for (const waitMs of [1_000, 100_000]) {
      await clock.advance(waitMs);
      expect(printed()).toMatch(
        /created until \/mnt\/copy \(--archive-copy\).*next:\s+Make that backup location readable/s,
      );
      expect(printed()).not.toContain('archive-away');
    }
    open = () => Promise.resolve(createMemoryArchiveStore());
    await clock.runUntil(isSubscribed(scheduler), 90_000);
    expect(printed()).not.toContain('archive-unchecked');
  });

  it('names a master that does not answer', async () => {
    const { clock, master, start } = world();
    master.answer('GET_FRAMEWORKS', 503);
    const { scheduler } = start();
    await clock.advance(500);
    expect(scheduler.snapshot().blocked).toMatchObject([{ code: 'mesos-unchecked' }]);
  });

  it('creates a cluster with --bootstrap=new even if the operator API rejects requests', async () => {
    const { clock, master, start } = world();
    master.answer('GET_FRAMEWORKS', 403);
    const { scheduler } = start({ bootstrap: 'new' });
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => launchesOf(master).length === 3, 1_000);
  });

  it('is checked again by the next scheduler if the last one ended during the check', async () => {
    const { clock, master, start } = world(await storeOf(record()));
    master.answer('GET_FRAMEWORKS', 403);
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(3)));
    await clock.advance(4_000);
    expect(run.error).toMatchObject({ code: 'not-a-first-start' });
    expect(operationsOf(master)).toEqual([]);
  });

  it('adopts a cluster from offers if the operator API denies access', async () => {
    const { clock, master, store, start } = world();
    master.answer('GET_FRAMEWORKS', 403);
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent([offerOfSeat('O1'), ...offers(3).slice(1)]));
    await clock.runUntil(() => stored(store).seats.length === 1, 1_000);
    expect(stored(store)).toMatchObject({
      cluster: 'cluster-1',
      epoch: { phase: 'adopting' },
      seats: [{ id: 'etcd-0-seat', slot: 'etcd-0', volumeId: 'etcd-0-seat', data: null }],
    });
    const { task } = stored(store).seats[0] as { task: string };
    master.say(update(task, { state: 'TASK_UNKNOWN', source: 'SOURCE_MASTER' }));
    await clock.advance(100);
    master.say(offersEvent([offerOfSeat('O4')]));
    await clock.runUntil(() => launchesOf(master).length === 1, 5_000);
    expect(operationsOf(master).map(({ type }) => type)).toEqual(['LAUNCH']);
    expect(scheduler.snapshot().blocked).toContainEqual(expect.objectContaining({ code: 'adopting' }));
  });

  it('fails if offers show reservations of two other clusters with the same name', async () => {
    const { clock, master, start } = world();
    master.answer('GET_FRAMEWORKS', 403);
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(
      offersEvent([offerOfSeat('O1'), { ...offerOfSeat('O2', 'another'), agent_id: { value: 'S2' } }]),
    );
    await clock.runUntil(() => run.ended, 1_000);
    expect(run.error).toMatchObject({ code: 'not-a-first-start' });
    expect(operationsOf(master)).toEqual([]);
  });

  it('reports the quota of its role if that leaves no room for a member', async () => {
    const { clock, master, start } = world();
    const quota = { role: ROLE, limit: { cpus: 2 }, consumed: { cpus: 1.8 } };
    master.answer('/roles', { roles: [{ name: ROLE, quota }] });
    const { scheduler } = start();
    const isNamed = (): boolean => scheduler.snapshot().blocked.some(({ code }) => code === 'quota-reached');
    await clock.runUntil(isNamed, 10_000);
    master.answer('/roles', { roles: [{ name: ROLE, quota: { ...quota, limit: { cpus: 4 } } }] });
    await clock.runUntil(() => !isNamed(), 60_000);
  });

  it('observes the master’s ping timeout', async () => {
    const { clock, master, start } = world();
    master.answer('/flags', { flags: { agent_ping_timeout: '15secs', max_agent_ping_timeouts: '20' } });
    const { scheduler } = start();
    const observed = () => scheduler.snapshot().observation?.mesos.pingTimeoutMs;
    await clock.runUntil(() => observed() !== undefined, 60_000);
    expect(observed()).toBe(300_000);
  });

  it('reports what is missing if no agent is large enough', async () => {
    const { clock, master, start } = world();
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent([offer({ disk: 24 })]));
    await clock.runUntil(() => scheduler.snapshot().offers.explanations.length > 0, 1_000);
    const { blocked, offers } = scheduler.snapshot();
    expect(blocked).toContainEqual({
      code: 'offers-never-fit',
      slot: 'etcd-0',
      message: 'no agent is large enough: disk: 1024 MB needed, at most 24 MB on agent-1, 1000 MB missing',
    });
    expect(offers.explanations[0]).toMatchObject({ outcome: 'fail', slot: 'etcd-0', hostname: 'agent-1' });
    const [decline] = callsOf(master.calls, 'DECLINE');
    expect(decline?.decline.filters?.refuse_seconds).toBe(5);
  });
});

describe('a scheduler that takes over', () => {
  it('increments the generation, then subscribes with the stored framework ID', async () => {
    const { clock, master, store, start } = world(await storeOf(record({ generation: 6 })));
    let generation = 0;
    const { scheduler } = start();
    await clock.runUntil(() => {
      if (master.subscriptions.length === 1) generation ||= stored(store).generation;
      return scheduler.snapshot().mesos.subscribed;
    }, 1_000);
    expect(generation).toBe(7);
    expect(master.subscriptions).toEqual([FRAMEWORK_ID]);
  });

  it('exits without acknowledging updates if another scheduler wrote the record', async () => {
    const { clock, master, store, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    const version = (await store.load())?.version ?? null;
    await store.save(serializeRecord(record({ generation: 9 })), version);
    master.say(update('etcd-0__one', { state: 'TASK_FAILED', uuid: 'dXVpZA==' }));
    await clock.runUntil(() => run.ended, 5_000);
    expect(run.error).toMatchObject({ code: 'record-conflict' });
    expect(stored(store)).toEqual(record({ generation: 9 }));
    expect(callsOf(master.calls, 'ACKNOWLEDGE')).toEqual([]);
  });

  it('rejects the record of another framework', async () => {
    const { clock, start } = world(await storeOf(record({ framework: { name: 'other', id: null } })));
    const { run } = start();
    await clock.runUntil(() => run.ended, 1_000);
    expect(run.error).toMatchObject({ code: 'wrong-record' });
  });

  it('reconciles every recorded task until the master has reported it', async () => {
    const ours = record({
      seats: [seat()],
      leaving: [{ seat: seat({ id: 'old', task: 'etcd-0__old' }), reason: 'r', sinceMs: 0 }],
    });
    const { clock, master, start } = world(await storeOf(ours));
    const { scheduler } = start();
    await clock.runUntil(() => callsOf(master.calls, 'RECONCILE').length >= 2, 1_000);
    const asked = callsOf(master.calls, 'RECONCILE').map((call) =>
      call.reconcile.tasks.map((task) => task.task_id.value),
    );
    expect(asked).toEqual([[], ['etcd-0__one', 'etcd-0__old']]);
    master.say(offersEvent(offers(3)));
    master.say(update('etcd-0__one', { source: 'SOURCE_MASTER' }));
    await clock.advance(2_000);
    expect(callsOf(master.calls, 'RECONCILE').at(-1)?.reconcile.tasks).toMatchObject([
      { task_id: { value: 'etcd-0__old' } },
    ]);
    expect([...(scheduler.snapshot().observation?.mesos.unanswered ?? [])]).toEqual(['etcd-0__old']);
    master.say(update('etcd-0__old', { source: 'SOURCE_MASTER', state: 'TASK_GONE' }));
    await clock.runUntil(() => scheduler.snapshot().observation?.mesos.unanswered.size === 0, 1_000);
    master.say(update('etcd-0__old', { state: 'TASK_KILLED' }));
    const forAll = () =>
      callsOf(master.calls, 'RECONCILE').filter((call) => call.reconcile.tasks.length === 0);
    expect(forAll()).toHaveLength(1);
    await clock.runUntil(() => forAll().length === 2, 700_000);
  });
});

describe('a framework that Mesos has removed', () => {
  const born = () => record({ seats: [seat({ data: HELD })], epoch: FORMED });
  it('the scheduler re-registers once and relaunches the members', async () => {
    const { clock, master, store, start } = world(await storeOf(born()));
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(update('etcd-0__one', {}));
    await clock.advance(100);
    const ids: (string | null)[] = [];
    store.onSave((bytes) => ids.push(parseRecord(bytes).framework.id));
    master.remove(FRAMEWORK_ID);
    await clock.runUntil(() => master.subscriptions.length === 2, 5_000);
    expect(master.subscriptions).toEqual([FRAMEWORK_ID, null]);
    await clock.runUntil(() => stored(store).framework.id === 'framework-2', 5_000);
    expect(ids.slice(0, 2)).toEqual([null, 'framework-2']);
    const audit = (await store.read('audit')).map((entry) => JSON.parse(entry) as unknown);
    expect(audit).toMatchObject([{ what: 'framework-removed', frameworkId: FRAMEWORK_ID, count: 1 }]);

    master.say(update('etcd-0__one', { state: 'TASK_GONE', source: 'SOURCE_MASTER' }));
    master.say(offersEvent([offerOfSeat('again')]));
    await clock.runUntil(() => launchesOf(master).length === 1, 5_000);
    expect(launchesOf(master)[0]?.labels).toMatchObject({
      labels: expect.arrayContaining([{ key: 'etcd_mesos_seat', value: 'etcd-0-seat' }]) as unknown,
    });
    expect(operationsOf(master).map(({ type }) => type)).toEqual(['LAUNCH']);
    expect(stored(store).seats[0]).toMatchObject({ id: 'etcd-0-seat', launches: 2, data: HELD });
    await clock.advance(10_000);
    expect(master.subscriptions).toHaveLength(2);
    expect(run.ended).toBe(false);
  });

  it('also registers again if a new scheduler learns of the removal when it subscribes', async () => {
    const { clock, master, store, start } = world(await storeOf(born()));
    master.remove(FRAMEWORK_ID);
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 10_000);
    expect(master.subscriptions).toEqual([FRAMEWORK_ID, null]);
    await clock.runUntil(() => stored(store).framework.id === 'framework-2', 5_000);
    expect(stored(store).epoch).toEqual(FORMED);
  });

  it('waits longer before each registration if it is removed repeatedly, and the status says so', async () => {
    const { clock, master, start } = world(await storeOf(born()));
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    const pauses: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      const at = clock.monotonicMs();
      const before = master.subscriptions.length;
      master.remove(scheduler.snapshot().mesos.frameworkId ?? '');
      await clock.runUntil(() => !scheduler.snapshot().mesos.subscribed, 5_000);
      expect(scheduler.snapshot().mesos.problem).toContain('registering again');
      await clock.runUntil(() => master.subscriptions.length > before, 100_000);
      pauses.push(Math.round((clock.monotonicMs() - at) / 1_000));
      await clock.runUntil(isSubscribed(scheduler), 1_000);
    }
    expect(pauses).toEqual([1, 10, 20, 40]);
    expect(run.ended).toBe(false);
  });

  it('a finished uninstall deletes the record without re-registering', async () => {
    const uninstall = { askedAtMs: 0, by: 'operator' as const, confirmed: true, skipped: [] };
    const store = await storeOf({ ...born(), seats: [], leaving: [], uninstall });
    const { clock, master, start } = world(store);
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.remove(FRAMEWORK_ID);
    await clock.runUntil(() => run.ended, 5_000);
    expect(run.error).toBeNull();
    expect(master.subscriptions).toEqual([FRAMEWORK_ID]);
    expect(await store.load()).toBeNull();
    expect(scheduler.snapshot().uninstalled).toBe(true);
  });
});

it('a scheduler that starts after the uninstall has finished rejects commands immediately', async () => {
  const { clock, start } = world();
  const { scheduler, run } = start({ uninstall: { destroyData: true } });
  await clock.runUntil(() => run.ended, 1_000);
  const response = scheduler.submit({ kind: 'scale', size: 5, by: 'alice' });
  await expect(clock.during(response, 0)).rejects.toThrow('the service is uninstalled');
});

describe('a scheduler that starts after an uninstall', () => {
  const SKIPPED = ['seat-1 on agent-1 (S1): the agent and its volumes are gone'];

  /** Lets a scheduler with these options finish an uninstall. `isRestart` tries the next start. */
  async function uninstalledWith(options: Partial<SchedulerConfig>) {
    const uninstall = { askedAtMs: 0, by: 'operator' as const, confirmed: true, skipped: SKIPPED };
    const framework = { name: CONFIG.framework.name, id: FRAMEWORK_ID };
    const ended = world(await storeOf(record({ framework, uninstall })));
    const { clock, master, store, start } = ended;
    const { scheduler, run } = start(options);
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.remove(FRAMEWORK_ID);
    await clock.runUntil(() => run.ended, 5_000);

    const isRestart = async (next: Partial<SchedulerConfig>): Promise<boolean> => {
      const started = start(next);
      await clock.runUntil(() => started.run.ended || store.stored() !== null, 5_000);
      await clock.advance(100);
      expect(started.run.error).toBeNull();
      return store.stored() === null && started.scheduler.snapshot().uninstalled;
    };
    return { ...ended, isRestart };
  }

  it('creates no cluster, and still lists what was not released', async () => {
    const { clock, master, store, start } = await uninstalledWith({});
    const { scheduler, run } = start();
    await clock.runUntil(() => run.ended || store.stored() !== null, 5_000);
    expect(store.stored()).toBeNull();
    expect(master.subscriptions).toEqual([FRAMEWORK_ID]);
    expect(scheduler.snapshot()).toMatchObject({ uninstalled: true, notReleased: SKIPPED });
  });

  it('creates one with --bootstrap, and then forgets the uninstall', async () => {
    const { uninstallNote, isRestart } = await uninstalledWith({ bootstrap: 'new' });
    expect(await isRestart({})).toBe(true);
    expect(await isRestart({ bootstrap: 'new' })).toBe(false);
    expect(await uninstallNote.load()).toBeNull();
  });

  it('still remembers the uninstall after a --bootstrap that has failed', async () => {
    const { clock, start, isRestart } = await uninstalledWith({});
    const { run } = start({ bootstrap: 'restore' });
    await clock.runUntil(() => run.ended, 5_000);
    expect(run.error).toMatchObject({ code: 'nothing-to-adopt' });
    expect(await isRestart({})).toBe(true);
  });

  it('tells a new install of the package from a relaunch, even if Marathon’s clock is ahead', async () => {
    const deployedAt = (version: string, name = 'etcd'): Partial<SchedulerConfig> => ({
      deployment: readDeployment({
        MARATHON_APP_VERSION: version,
        MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: name,
      }),
    });
    const { isRestart } = await uninstalledWith(deployedAt('2100-01-01T00:00:00.000Z'));
    expect(await isRestart(deployedAt('2100-01-01T00:00:00.000Z'))).toBe(true);
    expect(await isRestart(deployedAt('2100-01-01T00:00:01.000Z', 'no package'))).toBe(true);
    expect(await isRestart(deployedAt('2100-01-01T00:00:01.000Z'))).toBe(false);
  });

  it('leaves no note once DC/OS removes the service, but keeps it for --uninstall', async () => {
    const { uninstallNote, isRestart } = await uninstalledWith({ uninstall: { destroyData: true } });
    expect(await isRestart({})).toBe(true);
    const deployment = readDeployment({ SDK_UNINSTALL: 'true' });
    expect(await isRestart({ uninstall: { destroyData: true }, deployment })).toBe(true);
    expect(await uninstallNote.load()).toBeNull();
  });

  it('manages the cluster that an earlier release has created beside the note, and removes the note', async () => {
    const { clock, store, uninstallNote, start } = await uninstalledWith({});
    await store.save(serializeRecord(record()), null);
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 5_000);
    expect(await uninstallNote.load()).toBeNull();
  });

  it('creates no cluster if the note is malformed', async () => {
    const { clock, store, uninstallNote, start } = world();
    await uninstallNote.save(new TextEncoder().encode('{}'));
    const { run } = start();
    await clock.runUntil(() => run.ended, 5_000);
    expect(run.error).toMatchObject({ code: 'corrupt' });
    expect(store.stored()).toBeNull();
  });
});

describe('a status update', () => {
  const failed = update('etcd-0__one', { state: 'TASK_FAILED', message: 'killed', uuid: 'dXVpZA==' });

  it('an update is acknowledged only after its effect is stored', async () => {
    const { clock, master, store, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    store.failNext('before');
    master.say(failed);
    await clock.advance(500);
    expect(callsOf(master.calls, 'ACKNOWLEDGE')).toEqual([]);
    expect(stored(store).seats[0]?.taskEnd).toBeNull();
    await clock.runUntil(() => callsOf(master.calls, 'ACKNOWLEDGE').length > 0, 5_000);
    expect(stored(store).seats[0]?.taskEnd).toMatchObject({ standing: 'ended', state: 'TASK_FAILED' });
    expect(callsOf(master.calls, 'ACKNOWLEDGE')).toEqual([
      {
        type: 'ACKNOWLEDGE',
        framework_id: { value: FRAMEWORK_ID },
        acknowledge: { agent_id: { value: 'S1' }, task_id: { value: 'etcd-0__one' }, uuid: 'dXVpZA==' },
      },
    ]);
  });

  it('is acknowledged if the store reported a failure but saved the record', async () => {
    const { clock, master, store, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler, run } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    store.failNext('after');
    master.say(failed);
    await clock.runUntil(() => callsOf(master.calls, 'ACKNOWLEDGE').length === 1, 5_000);
    expect(run.ended).toBe(false);
    expect(scheduler.snapshot().counters.passFailures).toBe(0);
  });

  it.for([
    ['TASK_FAILED', 1],
    ['TASK_KILLED', 0],
  ] as const)('%s counts as %i failed tasks', async ([state, count]) => {
    const { clock, master, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(update('etcd-0__one', { state }));
    await clock.runUntil(() => scheduler.snapshot().record?.seats[0]?.taskEnd != null, 1_000);
    expect(scheduler.snapshot().counters.tasksFailed).toBe(count);
  });

  it('from the master itself is not acknowledged', async () => {
    const { clock, master, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(update('etcd-0__one', { source: 'SOURCE_MASTER', state: 'TASK_LOST' }));
    await clock.runUntil(() => scheduler.snapshot().record?.seats[0]?.taskEnd != null, 1_000);
    expect(callsOf(master.calls, 'ACKNOWLEDGE')).toEqual([]);
  });
});

describe('a crash', () => {
  it('after a seat is stored and before its task is launched is repaired by the next scheduler', async () => {
    const store = createMemoryStore();
    const first = world(store);
    const before = first.start();
    await first.clock.runUntil(isSubscribed(before.scheduler), 1_000);
    // Stop the scheduler as soon as it has stored the seats.
    store.onSave((bytes) => {
      if (parseRecord(bytes).seats.length > 0) before.stop.abort();
    });
    first.master.say(offersEvent(offers(3)));
    await first.clock.runUntil(() => before.run.ended, 1_000);
    store.onSave(() => undefined);
    const tasks = stored(store).seats.map((one) => one.task);
    expect(tasks).toHaveLength(3);

    const second = world(store);
    const { scheduler } = second.start();
    await second.clock.runUntil(isSubscribed(scheduler), 1_000);
    for (const task of tasks)
      second.master.say(update(task, { source: 'SOURCE_MASTER', state: 'TASK_UNKNOWN' }));
    const again = offers(3).map((one, at) => ({ ...one, id: { value: `again-${at}` } }));
    for (let round = 0; round < 40 && launchesOf(second.master).length < 3; round += 1) {
      second.master.say(
        offersEvent(again.map((one) => ({ ...one, id: { value: `${one.id.value}-${round}` } }))),
      );
      await second.clock.advance(1_000);
    }
    expect(launchesOf(second.master).map(({ name }) => name)).toEqual(Array(3).fill('etcd-server'));
    expect(launchesOf(second.master).some((task) => tasks.includes(task.task_id.value))).toBe(false);
    // Seats that were never reserved are dropped once their agents send offers without the reservations.
    for (let round = 0; round < 40 && stored(store).leaving.length > 0; round += 1) {
      second.master.say(
        offersEvent(again.map((one) => ({ ...one, id: { value: `${one.id.value}+${round}` } }))),
      );
      await second.clock.advance(1_000);
    }
    expect(stored(store).leaving).toEqual([]);
    expect(stored(store).seats).toHaveLength(3);
  });
});

describe('orders', () => {
  const members = [0, 1, 2].map((at) =>
    seat({
      id: `etcd-${at}-seat`,
      slot: `etcd-${at}`,
      agentId: `S${at + 1}`,
      hostname: `agent-${at + 1}`,
      host: `10.0.0.${at + 1}`,
      task: `etcd-${at}__one`,
    }),
  );

  async function preparing() {
    const built = world(await storeOf(record({ seats: members })));
    for (const one of members) {
      built.members.statuses.set(
        supervisorUrlOf(one),
        status({ slot: one.slot, seat: one.id, task: one.task }),
      );
    }
    return built;
  }

  it('are signed and numbered, and each supervisor gets one at a time', async () => {
    const { clock, master, members: supervisors, store, start } = await preparing();
    const pending: (() => void)[] = [];
    supervisors.respond = (order) =>
      new Promise((resolve) => {
        pending.push(() => resolve(done(order)));
      });
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    for (const one of members) master.say(update(one.task, { agent_id: { value: one.agentId } }));
    await clock.advance(3_000);
    expect(supervisors.orders.map(({ order }) => [order.kind, order.task])).toEqual(
      members.map((one) => ['prepare', one.task]),
    );
    const { generation, cluster } = stored(store);
    expect(supervisors.orders.map(({ order }) => order)).toMatchObject(
      [1, 2, 3].map((counter) => ({ counter, generation, cluster, epoch: 1, attempt: 1 })),
    );
    // The orders succeeded, but the status does not reflect them yet, so they are resent after a delay.
    for (const answer of pending.splice(0)) answer();
    await clock.advance(900);
    expect(supervisors.orders).toHaveLength(3);
    await clock.advance(500);
    expect(supervisors.orders).toHaveLength(6);
  });

  it('that fail are retried with backoff and shown in the status', async () => {
    const { clock, master, members: supervisors, start } = await preparing();
    const refusal = (order: Order) => ({ ...done(order), outcome: 'refused', problem: 'not-empty' }) as const;
    supervisors.respond = (order) => Promise.resolve(refusal(order));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    for (const one of members) master.say(update(one.task, { agent_id: { value: one.agentId } }));
    await clock.advance(10_000);
    const toFirst = supervisors.orders.filter(({ order }) => order.task === 'etcd-0__one');
    expect(toFirst.length).toBeGreaterThan(3);
    expect(toFirst.length).toBeLessThan(9);
    expect(scheduler.snapshot().blocked).toContainEqual({
      code: 'order-refused',
      slot: 'etcd-0',
      message: 'prepare: not-empty',
    });
  });
});

describe('a supervisor', () => {
  it('of another task at the same address is ignored', async () => {
    const { clock, members: supervisors, start, master } = world(await storeOf(record({ seats: [seat()] })));
    supervisors.statuses.set(supervisorUrlOf(seat()), status({ task: 'etcd-0__older' }));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(update('etcd-0__one', {}));
    await clock.advance(3_000);
    expect(scheduler.snapshot().observation?.members.get('etcd-0-seat')).toMatchObject({ status: null });
    expect(supervisors.orders).toEqual([]);
  });

  it('an unresponsive supervisor is detected', async () => {
    const { clock, members: supervisors, start, master } = world(await storeOf(record({ seats: [seat()] })));
    const url = supervisorUrlOf(seat());
    supervisors.statuses.set(url, status({}));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(update('etcd-0__one', {}));
    await clock.runUntil(
      () => scheduler.snapshot().observation?.members.get('etcd-0-seat')?.status != null,
      3_000,
    );
    supervisors.statuses.delete(url);
    await clock.advance(4_000);
    const view = scheduler.snapshot().observation?.members.get('etcd-0-seat');
    expect(view?.failingMs).toBeGreaterThan(1_000);
    expect(view?.status).not.toBeNull();
  });
});

describe('an agent on which no supervisor starts', () => {
  it('other agents are preferred after a launch times out', async () => {
    const { clock, master, store, start } = world();
    const { scheduler } = start({ spec: { ...CONFIG.spec, size: 1, launchTimeoutMs: 30_000 } });
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(1)));
    await clock.runUntil(() => launchesOf(master).length === 1, 1_000);
    const [first] = launchesOf(master);
    master.say(update(first?.task_id.value ?? '', { agent_id: { value: 'S1' } }));
    await clock.runUntil(() => stored(store).leaving.length === 1, 60_000);
    const [small] = offers(2).slice(1);
    master.say(offersEvent([offer({ id: 'O9', cpus: 64 }), { ...(small as Offer), id: { value: 'O10' } }]));
    await clock.runUntil(() => launchesOf(master).length === 2, 10_000);
    expect(launchesOf(master)[1]?.agent_id.value).toBe('S2');
  });
});

describe('a lost connection to the master', () => {
  it('is reported once, however long it lasts', async () => {
    const { clock, master, start } = world(await storeOf(record({ seats: [seat()] })));
    const { scheduler } = start();
    const told = () => scheduler.snapshot().story.map(({ text }) => text);
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.refuse('SUBSCRIBE', 503);
    master.hangUp();
    await clock.advance(60_000);
    expect(told().filter((text) => text === 'lost the connection to the Mesos master')).toHaveLength(1);
    master.refuse('SUBSCRIBE', 200);
    await clock.runUntil(isSubscribed(scheduler), 20_000);
    master.hangUp();
    await clock.advance(100);
    expect(told().filter((text) => text === 'lost the connection to the Mesos master')).toHaveLength(2);
  });
});

describe('offers', () => {
  const whole = record({
    seats: [0, 1, 2].map((at) =>
      seat({
        id: `etcd-${at}-seat`,
        slot: `etcd-${at}`,
        agentId: `S${at + 1}`,
        hostname: `agent-${at + 1}`,
        host: `10.0.0.${at + 1}`,
        agentAddress: `10.0.0.${at + 1}:5051`,
        task: `etcd-${at}__one`,
      }),
    ),
  });

  it('are declined for an hour and suppressed when none is needed, and revived when one is', async () => {
    const { clock, master, start } = world(await storeOf(whole));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    for (const one of whole.seats) master.say(update(one.task, { agent_id: { value: one.agentId } }));
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => scheduler.snapshot().mesos.suppressed, 10_000);
    expect(scheduler.snapshot().mesos.offersHeld).toBe(0);
    const [decline] = callsOf(master.calls, 'DECLINE');
    expect(decline?.decline.offer_ids).toHaveLength(3);
    expect(decline?.decline.filters?.refuse_seconds).toBeGreaterThanOrEqual(3_600);
    expect(callsOf(master.calls, 'SUPPRESS')).toHaveLength(1);
    expect(callsOf(master.calls, 'REVIVE')).toEqual([]);

    master.say(update('etcd-1__one', { agent_id: { value: 'S2' }, state: 'TASK_FAILED', uuid: 'dQ==' }));
    await clock.runUntil(() => callsOf(master.calls, 'REVIVE').length === 1, 500);
    expect(scheduler.snapshot().mesos.suppressed).toBe(false);
    await clock.advance(5_000);
    expect(callsOf(master.calls, 'REVIVE')).toHaveLength(1);
  });

  it('are revived when a task that the record lacks has ended, because it may leave a reservation', async () => {
    const { clock, master, start } = world(await storeOf(whole));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    for (const one of whole.seats) master.say(update(one.task, { agent_id: { value: one.agentId } }));
    await clock.runUntil(() => scheduler.snapshot().mesos.suppressed, 10_000);

    master.say(update('etcd-3__late', { agent_id: { value: 'S4' } }));
    await clock.advance(5_000);
    expect(callsOf(master.calls, 'REVIVE')).toEqual([]);

    master.say(update('etcd-3__late', { agent_id: { value: 'S4' }, state: 'TASK_KILLED', uuid: 'dQ==' }));
    await clock.runUntil(() => callsOf(master.calls, 'REVIVE').length === 1, 5_000);
    expect(scheduler.snapshot().mesos.suppressed).toBe(false);
  });

  it('a disconnected scheduler discards its offers and resubscribes with the same ID', async () => {
    const { clock, master, start } = world(await storeOf(whole));
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => scheduler.snapshot().mesos.offersHeld === 3, 1_000);
    master.hangUp();
    await clock.runUntil(() => !scheduler.snapshot().mesos.subscribed, 1_000);
    expect(scheduler.snapshot().mesos).toMatchObject({
      offersHeld: 0,
      problem: expect.any(String) as string,
    });
    await clock.runUntil(isSubscribed(scheduler), 60_000);
    expect(master.subscriptions).toEqual([FRAMEWORK_ID, FRAMEWORK_ID]);
  });

  it('cause a reconciliation of the task if Mesos rejects their acceptance', async () => {
    const { clock, master, start } = world();
    master.refuse('ACCEPT', 400);
    const { scheduler } = start();
    await clock.runUntil(isSubscribed(scheduler), 1_000);
    master.say(offersEvent(offers(1)));
    await clock.runUntil(() => callsOf(master.calls, 'ACCEPT').length === 1, 1_000);
    const task = scheduler.snapshot().record?.seats[0]?.task;
    const asked = () =>
      callsOf(master.calls, 'RECONCILE').some((call) =>
        call.reconcile.tasks.some((one) => one.task_id.value === task),
      );
    await clock.runUntil(asked, 1_000);
    expect(asked()).toBe(true);
  });
});

describe('starting with existing data', () => {
  const gone = (): Promise<never> => Promise.reject(new Error('the file is gone'));
  const BAD: InitialSnapshot = { place: '/a.db', check: gone, open: gone };
  const GOOD: InitialSnapshot = { ...BAD, check: () => Promise.resolve() };

  /** Runs a scheduler until it has subscribed or failed, and returns its error. */
  async function startOnce({ clock, start }: ReturnType<typeof world>, ...options: Parameters<typeof start>) {
    const { scheduler, stop, run } = start(...options);
    await clock.runUntil(() => run.ended || isSubscribed(scheduler)(), 60_000);
    stop.abort();
    await clock.runUntil(() => run.ended, 20_000);
    return run.error;
  }

  it('stores nothing if the initial snapshot is unusable', async () => {
    const made = world();
    expect(await startOnce(made, {}, null, BAD)).toMatchObject({ message: 'the file is gone' });
    expect(made.store.history).toEqual([]);
  });

  it('renews an unfinished import at every start, and drops it only with --bootstrap=new', async () => {
    const made = world();
    await startOnce(made, {}, null, GOOD);
    const first = stored(made.store).recovery;
    expect(first?.kind).toBe('initial-snapshot');
    await startOnce(made, {}, null, GOOD);
    expect(stored(made.store).recovery?.id).not.toBe(first?.id);
    expect(await startOnce(made)).toMatchObject({ code: 'option-frozen' });
    expect(await startOnce(made, { bootstrap: 'new' })).toBeNull();
    expect(stored(made.store).recovery).toBeNull();
  });

  it('does not read the initial snapshot once the cluster exists', async () => {
    const made = world(await storeOf(record({ seats: [seat()] })));
    expect(await startOnce(made, {}, null, BAD)).toBeNull();
    expect(stored(made.store).recovery).toBeNull();
  });

  it('does not restore with --bootstrap=restore if the master may be hiding the cluster', async () => {
    const [{ clock, master, start }, archives] = [world(), createMemoryArchiveStore()];
    await sampleBackup(archives);
    master.answer('GET_FRAMEWORKS', { frameworks: [] });
    const access = { ...archiveOn(archives), takesOverEpoch: 1 };
    const { scheduler, run } = start({ bootstrap: 'restore' }, access, BAD);
    await clock.runUntil(isSubscribed(scheduler), 5_000);
    master.say(offersEvent(offers(3)));
    await clock.runUntil(() => run.ended, 10_000);
    expect([run.error, operationsOf(master)]).toMatchObject([{ code: 'not-a-first-start' }, []]);
  });

  it('takes the identity of the archived cluster with --bootstrap=restore, but needs a backup', async () => {
    const [made, archives] = [world(), createMemoryArchiveStore()];
    const restore = async () => await startOnce(made, { bootstrap: 'restore' }, archiveOn(archives), BAD);
    expect(await restore()).toMatchObject({ code: 'nothing-to-adopt' });
    expect(made.store.history).toEqual([]);
    await sampleBackup(archives);
    expect(await restore()).toBeNull();
    expect(stored(made.store)).toMatchObject({
      cluster: 'etcd',
      archive: { id: 'a1', made: true },
      epoch: { number: 1, phase: 'formed', clusterId: 'abc' },
      recovery: { kind: 'quorum-loss', choice: 'archive', by: '--bootstrap=restore' },
    });
  });

  it('does not rehearse with the state of the real cluster', async () => {
    const made = world(await storeOf(record({ archive: { id: 'a1', place: '/mnt/archive', made: true } })));
    const [rehearsed, own] = [archiveOn(createMemoryArchiveStore()), archiveOn(createMemoryArchiveStore())];
    const saves = made.store.history.length;
    const error = await startOnce(made, {}, { ...own, location: '/mnt/own', rehearsed });
    expect([error, made.store.history.length]).toMatchObject([{ code: 'not-a-first-start' }, saves]);
  });

  it('rehearses only into an empty place, and is refused by the real one even without its option', async () => {
    const [made, real, own] = [world(), createMemoryArchiveStore(), createMemoryArchiveStore()];
    await sampleBackup(real);
    const before = new Map(real.objects);
    const into = (store: ArchiveStore) => ({ ...archiveOn(store), rehearsed: archiveOn(real) });
    expect(await startOnce(made, {}, into(real))).toMatchObject({
      hint: expect.stringContaining('empty') as string,
    });
    expect(await startOnce(made, {}, into(own))).toBeNull();
    expect(stored(made.store)).toMatchObject({ archive: { made: false } });
    // A proxy of any release would follow a later epoch of the same cluster.
    expect(stored(made.store)).not.toMatchObject({ cluster: 'etcd' });
    const { scheduler } = made.start({ bootstrap: 'restore' }, archiveOn(real));
    await made.clock.runUntil(() => scheduler.snapshot().archive?.state === 'refused', 5_000);
    await made.clock.advance(30_000);
    expect(real.objects).toEqual(before);
  });
});
