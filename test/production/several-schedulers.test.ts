import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { afterEach, describe, expect, test } from 'vitest';
import { frameworkInfoOf } from '../../src/framework/config.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { SchedulerConnection } from '../../src/mesos/scheduler-connection.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { createSystemRandom } from '../../src/runtime/machine/random.ts';
import { reservationsOfMaster, taskProcesses, tasksOfMaster } from '../e2e/etcd-on-mesos.ts';
import { lacks, lacksZooKeeper } from '../needs.ts';
import { ADMIN_TOKEN } from '../readme-set-up.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';
import type { PausableScheduler } from './pausable-scheduler.ts';
import type { JournalEntry } from './pausing-scheduler.ts';
import {
  SESSION_MS,
  SETTLE_MS,
  type SettledCluster,
  type SeveralSchedulers,
  startSeveral,
} from './several-schedulers.ts';
import { expectAllWrites, type Writer } from './writer.ts';

/** The longest allowed gap between writes while all members run. A scheduler failover must not delay etcd. */
const GAP_MS_MAX = 5_000;
/** Long enough for every session to expire. */
const OUTAGE_MS = 3 * SESSION_MS;
const OUTSIDER_FRAMEWORK = {
  preReservedRole: null,
  user: 'root',
  role: 'etcd-role',
  principal: 'etcd-principal',
  failoverTimeoutMs: 3_600_000,
};

