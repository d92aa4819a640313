import { type Fault, ON_VOLUMES } from './fault.ts';
import type { RandomStream } from './prng.ts';
import type { World } from './world.ts';

/** Faults in which an operator resizes the cluster at a random time, even if there are too few hosts. */
export const SCALING_FAULTS: readonly Fault[] = [
  {
    name: 'size changed by command',
    inject: ({ world, random, say }) => {
      const size = anotherSize(world, random);
      say(`an operator requests ${size} members`);
      world.scale(size);
      return Promise.resolve();
    },
  },
  {
    name: 'size changed and restored',
    inject: async ({ world, random, say }) => {
      const before = world.size;
      const size = anotherSize(world, random);
      say(`an operator requests ${size} members, and then ${before} again`);
      world.scale(size);
      await world.run(random.chance(0.5) ? random.between(1, 2_000) : random.between(1, 20_000));
      world.scale(before);
    },
  },
  {
    name: 'size changed by option',
    // Wait until the cluster has formed, because adoption requires the size option to match the existing cluster.
    possible: (world) => world.record()?.epoch.phase === 'formed',
    inject: ({ world, random, say }) => {
      const size = anotherSize(world, random);
      if (world.startWithSize(size)) say(`an operator restarts the scheduler with ${size} members`);
      return Promise.resolve();
    },
  },
  {
    name: 'size reduced around the failure of a host',
    on: ON_VOLUMES,
    possible: (world) => world.size > 1,
    inject: async ({ world, random, host, say, undoAfter }) => {
      const size = random.pick([1, 3].filter((smaller) => smaller < world.size));
      say(`an operator requests ${size} members, and at about that time the power fails on ${host}`);
      const events = random.shuffle([() => world.scale(size), () => world.reboot(host)]);
      for (const event of events) {
        event();
        await world.run(random.chance(0.5) ? random.between(1, 2_000) : random.between(1, 15_000));
      }
      await undoAfter(random.between(0, 40_000), () => world.startAgent(host));
    },
  },
];

function anotherSize(world: World, random: RandomStream): number {
  return random.pick([1, 3, 5].filter((size) => size !== world.size));
}
