import { ANYWHERE, type Fault, ON_VOLUMES } from './fault.ts';

/** Failures of processes, agents and machines. */
export const HOST_FAULTS: readonly Fault[] = [
  {
    name: 'host lost',
    losesDataOn: ANYWHERE,
    inject: async ({ world, random, host, say }) => {
      say(`${host} is lost and its agent will be marked gone`);
      const agentId = world.loseHost(host);
      await world.run(random.between(0, 20_000));
      await world.markGone(agentId);
    },
  },
  {
    name: 'agent rebuilt',
    losesDataOn: ANYWHERE,
    inject: async ({ world, random, host, say }) => {
      say(`${host} is rebuilt: a new agent with an empty disk`);
      world.loseHost(host);
      await world.run(random.between(0, 30_000));
      world.rebuild(host);
    },
  },
  {
    name: 'etcd killed',
    inject: async ({ world, host, say }) => {
      say(`etcd on ${host} is killed`);
      world.killEtcd(host);
    },
  },
  {
    name: 'supervisor killed',
    losesDataOn: ['sandbox'],
    inject: async ({ world, host, say }) => {
      say(`the supervisor on ${host} is killed`);
      world.killSupervisor(host, { orphan: false });
    },
  },
  {
    name: 'supervisor killed, etcd orphaned',
    on: ON_VOLUMES,
    inject: async ({ world, host, say }) => {
      say(`the supervisor on ${host} is killed, but its etcd keeps running`);
      world.killSupervisor(host, { orphan: true });
    },
  },
  {
    name: 'host rebooted',
    losesDataOn: ['sandbox'],
    inject: async ({ world, random, host, say }) => {
      // After a long downtime, the member is replaced before its host comes back.
      const downMs = random.chance(0.7) ? random.between(0, 20_000) : random.between(20_000, 60_000);
      say(`${host} is rebooted and keeps its disk, down for ${Math.round(downMs / 1000)} s`);
      world.reboot(host);
      await world.run(downMs);
      world.startAgent(host);
    },
  },
  {
    name: 'power failure',
    on: ON_VOLUMES,
    inject: async ({ world, random, say }) => {
      const hosts = random.shuffle(world.hosts).slice(0, random.integer(2, world.hosts.length));
      say(`the power fails on ${hosts.join(', ')}`);
      for (const host of hosts) world.reboot(host);
      await world.run(random.pick([random.between(100, 20_000), random.between(20_000, 90_000)]));
      for (const host of random.shuffle(hosts)) {
        await world.run(random.between(0, 3_000));
        if (!world.isGone(host)) world.startAgent(host);
      }
    },
  },
  {
    name: 'power failure, intact data considered damaged',
    on: ON_VOLUMES,
    inject: async ({ world, random, say, undoAfter }) => {
      say('the power fails on all hosts; because of leftover files the data is considered damaged');
      const hosts = world.hosts.filter((host) => !world.isGone(host));
      for (const host of hosts) {
        world.reboot(host);
        world.suspectData(host, true);
      }
      await world.run(random.between(100, 10_000));
      for (const host of random.shuffle(hosts)) if (!world.isGone(host)) world.startAgent(host);
      await undoAfter(random.between(5_000, 60_000), () => {
        for (const host of hosts) world.suspectData(host, false);
      });
    },
  },
  {
    name: 'disk restored',
    on: ON_VOLUMES,
    losesDataOn: ON_VOLUMES,
    inject: async ({ world, random, host, say }) => {
      say(`the disk of ${host} is restored from an older copy`);
      const restoreDisk = world.copyDisk(host);
      // Let the copy become stale. A fresh copy would still contain every acknowledged write.
      await world.run(random.between(8_000, 40_000));
      world.reboot(host);
      await world.run(random.between(100, 5_000));
      restoreDisk();
      world.startAgent(host);
    },
  },
  {
    name: 'data directory lost',
    on: ON_VOLUMES,
    losesDataOn: ON_VOLUMES,
    inject: async ({ world, random, host, say }) => {
      say(`the data directory on ${host} is lost while its power is off`);
      world.reboot(host);
      await world.run(random.between(100, 5_000));
      world.loseData(host);
      world.startAgent(host);
    },
  },
  {
    name: 'slow disk',
    inject: async ({ world, random, host, say, undoAfter }) => {
      const byMs = random.pick([50, 500, 3_000]);
      say(`every write on ${host} takes ${byMs} ms longer`);
      world.slowDisk(host, byMs);
      await undoAfter(random.between(1_000, 40_000), () => world.slowDisk(host, 0));
    },
  },
  {
    name: 'agent wiped',
    on: ON_VOLUMES,
    losesDataOn: ON_VOLUMES,
    inject: ({ world, host, say }) => {
      say(`the agent on ${host} loses its state, but its tasks keep running`);
      world.wipeAgent(host);
      return Promise.resolve();
    },
  },
];
