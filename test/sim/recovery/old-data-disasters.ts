import {
  type Disaster,
  destroy,
  type Scene,
  sceneOf,
  separate,
  switchOff,
  switchOn,
  waitFor,
} from './disaster.ts';
import { createOperator, PATIENCE_MS } from './operator.ts';

/* Disasters that strike while disks still hold the data of an earlier epoch. */

/** Nothing happens unasked, so that the scenario decides when the first recovery begins and what it uses. */
const ASKING = { isAutomatic: false, hasFenceCommand: false };

/** Next to an old disk, an agent has room for a second member, or lacks the CPUs, or lacks the disk space too. */
export const MEMBER_SIZES = [
  { cpus: 1, memMb: 512, diskMb: 2048 },
  { cpus: 3, memMb: 512, diskMb: 2048 },
  { cpus: 3, memMb: 512, diskMb: 15_000 },
] as const;

export const OLD_DATA_DISASTERS = {
  'unused-data-adopted': {
    sizes: [3],
    needs: { isArchived: true },
    options: ASKING,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random, majority, survivors, say } = scene;
      await stallArchive(scene);
      await destroy(scene, majority);
      await attendUntilRecovered(scene, 'archive');
      world.archive?.fillUp(false);
      await waitFor(world, () => world.record()?.recoveries.at(-1)?.state === 'finished', PATIENCE_MS);
      // A complication may have left no cluster to adopt, and the simulated operator never passes --bootstrap=restore.
      if (world.record()?.outage !== null) return;
      say('the record is lost while the survivor’s task is not running');
      world.killScheduler('together with its record', 3_000, 'all');
      for (const host of survivors) world.killSupervisor(host, { orphan: false });
      await world.run(random.between(500, 2_000));
      await world.wipeRecord();
      await world.run(30_000);
    },
  },
  'lost-before-backup': {
    sizes: [3],
    needs: { isArchived: true, hosts: 7 },
    options: ASKING,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random, majority } = scene;
      await stallArchive(scene);
      switchOff(scene, majority);
      await attendUntilRecovered(scene);
      // The old disks return before or after the second disaster.
      void world.clock.sleep(random.between(0, 30_000)).then(() => switchOn(scene, majority));
      await world.run(random.between(0, 15_000));
      await destroy(
        scene,
        world.seatHosts().filter((host) => !majority.includes(host)),
      );
      void world.clock.sleep(random.between(30_000, 60_000)).then(() => world.archive?.fillUp(false));
    },
  },
  'joiners-rebooted': {
    sizes: [3],
    needs: { isArchived: false, hosts: 3 },
    options: ASKING,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random, majority, survivors } = scene;
      switchOff(scene, majority);
      await attendUntilRecovered(scene);
      separate(scene, survivors);
      switchOn(scene, majority);
      await waitFor(world, () => world.record()?.seats.length === 3, PATIENCE_MS);
      await world.run(random.between(0, 2_000));
      await destroy(scene, survivors);
      for (const host of majority) await world.drain(host);
      await world.run(random.between(15_000, 30_000));
      for (const host of majority) await world.reactivate(host);
    },
  },
  'slot-taken': {
    sizes: [3],
    needs: { hosts: 4 },
    options: ASKING,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random, majority, survivors } = scene;
      // If the survivor lags, the disk that returns has writes that were not recovered.
      if (random.chance(0.5)) separate(scene, survivors);
      await world.run(random.between(0, 6_000));
      switchOff(scene, majority);
      world.network.healAll();
      await attendUntilRecovered(scene);
      const { seats = [], oldDisks = [] } = world.record() ?? {};
      const disk = oldDisks.find(({ seat }) => seats.some(({ slot }) => slot === seat.slot));
      switchOn(scene, disk === undefined ? majority : [disk.seat.host]);
      await waitFor(world, () => world.health()?.healthyVoters === 3, PATIENCE_MS);
    },
  },
  'disaster-during-recovery': {
    sizes: [3, 3, 5],
    ends: ['resumed', 'automatic', 'approved', 'stuck'],
    strike: async (scene) => {
      const { world, random, majority, say } = scene;
      if (random.chance(0.3)) await destroy(scene, majority);
      else switchOff(scene, majority);
      const moment = random.pick(['recovery', 'starting', 'serving', 'serving', 'finished']);
      const hasCome = (): boolean =>
        moment === 'recovery'
          ? world.record()?.recovery != null
          : world.record()?.recoveries.at(-1)?.state === moment;
      await attend(scene, hasCome);
      void world.clock.sleep(random.between(0, 20_000)).then(() => switchOn(scene, majority));
      await world.run(random.pick([0, random.between(0, 3_000), random.between(0, 25_000)]));
      say(`a second disaster strikes at or after the stage "${moment}"`);
      const next = sceneOf(scene);
      const hosts = random.chance(0.6) ? [...next.majority, ...next.survivors] : next.majority;
      await destroy(
        scene,
        hosts.filter((host) => !majority.includes(host)),
      );
    },
  },
} as const satisfies Readonly<Record<string, Disaster>>;

/** From now on, the acknowledged writes are only on the members' disks. */
async function stallArchive({ world, random, say }: Scene): Promise<void> {
  say('the archive has no space');
  world.archive?.fillUp(true);
  await world.run(random.between(3_000, 8_000));
}

async function attendUntilRecovered(scene: Scene, source?: 'archive'): Promise<void> {
  const { epochs } = scene.world;
  const { recoveries } = epochs;
  await attend(scene, () => epochs.recoveries > recoveries, source);
}

async function attend(scene: Scene, isOver: () => boolean, source?: 'archive'): Promise<void> {
  const operator = createOperator(scene, source);
  const attendOnce = (): boolean => {
    operator.attend();
    return isOver();
  };
  await waitFor(scene.world, attendOnce, 2 * PATIENCE_MS);
}
