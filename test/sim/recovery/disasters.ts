import { sendRecoveryCommand } from '../faults-of-pods.ts';
import { applyToStore, createKeyStore, type KeyStore } from '../model-store.ts';
import type { DisasterName } from '../scenario-names.ts';
import {
  type Disaster,
  destroy,
  partition,
  type Scene,
  sceneOf,
  separate,
  switchOff,
  switchOn,
  waitFor,
} from './disaster.ts';
import { EARLY_CONFIRMATION_DISASTERS } from './early-confirmations.ts';
import { FOREIGN_VOTER_DISASTERS } from './foreign-voters.ts';
import { OLD_DATA_DISASTERS } from './old-data-disasters.ts';
import { PATIENCE_MS } from './operator.ts';
import { PLACE_DISASTERS } from './place-disasters.ts';
import { SILENT_HOST_DISASTERS } from './silent-hosts.ts';

const WITH_SURVIVORS = [3, 3, 5];
const ARCHIVED = { isArchived: true };
const NOT_ARCHIVED = { isArchived: false };
/** An operator who prefers availability accepts the loss of everything that was written during the wait. */
const AVAILABLE = { maxLossMs: 120_000 };
const FENCED = { ...AVAILABLE, hasFenceCommand: true };
const NOT_FENCED = { hasFenceCommand: false };
const SNAPSHOT_KEY = 'from the snapshot';

