import type { Fault, Injection } from './fault.ts';
import type { MessageFaults } from './network.ts';

/** Failures of connections and messages. */
export const NETWORK_FAULTS: readonly Fault[] = [
  {
    name: 'agent unreachable',
    inject: async ({ world, random, host, say }) => {
      say(`the master cannot reach the agent on ${host} for longer than the timeout`);
      world.cutFromMaster(host);
      await world.run(world.unreachableTimeoutMs + random.between(2_000, 20_000));
      world.network.heal(host);
    },
  },
  {
    name: 'host cut off',
    inject: async ({ world, random, host, say }) => {
      say(`${host} is cut off for longer than the timeout`);
      world.network.isolate(host);
      await world.run(world.unreachableTimeoutMs + random.between(2_000, 20_000));
      world.network.heal(host);
    },
  },
  {
    name: 'host cut off briefly',
    inject: async ({ world, random, host, say, undoAfter }) => {
      say(`${host} is cut off for a while`);
      world.network.isolate(host);
      await undoAfter(random.between(100, 20_000), () => world.network.heal(host));
    },
  },
  {
    name: 'agent restarted',
    inject: async ({ world, random, host, say }) => {
      say(`the agent process on ${host} is restarted`);
      world.stopAgent(host);
      await world.run(random.between(10, 5_000));
      world.startAgent(host);
    },
  },
  {
    name: 'members disconnected',
    inject: async ({ world, random, host, seats, say, undoAfter }) => {
      const other = random.pick(seats.length === 0 ? world.hosts : seats);
      say(`${host} and ${other} cannot reach each other`);
      world.network.cut(host, other);
      await undoAfter(random.between(100, 30_000), () => world.network.heal(host));
    },
  },
  { name: 'one-way failure', inject: muteOneWay },
  {
    name: 'connections reset',
    inject: async ({ world, random, say }) => {
      const times = random.integer(1, 8);
      say(`the scheduler's connections to the master break ${times} times`);
      for (let count = 0; count < times; count += 1) {
        world.resetConnections();
        await world.run(random.between(1, 4_000));
      }
    },
  },
  {
    name: 'unreliable messages',
    inject: async (context) => {
      startMessageFaults(context);
      await context.undoAfter(context.random.between(5_000, 60_000), () =>
        context.world.network.setMessageFaults(null),
      );
    },
  },
];

/** Messages between schedulers, master and supervisors are lost, late or delivered twice. */
export function startMessageFaults({
  world,
  random,
  say,
}: Pick<Injection, 'world' | 'random' | 'say'>): void {
  const messageFaults: MessageFaults = {
    lost: random.pick([0, 0.02, 0.1, 0.3]),
    twice: random.pick([0, 0.05, 0.2]),
    late: random.pick([0, 0.05, 0.3]),
    lateMs: random.pick([300, 3_000, 15_000]),
  };
  const parts = (['lost', 'twice', 'late'] as const).map((what) => `${messageFaults[what] * 100} % ${what}`);
  say(`message faults: ${parts.join(', ')}, with delays of up to ${messageFaults.lateMs} ms`);
  world.network.setMessageFaults(messageFaults);
}

/** Silently drops messages in one direction only, so that the connections still appear to work. */
async function muteOneWay({ world, random, host, seats, say, undoAfter }: Injection): Promise<void> {
  const { schedulerHost, masterHost } = world;
  const all = seats.length === 0 ? world.hosts : seats;
  const [from, to] = random.pick<readonly [string, readonly string[]]>([
    [schedulerHost, all],
    [schedulerHost, [host]],
    [schedulerHost, [masterHost]],
    [masterHost, [schedulerHost]],
    [masterHost, [host]],
    [host, [schedulerHost]],
    [host, [masterHost]],
    [host, world.hosts.filter((other) => other !== host)],
  ]);
  say(`messages from ${from} do not reach ${to.join(', ')}`);
  for (const target of to) world.network.cutOneWay(from, target);
  await undoAfter(random.between(100, 40_000), () => {
    for (const target of to) world.network.heal(target);
  });
}
