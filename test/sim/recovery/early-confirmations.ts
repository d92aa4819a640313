import { assert } from '../../../src/base/assert.ts';
import { type Disaster, type Scene, separate, waitFor } from './disaster.ts';

/** Mesos needs at least this long to give a host up, with its default pings. */
const MESOS_NOTICES_MS = 75_000;
const TEN_ELECTIONS_MS = 10_000;

/** Nothing but the operator and a survivor can speak for a host before Mesos does. */
const SLOW_MESOS = {
  sizes: [3, 3, 5],
  needs: { hasDefaultPings: true },
  options: { hasFenceCommand: false, hasPowerCheck: false, reseedTimeoutMs: 240_000 },
} as const;

/** Disasters in which an operator confirms hosts as off before Mesos has missed them, rightly or not (rule H15). */
export const EARLY_CONFIRMATION_DISASTERS = {
  'confirmed-at-once': { ...SLOW_MESOS, ends: 'approved', strike: confirmDeadHosts },
  'partition-confirmed-at-once': { ...SLOW_MESOS, ends: 'approved', strike: confirmLivingHosts },
  'blind-scheduler': { ...SLOW_MESOS, ends: 'resumed', strike: confirmWithoutWitness },
} as const satisfies Readonly<Record<string, Disaster>>;

async function confirmDeadHosts(scene: Scene): Promise<void> {
  const { world, random, say, majority } = scene;
  const { clock } = world;
  const seats = new Set(world.record()?.seats.map(({ id }) => id));
  const cutAtMs = clock.monotonicMs();
  say(`the power fails on ${majority.join(', ')}, and no packet tells anybody`);
  for (const host of majority) world.cutPowerSilently(host);

  const isAccepted = await keepConfirming(scene, majority, 30_000);
  const tookMs = clock.monotonicMs() - cutAtMs;
  if (scene.isPlain !== true) return;

  assert(isAccepted, 'H15 violated: the confirmation waits for Mesos, although a survivor has no leader');
  assert(tookMs >= TEN_ELECTIONS_MS, `H15 violated: the confirmation counts after only ${tookMs} ms`);

  const isServing = (): boolean =>
    ['serving', 'finished'].includes(world.record()?.recoveries.at(-1)?.state ?? '');
  const hasServed = await waitFor(world, isServing, cutAtMs + MESOS_NOTICES_MS - clock.monotonicMs());
  assert(hasServed, 'H15 violated: the recovery waits for Mesos');

  // The members that did not become founders are placed after the new epoch has begun, maybe by another scheduler.
  if (random.chance(0.3)) world.killScheduler('by the scenario', 1_000);
  await world.run(15_000);
  const misplaced = world.record()?.seats.find(({ id, host }) => !seats.has(id) && majority.includes(host));
  assert(misplaced === undefined, `H15 violated: ${misplaced?.host} gets a seat although it is off`);
}

/** The survivor cannot tell this from dead hosts. The checks of each epoch judge what the false confirmation costs. */
async function confirmLivingHosts(scene: Scene): Promise<void> {
  const { world, random, majority } = scene;
  // Only Mesos and the clients still reach the majority.
  separate(scene, majority, world.schedulerHosts);

  await keepConfirming(scene, majority, 30_000);
  await waitFor(world, () => world.epochs.recoveries > 0, 30_000);
  await world.run(random.between(0, 10_000));
  world.network.healAll();
}

/** The scheduler loses sight of all members or of a majority, which go on serving. */
async function confirmWithoutWitness(scene: Scene): Promise<void> {
  const { world, random, say, majority, survivors } = scene;
  const unseen = random.chance(0.5) ? majority : [...majority, ...survivors];
  say(`the schedulers cannot reach ${unseen.join(', ')}`);
  for (const host of unseen) for (const other of world.schedulerHosts) world.network.cut(host, other);

  const isAccepted = await keepConfirming(scene, unseen, 40_000);
  assert(!isAccepted || scene.isPlain !== true, 'H15 violated: a confirmation counts without a witness');
  world.network.healAll();
}

/** Repeats `recover --host-off` every second. Returns whether the scheduler has accepted it within the limit. */
async function keepConfirming({ world }: Scene, hosts: readonly string[], limitMs: number): Promise<boolean> {
  const approval = { by: 'operator', outage: null, source: null, mayDropAuthentication: false };
  const hostsOff = hosts.map(world.hostnameOf);
  const answers = new Set<string>();
  for (let waitedMs = 0; waitedMs < limitMs && !answers.has('done'); waitedMs += 1_000) {
    world.send({ kind: 'recover', ...approval, hostsOff }, ({ outcome }) => answers.add(outcome));
    await world.run(1_000);
  }
  return answers.has('done');
}