export const DISASTERS: Readonly<Record<DisasterName, Disaster>> = {
  ...SILENT_HOST_DISASTERS,
  ...EARLY_CONFIRMATION_DISASTERS,
  ...OLD_DATA_DISASTERS,
  ...PLACE_DISASTERS,
  ...FOREIGN_VOTER_DISASTERS,
  'disks-kept': {
    ends: 'resumed',
    strike: async (scene) => {
      const { world, random, majority } = scene;
      const hosts = random.chance(0.5) ? majority : world.seatHosts();
      switchOff(scene, hosts);
      await world.run(random.between(100, 15_000));
      switchOn(scene, hosts);
    },
  },
  'disks-lost': { sizes: WITH_SURVIVORS, ends: 'automatic', strike: destroyMajority },
  'hosts-rebuilt': {
    sizes: WITH_SURVIVORS,
    options: AVAILABLE,
    ends: 'automatic',
    strike: async ({ world, random, majority, say }) => {
      say(`${majority.join(', ')} come back as new agents with empty disks`);
      for (const host of majority) world.loseHost(host);
      await world.run(random.between(100, 15_000));
      for (const host of majority) world.rebuild(host);
    },
  },
  'data-lost': {
    sizes: WITH_SURVIVORS,
    options: AVAILABLE,
    ends: 'automatic',
    strike: async (scene) => {
      const { world, random, majority } = scene;
      switchOff(scene, majority);
      await world.run(random.between(100, 5_000));
      for (const host of majority) world.loseData(host);
      switchOn(scene, majority);
    },
  },
  'enough-logs': {
    sizes: WITH_SURVIVORS,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      const [damaged = '', ...lost] = scene.majority;
      scene.say(`etcd cannot start on ${damaged}, but its log is intact`);
      switchOff(scene, [damaged]);
      scene.world.suspectData(damaged, true);
      await destroy(scene, lost);
      switchOn(scene, [damaged]);
    },
  },
  'everything-lost': { needs: ARCHIVED, ends: 'automatic', strike: destroyAll },
  'nothing-left': { needs: NOT_ARCHIVED, ends: 'stuck', strike: destroyAll },
  'agents-drained': {
    sizes: WITH_SURVIVORS,
    ends: 'approved',
    strike: async ({ world, majority, say }) => {
      say(`${majority.join(', ')} are drained`);
      for (const host of majority) await world.drain(host);
    },
  },
  'hosts-fenced': {
    sizes: WITH_SURVIVORS,
    options: FENCED,
    ends: 'automatic',
    strike: async (scene) => {
      scene.world.recoveryFaults.failingFences = scene.random.integer(0, 2);
      switchOff(scene, scene.majority);
    },
  },
  'nobody-vouches': {
    sizes: WITH_SURVIVORS,
    options: { hasPowerCheck: false },
    ends: 'approved',
    strike: async (scene) => {
      scene.world.recoveryFaults.failingFences = Number.POSITIVE_INFINITY;
      switchOff(scene, scene.majority);
    },
  },
  'majority-returns': {
    sizes: WITH_SURVIVORS,
    options: FENCED,
    ends: ['resumed', 'automatic'],
    strike: async (scene) => {
      const { world, random, majority } = scene;
      switchOff(scene, majority);
      await waitFor(world, () => world.record()?.recovery != null, PATIENCE_MS);
      await world.run(random.pick([0, random.between(0, 3_000)]));
      switchOn(scene, majority);
    },
  },
  partition: { sizes: WITH_SURVIVORS, options: NOT_FENCED, ends: 'approved', strike: partition },
  'partition-heals': {
    options: NOT_FENCED,
    ends: 'resumed',
    strike: async (scene) => {
      await partition(scene);
      await scene.world.run(PATIENCE_MS);
      scene.world.network.healAll();
    },
  },
  'partition-fenced': { sizes: WITH_SURVIVORS, options: FENCED, ends: 'automatic', strike: partition },
  'false-vouching': {
    sizes: WITH_SURVIVORS,
    options: { ...AVAILABLE, ...NOT_FENCED },
    ends: 'automatic',
    strike: async (scene) => {
      const { world, random, majority, say } = scene;
      await partition(scene);
      await world.run(random.between(12_000, 20_000));
      say('an operator marks the agents gone although their members are running');
      for (const host of majority) await world.markGone(world.agentIdOf(host));
      await waitFor(world, () => world.epochs.recoveries > 0, PATIENCE_MS);
      await world.run(random.between(0, 10_000));
      for (const host of majority) world.loseHost(host);
    },
  },
  'agents-wiped': {
    sizes: WITH_SURVIVORS,
    options: NOT_FENCED,
    ends: 'approved',
    strike: async (scene) => {
      const { world, majority, say } = scene;
      separate(scene, majority, world.schedulerHosts);
      say('their agents lose their state, but the members keep running');
      for (const host of majority) world.wipeAgent(host);
    },
  },
  'orphans-serve': {
    sizes: WITH_SURVIVORS,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      const { world, random, majority, say } = scene;
      separate(scene, majority);
      say('their supervisors are killed and their agents drained, but etcd keeps running');
      for (const host of majority) {
        world.killSupervisor(host, { orphan: true });
        await world.drain(host);
      }
      if (random.chance(0.5)) return;

      // Only then would the scheduler act alone, if it overlooked them (rule E10).
      say('an operator takes the drained hosts for empty, and marks their agents gone');
      await world.run(random.between(1_000, 5_000));
      for (const host of majority) await world.markGone(world.agentIdOf(host));
    },
  },
  'lagging-survivor': {
    sizes: WITH_SURVIVORS,
    ends: ['automatic', 'approved'],
    strike: async (scene) => await destroyAfterLag(scene, scene.survivors),
  },
  'frozen-survivor': {
    sizes: WITH_SURVIVORS,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      const { world, random } = scene;
      const thaw = freeze(scene, scene.survivors);
      await world.run(random.between(2_000, 15_000));
      await destroyMajority(scene);
      void world.clock.sleep(random.between(0, 40_000)).then(thaw);
    },
  },
  'frozen-majority': {
    ends: 'resumed',
    strike: async (scene) => {
      const thaw = freeze(scene, scene.majority);
      await scene.world.run(scene.random.between(10_000, 45_000));
      thaw();
    },
  },
  'uneven-survivors': {
    sizes: [5],
    needs: NOT_ARCHIVED,
    ends: 'automatic',
    strike: async (scene) => await destroyAfterLag(scene, scene.survivors.slice(0, 1)),
  },
  'forked-log': { sizes: WITH_SURVIVORS, needs: ARCHIVED, ends: 'automatic', strike: forkLog },
  'corrupt-transfer': {
    sizes: WITH_SURVIVORS,
    ends: 'automatic',
    strike: async (scene) => {
      scene.world.recoveryFaults.corruptTransfers = 1;
      await destroyMajority(scene);
    },
  },
  'approval-required': {
    sizes: WITH_SURVIVORS,
    options: { isAutomatic: false },
    ends: 'approved',
    strike: destroyMajority,
  },
  'recovery-paused': {
    sizes: WITH_SURVIVORS,
    ends: 'automatic',
    strike: async (scene) => {
      sendRecoveryCommand(scene.world, 'interrupt');
      await scene.world.run(500);
      await destroyMajority(scene);
    },
  },
  'second-disaster': {
    sizes: [3],
    needs: { hosts: 7 },
    ends: 'approved',
    strike: async (scene) => {
      const { world, random } = scene;
      await destroyMajority(scene);
      await waitFor(world, () => world.record()?.recoveries.at(-1)?.state === 'finished', PATIENCE_MS);
      await world.run(random.between(3_000, 8_000));
      await destroyMajority(sceneOf(scene));
    },
  },
  'no-spare-hosts': { sizes: [3], needs: { hosts: 3 }, ends: 'automatic', strike: destroyMajority },
  authentication: {
    sizes: WITH_SURVIVORS,
    ends: ['automatic', 'approved'],
    strike: async (scene) => {
      await enableAuthentication(scene);
      await destroyMajority(scene);
    },
  },
  'authentication-not-archived': {
    needs: ARCHIVED,
    ends: 'approved',
    strike: async (scene) => {
      await enableAuthentication(scene);
      await destroyAll(scene);
    },
  },
  restore: { needs: ARCHIVED, ends: 'approved', strike: restore },
  'restore-not-archived': {
    needs: ARCHIVED,
    ends: 'resumed',
    strike: async (scene) => {
      scene.say('the archive has no space');
      scene.world.archive?.fillUp(true);
      await restore(scene);
    },
  },
  'initial-snapshot': {
    needs: { initialSnapshot: snapshotData() },
    ends: 'resumed',
    strike: async ({ world }) => {
      const lacks = [...world.etcd.running].some(
        ({ serving, data }) => serving && !data.store.values.has(SNAPSHOT_KEY),
      );
      if (lacks) throw new Error('a member lacks the data of the initial snapshot');
      world.killScheduler('to restart it with the same --initial-snapshot', 100, 'all');
    },
  },
};

