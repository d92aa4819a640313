import { assert } from '../../src/base/assert.ts';
import { askForSizes, MIB, OVERSIZED_DISK_MB } from './faults-of-quotas.ts';
import { fillWithHistory, fillWithLiveData } from './faults-of-space.ts';
import { noObstacles, type Obstacles } from './liveness-check.ts';
import { hasAlarm } from './model-store.ts';
import type { Chance } from './prng.ts';
import { destroy, type Stage, switchOff, waitFor } from './recovery/disaster.ts';
import { awaitLiveness, formCluster, settle } from './settling.ts';
import { simEtcdOptions } from './sim-config.ts';
import type { World, WorldOptions } from './world.ts';

/*
 * The scenario `obstacles`. Troubles come together, and nobody repairs them until the cluster has done what it can with
 * the hosts that it has (rules H13 and H14).
 */

type Trouble = (stage: Stage, obstacles: Obstacles) => Promise<void>;

const MINUTE_MS = 60_000;
const LOG_MB = 512;
const DEFAULT_WAITS = { unreachableTimeoutMs: 20 * MINUTE_MS, silenceTimeoutMs: 5 * MINUTE_MS };

/** Consecutive seeds take these in turn. */
const MAIN_TROUBLES: readonly Trouble[] = [
  silenceHost,
  outgrowQuota,
  lowerQuota,
  fillDuringUpdate,
  shrinkToTheLiving,
  closePeerPort,
  scheduleFleet,
];
const SIDE_TROUBLES: readonly Trouble[] = [closePeerPort, scheduleFleet, loseHost, killScheduler];

export function obstaclesScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const random = chance.stream('obstacles');
  const main = MAIN_TROUBLES[seed % MAIN_TROUBLES.length];
  assert(main !== undefined, 'a seed is not negative');

  // The short wait is only for a single member outside a maintenance window.
  const hasDefaultWaits = main === silenceHost;
  const isAlone = hasDefaultWaits || main === fillDuringUpdate;
  const sides = isAlone ? [closePeerPort] : SIDE_TROUBLES.filter((side) => side !== main);
  const troubles = random.shuffle([main, ...sides.filter(() => random.chance(0.4))]);
  const size = main === shrinkToTheLiving ? 5 : random.pick([3, 3, 5]);
  const quotaMb = main === lowerQuota || main === fillDuringUpdate ? 32 : 16;
  // With three CPUs, an agent has room for one member.
  const resources = { cpus: random.pick([1, 3]), memMb: 512, ...diskFor(quotaMb) };
  const spec = {
    resources,
    etcd: simEtcdOptions({ quotaBytes: quotaMb * MIB }),
    ...(hasDefaultWaits && DEFAULT_WAITS),
  };

  const play = async (stage: Stage): Promise<void> => {
    const { world } = stage;
    const obstacles = noObstacles();
    await formCluster(world, 3_000);
    for (const trouble of troubles) {
      await trouble(stage, obstacles);
      await world.run(random.pick([0, random.between(0, 20_000)]));
    }
    await awaitLiveness(stage, obstacles);
    checkVolumes(world);

    stage.say('the obstacles are removed');
    for (const host of obstacles.firewalled) world.etcd.peerPorts.set(host, { kind: 'open' });
    for (const host of world.hosts.filter(world.isGone)) world.rebuild(host);
    if (main === outgrowQuota) askForSizes(stage, 24, diskFor(quotaMb));
    await settle(stage, { idleMs: 3_000 });
  };
  return { world: { size, hosts: size + random.integer(0, 2), latencyMs: 1, spec }, play };
}

/** What `init` chooses for a quota. */
const diskFor = (quotaMb: number): { readonly diskMb: number } => ({ diskMb: LOG_MB + 3 * quotaMb });

/** Returns hosts whose members may die, such that a majority lives. */
function victimsOf({ world, random }: Stage, { off }: Obstacles): string[] {
  const dead = world.hosts.filter((host) => world.isGone(host) || off.includes(host));
  const seats = world.seatHosts().filter((host) => !dead.includes(host) && world.canLose(host));
  return random.shuffle([...new Set(seats)]).slice(0, Math.max(0, (world.size - 1) / 2 - dead.length));
}

async function silenceHost(stage: Stage, obstacles: Obstacles): Promise<void> {
  const [host] = victimsOf(stage, obstacles);
  if (host === undefined) return;

  obstacles.off.push(host);
  switchOff(stage, [host]);
  await stage.world.run(1_000);
}

