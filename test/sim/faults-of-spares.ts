import type { Fault } from './fault.ts';
import type { PeerPort } from './model-peer-ports.ts';

/** Agents that are a poor place for a new member. */
export const SPARE_FAULTS: readonly Fault[] = [
  {
    name: 'peer port drops packets',
    inject: async ({ world, random, host, seats, say }) => {
      const spares = random.shuffle(world.hosts.filter((other) => !seats.includes(other)));
      const closed = spares.slice(0, random.integer(1, 2));
      const port = random.pick<PeerPort>([{ kind: 'drops-incoming' }, { kind: 'drops-all' }]);
      say(`maintenance of ${host} is announced, while the peer port of ${closed.join(' and ')} ${port.kind}`);

      for (const spare of closed) world.etcd.peerPorts.set(spare, port);
      await world.announceMaintenance([{ host, inMs: 60_000 }]);
      await world.run(random.between(10_000, 150_000));
      for (const spare of closed) world.etcd.peerPorts.set(spare, { kind: 'open' });
    },
  },
  {
    name: 'maintenance of every agent',
    inject: async ({ world, random, say }) => {
      const order = random.shuffle(world.hosts);
      const apartMs = random.pick([0, 20_000, 3_600_000]);
      const durationMs = random.pick([15_000, 1_800_000, null]);
      say(`maintenance of ${order.join(', ')} is announced, ${apartMs / 1000} s apart`);

      await world.announceMaintenance(order.map((host, at) => ({ host, inMs: at * apartMs, durationMs })));
      await world.run(random.between(0, 90_000));
    },
  },
];
