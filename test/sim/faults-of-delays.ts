import { type Fault, ON_VOLUMES } from './fault.ts';
import { LAUNCH_TIMEOUT_MS } from './sim-config.ts';

/** Failures in which nothing ends and no error is reported. Things only take long, or never finish. */
export const DELAY_FAULTS: readonly Fault[] = [
  {
    name: 'hung disk',
    inject: async ({ world, random, host, say, undoAfter }) => {
      // After a long time, the member is replaced before its disk responds again.
      const durationMs = random.pick([random.between(1_000, 20_000), random.between(20_000, 60_000)]);
      say(`the disk of etcd's log on ${host} hangs for ${Math.round(durationMs / 1000)} s`);
      await undoAfter(durationMs, world.etcd.hangDisk(host));
    },
  },
  {
    name: 'hung disk, and another member is to be stopped',
    inject: async ({ world, random, host, say }) => {
      say(`the disk of etcd's log on ${host} hangs, and an operator restarts another member`);
      const release = world.etcd.hangDisk(host);
      await world.run(random.between(0, 20_000));
      const other = world.record()?.seats.find((seat) => seat.host !== host && seat.storage !== 'sandbox');
      if (other !== undefined)
        world.send({ kind: 'pod', verb: 'restart', slot: other.slot, by: 'operator', force: false });
      await world.run(random.between(1_000, 10_000));
      release();
    },
  },
  {
    name: 'slow launch',
    on: ON_VOLUMES,
    inject: async ({ world, random, host, say }) => {
      const downloadMs = random.between(1_000, LAUNCH_TIMEOUT_MS - 10_000);
      say(
        `the supervisor on ${host} is killed, and the next one downloads for ${Math.round(downloadMs / 1000)} s`,
      );
      world.slowLaunch(host, downloadMs);
      world.killSupervisor(host, { orphan: false });
    },
  },
];