async function loseHost(stage: Stage, obstacles: Obstacles): Promise<void> {
  const [host] = victimsOf(stage, obstacles);
  if (host !== undefined && stage.random.chance(0.5)) await destroy(stage, [host]);
  else await silenceHost(stage, obstacles);
}

async function shrinkToTheLiving(stage: Stage, obstacles: Obstacles): Promise<void> {
  await loseHost(stage, obstacles);
  await loseHost(stage, obstacles);

  stage.say('an operator wants 3 members');
  stage.world.startWithSize(3);
}

async function closePeerPort(stage: Stage, obstacles: Obstacles): Promise<void> {
  const { world, random, say } = stage;
  const [spare] = random.shuffle(world.hosts.filter((host) => !world.seatHosts().includes(host)));
  if (spare === undefined || world.isGone(spare)) return;

  const kind = random.pick(['drops-incoming', 'drops-all'] as const);
  say(`the peer port of ${spare} ${kind}`);
  world.etcd.peerPorts.set(spare, { kind });
  obstacles.firewalled.push(spare);
  await world.run(1_000);
}

async function scheduleFleet({ world, random, say }: Stage, { schedule }: Obstacles): Promise<void> {
  schedule.push(...random.shuffle(world.hosts));
  say(`maintenance of ${schedule.join(', ')} is announced, an hour apart`);
  const windows = schedule.map((host, at) => ({ host, inMs: (at + 1) * 60 * MINUTE_MS }));
  await world.announceMaintenance(windows.map((window) => ({ ...window, durationMs: 30 * MINUTE_MS })));
}

async function killScheduler({ world, random }: Stage): Promise<void> {
  world.killScheduler('at a random time', random.between(100, 10_000), 'all');
  await world.run(1_000);
}

/** The database is full, and the operator raises the quota and the disk together, as the manual says. */
async function outgrowQuota(stage: Stage): Promise<void> {
  const { world, random } = stage;
  await fillWithLiveData(stage, 24);
  await world.run(random.between(0, 30_000));

  // 19,800 MiB fit on an agent, but not beside the old volume.
  const diskMb = random.pick([704, 19_800, OVERSIZED_DISK_MB]);
  askForSizes(stage, 64, { diskMb });
}

/** Meanwhile a task may end, whose relaunch could bring the new quota too. */
async function lowerQuota(stage: Stage, obstacles: Obstacles): Promise<void> {
  const { world, random } = stage;
  await fillWithLiveData(stage, 18);
  askForSizes(stage, 16, diskFor(16));
  await world.run(random.between(2_000, 10_000));

  const [host] = victimsOf(stage, obstacles);
  if (host !== undefined && random.chance(0.5)) world.killSupervisor(host, { orphan: false });
  const hasStopped = await waitFor(world, () => isFull(world), 45_000);
  assert(!hasStopped, 'H13 violated: a smaller quota has stopped the writes');
}

/** The data fits the smaller quota when the update begins, but not for long. */
async function fillDuringUpdate(stage: Stage): Promise<void> {
  const { world } = stage;
  const updated = (): number =>
    [...world.etcd.running].filter(({ commandLine }) => commandLine.quotaBytes === 16 * MIB).length;
  askForSizes(stage, 16, diskFor(16));
  if (!(await waitFor(world, () => updated() > 0, MINUTE_MS))) return;

  await fillWithHistory(stage);
  const count = updated();
  const isStopped = world.record()?.rollout?.step != null && isFull(world);

  // The scheduler clears the alarm by itself, and after a defragmentation the data fits again.
  await world.run(20_000);
  world.send({ kind: 'defragment', slot: null, by: 'operator', force: false });
  await world.run(MINUTE_MS);
  assert(!isStopped || updated() <= count, 'H13 violated: an update has gone on after an alarm');
}

function isFull({ etcd }: World): boolean {
  return [...etcd.running].some(({ data }) => hasAlarm(data.store, 'NOSPACE'));
}

/** A volume must hold the log and two copies of the largest database that its quota allows. */
function checkVolumes(world: World): void {
  for (const { host, commandLine } of world.etcd.running) {
    const seat = world
      .record()
      ?.seats.find((one) => one.host === host && one.ports.client === commandLine.clientPort);
    const neededMb = LOG_MB + (2 * commandLine.quotaBytes) / MIB;
    const hasRoom = seat === undefined || seat.resources.diskMb >= neededMb;
    assert(hasRoom, `H13 violated: the quota on ${host} is too large for its volume`);
  }
}