async function destroyMajority(scene: Scene): Promise<void> {
  await destroy(scene, scene.majority);
}

async function destroyAll(scene: Scene): Promise<void> {
  await destroy(scene, [...scene.majority, ...scene.survivors]);
}

async function destroyAfterLag(scene: Scene, lagging: readonly string[]): Promise<void> {
  separate(scene, lagging);
  await scene.world.run(scene.random.between(4_000, 15_000));
  await destroyMajority(scene);
  for (const host of lagging) scene.world.network.heal(host);
}

function freeze({ world, random, say }: Scene, hosts: readonly string[]): () => void {
  const what = random.pick(['etcd', 'task'] as const);
  say(`the ${what} on ${hosts.join(', ')} is frozen`);
  const thaws = hosts.map((host) => world.freeze(host, what));
  return () => {
    for (const thaw of thaws) thaw();
  };
}

/** Only a deposed leader survives. Its log ends with writes that the cluster replaced with others. */
async function forkLog(scene: Scene): Promise<void> {
  const { world, random, say } = scene;
  const leader = [...world.etcd.running].find(({ node }) => node?.role === 'leader');
  if (leader === undefined) return;
  const { host, commandLine } = leader;
  separate(scene, [host]);
  say(`the leader on ${host} logs writes that it cannot commit`);
  const client = world.etcd.connect(host, `http://${host}:${commandLine.clientPort}`);
  for (let count = random.pick([1, 2, 30]); count > 0; count -= 1) {
    client.put(`uncommitted-${count}`, 'value', new AbortController().signal).catch(() => {});
  }
  await world.run(random.between(10_000, 15_000));
  await destroy(
    scene,
    world.seatHosts().filter((other) => other !== host),
  );
  world.network.heal(host);
}

/** Waits until the scheduler has noticed, because it cannot protect a setting that it has never seen. */
async function enableAuthentication({ world, random }: Scene): Promise<void> {
  world.requireUser(random.pick(['for-changes', 'always'] as const));
  await world.runUntil(
    'authentication is recorded',
    () => world.record()?.authentication === true,
    3 * PATIENCE_MS,
  );
}

async function restore({ world, random }: Scene): Promise<void> {
  const revision = await world.archivedRevision();
  await world.run(random.between(1_000, 5_000));
  const epoch = world.record()?.epoch.number ?? 1;
  const point = { epoch, target: String(revision) };
  world.send({
    kind: 'restore',
    by: 'operator',
    point,
    replaces: epoch,
    hostsOff: [],
    mayDropAuthentication: false,
  });
}

function snapshotData(): KeyStore {
  const store = createKeyStore();
  applyToStore(store, { kind: 'put', key: SNAPSHOT_KEY, value: 'value' });
  return store;
}
