import type { Fault, Injection } from './fault.ts';
import type { World } from './world.ts';

/** Failures of the scheduler. */
export const SCHEDULER_FAULTS: readonly Fault[] = [
  {
    name: 'scheduler killed',
    inject: async ({ world, random, say }) => {
      const downMs = random.between(10, 40_000);
      say(`the scheduler is killed for ${Math.round(downMs / 1000)} s`);
      world.killScheduler('by the scenario', downMs);
    },
  },
  {
    name: 'scheduler cut off',
    inject: async ({ world, random, say, undoAfter }) => {
      const { schedulerHost } = world;
      say('the scheduler is cut off');
      world.network.isolate(schedulerHost);
      await undoAfter(random.between(100, 30_000), () => world.network.heal(schedulerHost));
    },
  },
  {
    name: 'scheduler cut off from members',
    inject: async ({ world, random, seats, say, undoAfter }) => {
      const { schedulerHost } = world;
      const unreachableHosts = random.shuffle(seats).slice(0, random.integer(1, Math.max(1, seats.length)));
      say(`the scheduler can reach the master, but not ${unreachableHosts.join(', ')}`);
      for (const host of unreachableHosts) world.network.cut(schedulerHost, host);
      await undoAfter(random.between(100, 40_000), () => world.network.heal(schedulerHost));
    },
  },
  {
    name: 'scheduler cut off from the master',
    inject: async ({ world, random, say, undoAfter }) => {
      const isSilent = random.chance(0.5);
      say(
        `the scheduler can reach the members, but not the master${isSilent ? ', and its connection seems to work' : ''}`,
      );
      const { schedulerHost, masterHost } = world;
      if (isSilent) {
        world.network.cutOneWay(schedulerHost, masterHost);
        world.network.cutOneWay(masterHost, schedulerHost);
      } else world.network.cut(schedulerHost, masterHost);
      await undoAfter(random.between(100, 60_000), () => world.network.heal(schedulerHost));
    },
  },
  {
    name: 'scheduler paused',
    inject: async ({ world, random, say, undoAfter }) => {
      const durationMs = random.pick([random.between(10, 3_000), random.between(3_000, 60_000)]);
      say(`the scheduler is paused for ${(durationMs / 1000).toFixed(1)} s`);
      await undoAfter(durationMs, world.pauseScheduler());
    },
  },
];

const hasZooKeeper = (world: World): boolean => world.zooKeeperHost !== null;

/** Failures of ZooKeeper, which the schedulers share. */
export const ZOOKEEPER_FAULTS: readonly Fault[] = [
  {
    name: 'session lost',
    possible: hasZooKeeper,
    inject: async ({ world, random, say }) => {
      const times = random.integer(1, 3);
      say(`the active scheduler loses its session ${times} times`);
      for (let count = 0; count < times; count += 1) {
        world.expireSession();
        await world.run(random.between(1, 10_000));
      }
    },
  },
  {
    name: 'zookeeper unreachable',
    possible: hasZooKeeper,
    inject: async ({ world, random, say, undoAfter }) => {
      const durationMs = random.pick([random.between(10, 8_000), random.between(8_000, 90_000)]);
      say(`ZooKeeper is unreachable for ${(durationMs / 1000).toFixed(1)} s`);
      world.network.isolate(world.zooKeeperHost ?? '');
      await undoAfter(durationMs, () => world.network.heal(world.zooKeeperHost ?? ''));
    },
  },
  {
    name: 'leader cut off from zookeeper',
    possible: hasZooKeeper,
    inject: async ({ world, random, say, undoAfter }) => {
      const { schedulerHost } = world;
      say('the active scheduler cannot reach ZooKeeper');
      world.network.cut(schedulerHost, world.zooKeeperHost ?? '');
      await undoAfter(random.between(100, 40_000), () => world.network.heal(schedulerHost));
    },
  },
  {
    name: 'paused before an order is sent',
    possible: hasZooKeeper,
    inject: async ({ world, random, storage, host, say }) => {
      // The pause exceeds the session timeout, so another scheduler takes over and sends orders in the meantime.
      const downMs = random.between(13_000, 40_000);
      const seconds = (downMs / 1000).toFixed(1);
      say(
        `the scheduler will be paused for ${seconds} s after it has signed its next order and before it sends it`,
      );
      world.planCrash({ kind: 'any order', nth: 1, when: 'held', downMs });
      // Either of the following events makes the scheduler send an order.
      if (storage === 'sandbox' || random.chance(0.5)) {
        say('an operator requests that all members are defragmented');
        world.send({ kind: 'defragment', slot: null, by: 'operator', force: false });
      } else {
        say(`the supervisor on ${host} is killed`);
        world.killSupervisor(host, { orphan: false });
      }
      await world.run(random.between(downMs, downMs + 10_000));
    },
  },
];

export const RECORD_RESTORED = 'record restored';

const RECORD_LOST = [
  'while everything runs',
  'while all hosts are down',
  'and the framework torn down',
] as const;

export const RECORD_FAULTS: readonly Fault[] = [
  { name: 'record lost', inject: loseRecord },
  {
    name: RECORD_RESTORED,
    inject: async (context) =>
      await restoreRecord(
        context,
        context.random.pick([context.random.integer(1, 5), context.random.integer(1, 50)]),
      ),
  },
];

/** Rolls the cluster record back by `saves` versions. */
export async function restoreRecord({ world, random, say }: Injection, saves: number): Promise<void> {
  say(`the record is rolled back by ${saves} versions`);
  world.rollBackRecord(saves);
  await world.run(random.between(0, 10_000));
}

export async function loseRecord({ world, random, storage, seats, say }: Injection): Promise<void> {
  // With sandbox storage, stopping the tasks would destroy the data and leave nothing to adopt.
  const picked =
    storage === 'sandbox' ? random.pick(['while everything runs'] as const) : random.pick(RECORD_LOST);
  // Keep the hosts up after a teardown. Otherwise the master would show no trace of the cluster, and the scheduler
  // would bootstrap a new one.
  const how = picked === 'while all hosts are down' && world.isTornDown ? 'while everything runs' : picked;
  say(`the record is lost ${how}`);
  // The scheduler does not adopt a cluster while its only reported tasks are on lost agents.
  await world.markWipedGone();
  world.killScheduler('together with its record', 10_000, 'all');
  if (how === 'and the framework torn down') await world.tearDown();
  if (how === 'while all hosts are down') for (const seatHost of seats) world.reboot(seatHost);
  // Let in-flight orders complete before the record is deleted.
  await world.run(5_000);
  await world.wipeRecord();
  await world.run(random.between(0, 10_000));
  for (const other of world.hosts) if (!world.isGone(other)) world.startAgent(other);
}