describe.skipIf(lacks('etcd', 'setpriv') || lacksZooKeeper())('a cluster with several schedulers', () => {
  let world: SeveralSchedulers;
  let writer: Writer;
  let schedulers: readonly PausableScheduler[] = [];

  afterEach(async ({ task }) => await world.close(task.result?.state === 'fail'));

  /** Starts one scheduler, waits until it is active, and then starts two standbys. */
  async function startThreeSchedulers({
    pausesBefore = [] as readonly string[],
    isOpen = false,
  } = {}): Promise<SettledCluster> {
    world = await startSeveral({ isOpen });
    const first = world.start('a', { pausesBefore });
    await world.awaitLeader([first]);
    schedulers = [first, world.start('b'), world.start('c')];
    const formed = await world.settled('three members');
    writer = await world.startWriter();
    for (const instance of schedulers) {
      await until(`${instance.name} knows the leader`, SETTLE_MS, async () => {
        return (await instance.liveness()).leader === first.url();
      });
      await until(`${instance.name} has a copy of the order key`, SETTLE_MS, () =>
        existsSync(instance.orderKeyFile),
      );
    }
    return formed;
  }

  /** Checks that the etcd members and the recorded seats are unchanged and that no acknowledged write is missing. */
  async function expectUnchanged(before: SettledCluster, sinceMs: number): Promise<SettledCluster> {
    await writer.awaitWrite();
    const after = await world.settled('three healthy members');
    expect(after.voters).toEqual(before.voters);
    expect(identitiesOf(after.record)).toEqual(identitiesOf(before.record));
    expect(writer.ledger.longestGapMs(sinceMs), 'longest gap between writes').toBeLessThan(GAP_MS_MAX);
    await expectAllWrites(after.record, writer.ledger);
    return after;
  }

  test('the members stay the same when the leading master is killed, and ZooKeeper has the endpoints of the API', async () => {
    const before = await startThreeSchedulers();
    const sinceMs = clock.monotonicMs();
    const leading = await world.cluster.awaitLeadingMaster();
    await world.cluster.terminateMaster(leading, 'SIGKILL');
    const next = await world.cluster.awaitLeadingMaster();
    expect(next).not.toBe(leading);
    const master = world.cluster.masterUrls[next];
    const [first] = schedulers as [PausableScheduler];
    await until('the scheduler is subscribed to the new master', SETTLE_MS, async () => {
      const { mesos } = await first.view();
      return mesos.subscribed && mesos.master === master;
    });
    const { record } = await expectUnchanged(before, sinceMs);
    expect(record.generation, 'the same scheduler is active').toBe(before.record.generation);

    const { endpoints, endpointView: view } = await first.view();
    expect(endpoints.client).toHaveLength(before.record.size);
    await until('the endpoints in ZooKeeper to match the API', SETTLE_MS, async () => {
      const { data } = await (await world.client.session()).get(world.nodes.endpoints);
      const stored = JSON.parse(Buffer.from(data).toString('utf8')) as unknown;
      return isDeepStrictEqual(stored, { ...endpoints, view });
    });
  });

  test('a standby takes over without changing the cluster when the active scheduler is killed, and at once when it is stopped', async () => {
    const before = await startThreeSchedulers();
    const sinceMs = clock.monotonicMs();
    const [first, ...others] = schedulers as [PausableScheduler, ...PausableScheduler[]];
    first.kill('SIGKILL');
    await first.ended;
    const next = await world.awaitLeader(others);
    expect(clock.monotonicMs() - sinceMs, 'scheduler failover time').toBeLessThan(5 * SESSION_MS);
    await until('requests to be forwarded to the new active scheduler', SETTLE_MS, async () => {
      const views = await Promise.all(others.map(async (instance) => await instance.view()));
      return views.every(({ scheduler }) => scheduler.url === next.url());
    });
    const { record } = await expectUnchanged(before, sinceMs);
    expect(record.generation).toBe(before.record.generation + 1);
    const done = next.journal().flatMap(({ moment, kinds }) => (moment === 'after' ? kinds : []));
    expect(done.filter((kind) => kind.startsWith('order')).every((kind) => kind === 'order fence')).toBe(
      true,
    );

    expect(await next.stop()).toBe(0);
    const stoppedMs = clock.monotonicMs();
    await world.awaitLeader(others.filter((instance) => instance !== next));
    expect(clock.monotonicMs() - stoppedMs, 'scheduler handover time').toBeLessThan(SESSION_MS);
    await expectUnchanged(before, stoppedMs);
  });

  test('a stale scheduler cannot remove a member after waking up', async () => {
    const before = await startThreeSchedulers({ pausesBefore: ['order member-remove'] });
    const [first, ...others] = schedulers as [PausableScheduler, ...PausableScheduler[]];
    await loseHost(before.record, 'etcd-2');
    await until('the scheduler to pause before sending the order', SETTLE_MS, () =>
      first.journal().some(({ moment }) => moment === 'paused'),
    );
    const { intent } = await world.record();
    expect(intent?.remove?.memberId).toBe(before.voters.get('etcd-2'));
    const next = await world.awaitLeader(others);
    const repaired = await world.settled('the new member', ({ seats }) =>
      seats.every(({ id }) => id !== seatOf(before.record, 'etcd-2').id),
    );
    expect(repaired.voters.get('etcd-2')).not.toBe(before.voters.get('etcd-2'));
    const viewBefore = await next.view();
    const tasks = await memberTasks(repaired.record);
    const seen = first.journal().length;

    const sinceMs = clock.monotonicMs();
    first.kill('SIGCONT');
    await until('the resumed scheduler to become a standby', SETTLE_MS, async () => {
      const { role, leader } = await first.liveness();
      return role === 'standby' && leader === next.url();
    });
    const laterEntries = await until('the outcome of the stale order', SETTLE_MS, () => {
      const entries = first.journal().slice(seen);
      const isOrder = ({ kinds }: JournalEntry): boolean => kinds.includes('order member-remove');
      return entries.some((entry) => entry.moment !== 'before' && isOrder(entry)) ? entries : null;
    });
    const attempted = laterEntries.flatMap(({ moment, kinds }) => (moment === 'before' ? kinds : []));
    const accepted = laterEntries.flatMap(({ moment, kinds }) => (moment === 'after' ? kinds : []));
    expect(attempted, 'the resumed scheduler sent the order').toContain('order member-remove');
    expect(laterEntries).toContainEqual({
      moment: 'failed',
      kinds: ['order member-remove'],
      why: 'refused: stale-generation',
    });
    expect(accepted.filter((kind) => attempted.includes(kind))).toEqual([]);
    await expectUnchanged(repaired, sinceMs);
    expect(await memberTasks(repaired.record)).toEqual(tasks);
    const after = await next.view();
    expect(after.counters.subscriptions, 'no other scheduler subscribed').toBe(
      viewBefore.counters.subscriptions,
    );
    expect(after.framework.generation).toBe(viewBefore.framework.generation);
  });

  test('when another client takes over the framework, the active scheduler exits and a standby reclaims it', async () => {
    const before = await startThreeSchedulers();
    const [first, ...others] = schedulers as [PausableScheduler, ...PausableScheduler[]];
    const sinceMs = clock.monotonicMs();
    const outsider = subscribeOutside(before.record);
    const { code, stderr } = await first.ended;
    expect(code).toBe(6);
    expect(stderr).toContain('Only one can be subscribed at a time');
    await world.awaitLeader(others);
    expect(await outsider).toMatchObject({ code: 'failed-over' });
    await expectUnchanged(before, sinceMs);
  });

  test('during a ZooKeeper outage, members serve but no scheduler is active', async () => {
    const before = await startThreeSchedulers();
    const sinceMs = clock.monotonicMs();
    await world.zooKeeper.stop();
    for (const instance of schedulers) {
      await until(`${instance.name} is a standby`, SETTLE_MS, async () => {
        return (await instance.liveness()).role === 'standby';
      });
      const response = await fetch(`${instance.url()}/v1/view`);
      expect([response.status, response.headers.get('retry-after')]).toEqual([503, '2']);
    }
    const [first, second, third] = schedulers as [PausableScheduler, PausableScheduler, PausableScheduler];
    expect(await third.stop(), 'exit code of a scheduler stopped during the outage').toBe(0);
    await clock.sleep(Math.max(0, sinceMs + OUTAGE_MS - clock.monotonicMs()));
    await writer.awaitWrite();
    await world.zooKeeper.start();
    await world.awaitLeader([first, second]);
    const { record } = await expectUnchanged(before, sinceMs);
    expect(record.generation).toBeGreaterThan(before.record.generation);
    expect(record.cluster).toBe(before.record.cluster);
  });

  test('the cluster is adopted and can still be repaired when ZooKeeper has lost all data', async () => {
    const before = await startThreeSchedulers();
    const sinceMs = clock.monotonicMs();
    await world.zooKeeper.stop();
    await world.zooKeeper.wipe();
    await world.zooKeeper.start();
    await world.awaitLeader(schedulers);
    const adopted = await expectUnchanged(before, sinceMs);
    expect(adopted.record.cluster).toBe(before.record.cluster);
    expect(adopted.record.framework).toEqual(before.record.framework);
    expect(adopted.record.epoch.source).toEqual({ kind: 'adopted' });
    expect(adopted.record.epoch.clusterId).toBe(before.record.epoch.clusterId);
    expect(adopted.record.generation).toBeGreaterThan(before.record.generation);

    await loseHost(adopted.record, 'etcd-1');
    const repaired = await world.settled('the new member', ({ seats }) =>
      seats.every(({ id }) => id !== seatOf(adopted.record, 'etcd-1').id),
    );
    expect(repaired.voters.get('etcd-0')).toBe(before.voters.get('etcd-0'));
    await expectAllWrites(repaired.record, writer.ledger);
  });

  test('a standby has the order key when ZooKeeper has lost all data and the active scheduler is killed', async () => {
    const before = await startThreeSchedulers();
    const [first, ...others] = schedulers as [PausableScheduler, ...PausableScheduler[]];
    await world.zooKeeper.stop();
    first.kill('SIGKILL');
    await world.zooKeeper.wipe();
    const sinceMs = clock.monotonicMs();
    await world.zooKeeper.start();
    await world.awaitLeader(others);
    await expectUnchanged(before, sinceMs);
  });

  test('a new scheduler requests the order key when ZooKeeper and all schedulers have lost it', async () => {
    // A closed cluster would lose the key of its CA too, which test/tls/lost-ca-key.test.ts covers.
    const before = await startThreeSchedulers({ isOpen: true });
    for (const instance of schedulers) await instance.stop();
    await world.zooKeeper.stop();
    await world.zooKeeper.wipe();
    const sinceMs = clock.monotonicMs();
    await world.zooKeeper.start();
    const keyless = world.start('keyless');
    const { code, stderr } = await keyless.ended;
    expect(code).toBe(8);
    expect(stderr).toContain('members that were launched with a different order key');
    const session = await world.client.session();
    expect(await session.stat(world.nodes.record)).toBeNull();
    expect(await session.stat(world.nodes.orderKey), 'no new order key is stored').toBeNull();
    const [first] = schedulers as [PausableScheduler];
    const args = ['--order-key-file', first.orderKeyFile];
    await world.awaitLeader([world.start('with-key', { args })]);
    await expectUnchanged(before, sinceMs);
  });

  test('a service uninstalled through a standby leaves nothing behind, and no scheduler starts it again', async () => {
    const { record } = await startThreeSchedulers();
    const [, standby] = schedulers as [PausableScheduler, PausableScheduler];
    await until('the standby to know the CA', SETTLE_MS, () =>
      createSchedulerClient(standby.url(), { token: ADMIN_TOKEN }).text('/v1/space'),
    );
    await createSchedulerClient(standby.url(), { token: ADMIN_TOKEN }).post('/v1/uninstall', {
      destroyData: true,
    });
    for (const instance of schedulers) {
      await until(`${instance.name} reports that the uninstall is complete`, SETTLE_MS, async () => {
        const plan = await fetch(`${instance.url()}/v1/plans/deploy`);
        return plan.status === 200 && (await instance.view()).uninstall?.done === true;
      });
    }
    const session = await world.client.session();
    expect(await session.children(world.nodes.base)).toEqual(['uninstalled']);
    expect(await tasksOfMaster(world.cluster, world.transport)).toEqual(new Map());
    // An executor exits shortly after its task.
    await until('no process is left', 10_000, () => taskProcesses(record.cluster).size === 0);
    expect(await reservationsOfMaster(world.cluster, world.transport)).toEqual(new Map());
    for (const instance of schedulers) expect(await instance.stop()).toBe(0);
    expect(await session.children(world.nodes.base)).toEqual(['uninstalled']);
  });

  /**
   * Subscribes with the framework's ID, bypassing the scheduler election. Resolves with the error that closes the
   * subscription.
   */
  async function subscribeOutside({ framework }: ClusterRecord): Promise<unknown> {
    const outsider = new SchedulerConnection({
      transport: world.transport,
      clock,
      random: createSystemRandom(),
      log: silentLogger,
      masters: createFixedMasterSource(world.cluster.masterUrls.join(',')),
      frameworkInfo: () => frameworkInfoOf({ ...OUTSIDER_FRAMEWORK, name: framework.name }, {}),
      frameworkId: framework.id,
      onEvent: () => undefined,
    });
    return await outsider.run(new AbortController().signal).catch((error: unknown) => error);
  }

  /**
   * Fetches the members' tasks from the master. Name tasks are omitted because they are started and killed as member
   * health changes.
   */
  async function memberTasks({ seats }: ClusterRecord) {
    const tasks = await tasksOfMaster(world.cluster, world.transport);
    return seats.map(({ task }) => ({ task, ...tasks.get(task) }));
  }

  async function loseHost(record: ClusterRecord, slot: string): Promise<void> {
    const { hostname } = seatOf(record, slot);
    const agent = world.cluster.agents.findIndex((agent) => agent.hostname === hostname);
    await world.cluster.killHost(agent);
    world.cluster.wipe(agent);
    await world.cluster.markGone(agent);
  }
});

function seatOf(record: ClusterRecord, slot: string): ClusterRecord['seats'][number] {
  const seat = record.seats.find((seat) => seat.slot === slot && seat.lost === null);
  if (seat === undefined) throw new Error(`${slot} has no seat`);
  return seat;
}

const identitiesOf = (record: ClusterRecord) =>
  record.seats
    .map(({ slot, id, agentId, task, ports }) => ({ slot, id, agentId, task, ports }))
    .toSorted((a, b) => a.slot.localeCompare(b.slot));
