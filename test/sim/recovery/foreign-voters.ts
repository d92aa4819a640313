import { assert } from '../../../src/base/assert.ts';
import { LEDGER_PREFIX } from '../ledger.ts';
import type { EtcdProcess, ModelEtcdClient } from '../model-etcd.ts';
import { isHealthy } from '../settling.ts';
import { FOREIGN_NETWORK } from '../sim-config.ts';
import type { World } from '../world.ts';
import { type Disaster, destroy, type Scene, sceneOf, separate } from './disaster.ts';
import { createOperator, PATIENCE_MS } from './operator.ts';

/* Disasters in a cluster to which an operator has added voters by hand, as for a move to other hosts. */

/** No loss is too large, so only the voters themselves keep a new epoch from starting unasked. */
const ANY_LOSS = { maxLossMs: 3_600_000 };
const never = new AbortController().signal;

export const FOREIGN_VOTER_DISASTERS = {
  'foreign-voters-cut-off': {
    sizes: [1, 1, 3],
    options: ANY_LOSS,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random } = scene;
      const hosts = await addVoters(scene, world.size + random.pick([0, 1, 1]));
      // Otherwise no scheduler sees a quorum that lists them.
      if (random.chance(0.7)) await showToScheduler(scene);
      separate(scene, hosts);
      world.startScheduler();
      await world.run(random.between(3_000, 20_000));
      if (random.chance(0.5)) world.killScheduler('during the outage', 3_000, 'all');
      void tendVoters(world);
    },
  },
  'foreign-voters-survive': {
    sizes: [1, 3, 3],
    needs: { isArchived: true },
    options: ANY_LOSS,
    ends: 'approved',
    strike: async (scene) => {
      const { world, random } = scene;
      const count = random.integer(1, 2);
      await addVoters(scene, count);
      await showToScheduler(scene);
      await destroy(scene, count === 1 ? sceneOf(scene).majority : world.seatHosts());
      void tendVoters(world);
    },
  },
} satisfies Record<string, Disaster>;

async function awaitHealth(scene: Scene): Promise<void> {
  const operator = createOperator(scene);
  const isReady = (): boolean => {
    operator.attend();
    operator.tidyUp();
    return isHealthy(scene.world);
  };
  await scene.world.runUntil('voters can be added', isReady, 15 * PATIENCE_MS);
}

const foreignOf = ({ etcd }: World): readonly EtcdProcess[] =>
  [...etcd.running].filter(({ host }) => host.startsWith(FOREIGN_NETWORK));

const clientOf = ({ etcd }: World, { host, commandLine }: EtcdProcess): ModelEtcdClient =>
  etcd.connect(host, `http://${host}:${commandLine.clientPort}`);

/** Returns the hosts of the new voters. The schedulers stay stopped, because they remove a voter that has not started. */
async function addVoters(scene: Scene, count: number): Promise<readonly string[]> {
  const { world, say } = scene;
  await awaitHealth(scene);
  world.killScheduler('while voters are added', 5 * PATIENCE_MS, 'all');
  const hosts = Array.from({ length: count }, (_, at) => `${FOREIGN_NETWORK}${at + 1}`);
  for (const host of hosts) {
    // etcd adds a member only after all voters have been connected for five seconds.
    await world.run(5_500);
    say(`an operator adds a voter on ${host} by hand`);
    await world.clock.during(addVoter(world, host, `other-${host}`));
    const serves = (): boolean => foreignOf(world).some((one) => one.host === host && one.serving);
    await world.runUntil('the voter serves', serves, PATIENCE_MS);
  }
  // The supervisors' lists must show that the last voter has started.
  await world.run(3_000);
  return hosts;
}

async function showToScheduler({ world }: Scene): Promise<void> {
  world.startScheduler();
  const isSeen = (): boolean => (world.health()?.voters ?? 0) > world.size;
  await world.runUntil('status counts the voters', isSeen, PATIENCE_MS);
}

async function addVoter(world: World, host: string, name: string): Promise<void> {
  const leader = [...world.etcd.running].find(({ node }) => node?.role === 'leader');
  assert(leader !== undefined, 'a healthy cluster has a leader');
  const [peerUrl, clientUrl] = [`http://${host}:2380`, `http://${host}:2379`];
  await clientOf(world, leader).memberAddVoter(peerUrl, never);
  const { applied, clusterId } = leader.data;
  // etcd refuses to join through a member that does not list it yet.
  while ([...world.etcd.running].some(({ data }) => data.clusterId === clusterId && data.applied < applied))
    await world.clock.sleep(10);
  const members = [...leader.data.members.values()];
  const flags = {
    name,
    'data-dir': '/etcd',
    'initial-advertise-peer-urls': peerUrl,
    'listen-peer-urls': peerUrl,
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'initial-cluster': members.map((one) => `${one.name || name}=${one.peerUrl}`).join(','),
    'initial-cluster-state': 'existing',
  };
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  await world.etcd
    .processes(host)
    .start({ command: `/etcd-${leader.version}/etcd`, args, cwd: '/', env: {} });
}

/** A client writes to these voters. If the scheduler sees their cluster serve again, the operator removes them. */
async function tendVoters(world: World): Promise<void> {
  for (let count = 0; !world.ended; count += 1) {
    await world.clock.sleep(1_000);
    const [voter] = foreignOf(world);
    if (voter === undefined) return;
    const client = clientOf(world, voter);
    await client.put(`${LEDGER_PREFIX}foreign-${count}`, 'value', never).catch(() => undefined);
    if (count > REMOVAL_AFTER_WRITES && world.record()?.outage === null)
      await client.memberRemove(voter.data.memberId, never).catch(() => undefined);
    client.close();
  }
}
const REMOVAL_AFTER_WRITES = 20;
