import type { RecoverySpec } from '../../../src/reconcile/observation.ts';
import type { RandomStream } from '../prng.ts';
import type { World, WorldOptions } from '../world.ts';

/** An event that takes a cluster's quorum away, or that replaces its data. */
export interface Disaster {
  /** The cluster sizes that the disaster applies to. Default: 1, 3 and 5. */
  readonly sizes?: readonly number[];
  /** The properties of the world that the disaster depends on. The others are chosen at random. */
  readonly needs?: Partial<
    Pick<
      WorldOptions,
      'isArchived' | 'hasCopy' | 'hasTls' | 'isElected' | 'hosts' | 'initialSnapshot' | 'hasDefaultPings'
    >
  >;
  readonly options?: Partial<RecoverySpec>;
  /** How the disaster must end if nothing else goes wrong. */
  readonly ends: Ending | readonly Ending[];
  strike(scene: Scene): Promise<void>;
}

/**
 * - `resumed`: the old cluster serves again.
 * - `automatic`, `approved`: a new epoch serves, without or with an operator's help.
 * - `stuck`: no data is left, and the scheduler says so.
 */
export type Ending = 'resumed' | 'automatic' | 'approved' | 'stuck';

export interface Stage {
  readonly world: World;
  readonly random: RandomStream;
  /** Set if nothing goes wrong but the disaster, which may then check how long things take. */
  readonly isPlain?: true;
  say(text: string): void;
}

export interface Scene extends Stage {
  /** The hosts of the smallest possible majority. */
  readonly majority: readonly string[];
  readonly survivors: readonly string[];
}

export function sceneOf(stage: Stage): Scene {
  const { world, random } = stage;
  const hosts = random.shuffle(world.seatHosts().filter((host) => !world.isGone(host)));
  const count = Math.floor(hosts.length / 2) + 1;
  return { ...stage, majority: hosts.slice(0, count), survivors: hosts.slice(count) };
}

/** Destroys the hosts with their disks, and marks their agents gone. */
export async function destroy({ world, random, say }: Stage, hosts: readonly string[]): Promise<void> {
  say(`the disks of ${hosts.join(', ')} are lost, and the agents are marked gone`);
  const agents = hosts.map((host) => world.loseHost(host));
  await world.run(random.between(0, 3_000));
  for (const agent of agents) await world.markGone(agent);
}

export function switchOff({ world, say }: Stage, hosts: readonly string[]): void {
  say(`the power fails on ${hosts.join(', ')}`);
  for (const host of hosts) world.reboot(host);
}

export function switchOn({ world, say }: Stage, hosts: readonly string[]): void {
  say(`the power returns on ${hosts.join(', ')}`);
  for (const host of hosts) if (!world.isGone(host)) world.startAgent(host);
}

/** Repairs network and archive, switches all hosts on, and reinstalls those that were destroyed or marked gone. */
export function replaceHardware({ world, say }: Stage): void {
  say('the hosts and the network are repaired');
  void world.markWipedGone();
  world.network.healAll();
  world.archive?.heal();
  for (const host of world.hosts) {
    if (world.isMarkedGone(host)) world.loseHost(host);
    world.suspectData(host, false);
    world.rebuild(host);
    void world.reactivate(host);
  }
}

/** Cuts the hosts off from all other agents and from the hosts in `alsoFrom`. Clients can still reach them. */
export function separate(
  { world, say }: Stage,
  hosts: readonly string[],
  alsoFrom: readonly string[] = [],
): void {
  say(`${hosts.join(', ')} cannot reach ${['the other agents', ...alsoFrom].join(', ')}`);
  const others = [...world.hosts.filter((host) => !hosts.includes(host)), ...alsoFrom];
  for (const host of hosts) for (const other of others) world.network.cut(host, other);
}

/** The majority keeps serving clients, out of sight of Mesos and the schedulers. */
export async function partition(scene: Scene): Promise<void> {
  const { masterHost, schedulerHosts } = scene.world;
  separate(scene, scene.majority, [masterHost, ...schedulerHosts]);
}

/** Checks the condition after almost every step, so that it also catches brief states. Returns `false` on timeout. */
export async function waitFor(world: World, condition: () => boolean, limitMs: number): Promise<boolean> {
  const untilMs = world.clock.monotonicMs() + limitMs;
  while (!condition()) {
    if (world.clock.monotonicMs() >= untilMs) return false;
    await world.run(1);
  }
  return true;
}
