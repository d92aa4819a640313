import { type Disaster, partition, type Scene, switchOff, waitFor } from './disaster.ts';
import { PATIENCE_MS } from './operator.ts';

const WITH_SURVIVORS = [3, 3, 5];
const DEFAULT_PINGS = { hasDefaultPings: true };
const CHECKED = { hasPowerCheck: true };
const CHECKED_AND_FENCED = { ...CHECKED, hasFenceCommand: true };

/** Disasters in which the scheduler cannot tell dead hosts from a partition by their silence. */
export const SILENT_HOST_DISASTERS = {
  'power-fails': { sizes: WITH_SURVIVORS, options: CHECKED, ends: 'automatic', strike: cutPower },
  'power-fails-default-pings': {
    sizes: [3],
    needs: DEFAULT_PINGS,
    options: CHECKED,
    ends: 'automatic',
    strike: cutPower,
  },
  'power-check-slow': {
    sizes: WITH_SURVIVORS,
    options: CHECKED_AND_FENCED,
    ends: 'approved',
    strike: async (scene) => {
      scene.world.recoveryFaults.slowPowerChecks = Number.POSITIVE_INFINITY;
      await cutPower(scene);
    },
  },
  'power-check-unsure': {
    sizes: WITH_SURVIVORS,
    options: CHECKED_AND_FENCED,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      scene.world.recoveryFaults.unsurePowerChecks = scene.random.pick([1, 4, Number.POSITIVE_INFINITY]);
      await cutPower(scene);
    },
  },
  'partition-not-fenced': {
    options: { hasFenceCommand: true },
    ends: 'resumed',
    strike: async (scene) => {
      await partition(scene);
      await scene.world.run(PATIENCE_MS);
      scene.world.network.healAll();
    },
  },
  'partition-then-power-fails': {
    sizes: WITH_SURVIVORS,
    options: CHECKED_AND_FENCED,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      await partition(scene);
      await scene.world.run(scene.random.between(0, 30_000));
      await cutPower(scene);
    },
  },
  'partition-default-pings': {
    sizes: [3],
    needs: DEFAULT_PINGS,
    options: CHECKED_AND_FENCED,
    ends: 'approved',
    strike: partition,
  },
  'false-host-off': {
    sizes: WITH_SURVIVORS,
    // While the recovery waits for agents, the old cluster acknowledges writes far beyond the bound.
    options: { hasFenceCommand: false, awaitsNewAgents: true },
    ends: ['approved', 'resumed'],
    strike: async (scene) => {
      const { world, random, say } = scene;
      await partition(scene);
      await world.run(random.between(15_000, 25_000));
      say('an operator confirms that the hosts are off although their members are running');
      const members = world.outlook()?.members.filter(({ fate }) => fate === 'unreachable') ?? [];
      const hostsOff = members.map(({ hostname }) => hostname);
      const approval = { by: 'operator', outage: null, source: null, mayDropAuthentication: false };
      world.send({ kind: 'recover', ...approval, hostsOff });
      await waitFor(world, () => world.epochs.recoveries > 0, PATIENCE_MS);
      await world.run(random.between(0, 10_000));
      world.network.healAll();
    },
  },
} as const satisfies Readonly<Record<string, Disaster>>;

async function cutPower(scene: Scene): Promise<void> {
  switchOff(scene, scene.majority);
}
