import { assert } from '../../src/base/assert.ts';
import { YEAR_MS } from '../../src/base/duration.ts';
import type { Chance } from './prng.ts';
import { type Stage, switchOff, switchOn } from './recovery/disaster.ts';
import { createOperator } from './recovery/operator.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy, settle } from './settling.ts';
import { type SimOptions, simEtcdOptions } from './sim-config.ts';
import type { Sickness } from './sim-member.ts';
import type { WorldOptions } from './world.ts';

/* The scenario `cure`. No disk is lost, so the right change must heal the cluster with every write (rule H7). */

const AILMENTS: readonly ((stage: Stage) => Promise<void>)[] = [
  (stage) =>
    crashUntil(stage, ({ limitMb }) => limitMb < 600, { resources: { cpus: 1, memMb: 1024, diskMb: 2048 } }),
  (stage) =>
    crashUntil(stage, ({ launch }) => launch.etcd.snapshotCount > 5_000, {
      etcd: simEtcdOptions({ snapshotCount: 5_000 }),
    }),
  takeFlagBack,
  (stage) => renumber(stage, true),
  (stage) => renumber(stage, false),
  harmWhileDown,
];

export function cureScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const random = chance.stream('cure');
  // Consecutive seeds take the ailments in turn.
  const ailment = AILMENTS[seed % AILMENTS.length];
  const size = Math.max(random.pick([1, 3, 3, 3, 5]), ailment === harmWhileDown ? 3 : 1);
  const hasTls = random.chance(0.5);
  const spec = { tls: { isRequired: hasTls, lifetimeMs: YEAR_MS } };
  const play = async (stage: Stage): Promise<void> => {
    await formCluster(stage.world, 3_000);
    await ailment?.(stage);
    await settle(stage, { idleMs: 3_000 });
    const losses = stage.world.record()?.recoveries.flatMap(({ result }) => result?.loss.kind ?? []);
    assert(
      losses?.every((kind) => kind === 'complete') === true,
      'H7 violated: a recovery has left out a disk',
    );
  };
  return {
    world: { size, hosts: 2 * size, latencyMs: 1, hasTls, isArchived: random.chance(0.5), spec },
    play,
  };
}

/** Some or all members crash. The operator may be so late that a replacement or a recovery has begun. */
async function crashUntil(
  { world, random, say }: Stage,
  isSick: (member: Parameters<Sickness>[0]) => boolean,
  cure: SimOptions,
): Promise<void> {
  const seats = random.shuffle(world.record()?.seats ?? []).slice(random.integer(0, world.size - 1));
  const slots = seats.map(({ slot }) => slot);
  const victim = random.pick(['etcd', 'task'] as const);
  say(`the ${victim} of ${slots.join(', ')} is killed at every start`);
  world.setSickness((member) => (slots.includes(member.launch.slot) && isSick(member) ? victim : null));
  for (const { host } of seats) world.killEtcd(host);
  await world.run(random.between(1_000, 100_000));
  world.startWith(cure);
  await world.run(random.between(500, 3_000));
  if (random.chance(0.3)) world.killScheduler('during the cure', 100);
  await world.runUntil('the new options heal the cluster', () => isHealthy(world), HEALTHY_WITHIN_MS);
}

/** A flag makes etcd crash. It must not spread to a member whose task ends meanwhile. */
async function takeFlagBack({ world, random }: Stage): Promise<void> {
  world.setSickness(({ launch }) => (launch.etcd.flags === undefined ? null : 'etcd'));
  world.startWith({ etcd: simEtcdOptions({ flags: '--auth-token=jwt' }) });
  const affected = () => world.record()?.seats.filter(({ pinned }) => pinned.etcd.flags !== undefined) ?? [];
  await world.run(3_000);
  if (world.size === 1) world.forceUpdate();
  await world.runUntil('a member has the flag', () => affected().length > 0, HEALTHY_WITHIN_MS);
  await world.run(random.between(0, 10_000));
  world.killSupervisor(random.pick(world.seatHosts()), { orphan: false });
  await world.run(30_000);
  assert(affected().length === 1, 'H7 violated: a flag that makes etcd crash has reached a second member');
  world.startWith({ etcd: simEtcdOptions() });
  await world.runUntil('the old options heal the cluster', () => isHealthy(world), HEALTHY_WITHIN_MS);
}

/** A harmful change is made while tasks are down. More members go down afterwards, for reasons of their own. */
async function harmWhileDown({ world, random, say }: Stage): Promise<void> {
  const [first] = world.record()?.seats ?? [];
  assert(first !== undefined, 'the cluster has a member');
  const [{ etcd }, { resources }] = [first.pinned, first];
  const isFlag = random.chance(0.5);
  const harmed = new Set<string>();
  world.setSickness(({ launch }) => {
    const seat = world.record()?.seats.find(({ id }) => id === launch.seat);
    if (launch.etcd.flags === undefined && seat?.resources.memMb === resources.memMb) return null;
    harmed.add(launch.slot);
    return isFlag ? 'etcd' : 'task';
  });
  const hosts = random.shuffle(world.seatHosts());
  const smaller = { ...resources, memMb: resources.memMb - 64 };
  world.startWith(isFlag ? { etcd: { ...etcd, flags: '--auth-token=jwt' } } : { resources: smaller });
  for (const host of random.pick([hosts.slice(0, 1), hosts])) world.killSupervisor(host, { orphan: false });
  await world.runUntil('a member has the change', () => harmed.size > 0, HEALTHY_WITHIN_MS);
  await world.run(random.between(3_000, 20_000));
  const others = hosts.slice(random.integer(1, hosts.length));
  const endsTasks = random.chance(0.5);
  say(`${endsTasks ? 'the tasks end' : 'etcd crashes a few times'} on ${others.join(', ')}`);
  for (let times = endsTasks ? 1 : 4; times > 0; times -= 1) {
    for (const host of others)
      if (endsTasks) world.killSupervisor(host, { orphan: false });
      else world.killEtcd(host);
    await world.run(1_500);
  }
  await world.run(30_000);
  assert(harmed.size === 1, 'H7 violated: a change that crashes a member has reached a second one');
  world.startWith({ etcd, resources });
  await world.runUntil('the old options heal the cluster', () => isHealthy(world), HEALTHY_WITHIN_MS);
}

/** After a power cut, some or all hosts get new addresses, or each other's. */
async function renumber(stage: Stage, keepsIds: boolean): Promise<void> {
  const { world, random, say } = stage;
  const used = random.shuffle(world.seatHosts());
  const spare = world.hosts.filter((host) => !used.includes(host));
  const moved = used.slice(random.pick([0, random.integer(0, world.size - 1)]));
  const isAmongThemselves = moved.length > 1 && random.chance(0.3);
  const off = [...(random.chance(0.5) ? used : moved), ...spare];
  switchOff(stage, off);
  await world.run(random.between(13_000, 18_000));
  for (const [at, host] of moved.entries()) {
    const other = isAmongThemselves ? moved[at + 1] : spare[at];
    if (other === undefined) continue;
    say(`${host} and ${other} swap their addresses`);
    world.swapAddresses(host, other, keepsIds);
  }
  for (const host of random.shuffle(off)) {
    switchOn(stage, [host]);
    await world.run(random.between(0, 1_000));
  }
  const operator = createOperator(stage);
  const isHealed = (): boolean => {
    operator.attend();
    return isHealthy(world);
  };
  await world.runUntil('the cluster is healthy at its new addresses', isHealed, HEALTHY_WITHIN_MS);
}
