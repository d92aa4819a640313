import type { RandomStream } from './prng.ts';
import type { World } from './world.ts';

/** How long the cluster is watched after the loss, to verify that nothing changes. */
const WATCHED_MS = 4 * 60_000;
/** The deadline for the scheduler to report the lost quorum. */
const REPORTED_WITHIN_MS = 60_000;

/**
 * Permanently destroys the disks of a majority of the members, as the last step of a run. There is no automatic
 * recovery, so the scheduler must only report the lost quorum. Throws if the scheduler starts or stops a member or
 * destroys data. The usual invariant checks also stay active.
 */
export async function loseMajority(
  world: World,
  random: RandomStream,
  say: (text: string) => void,
): Promise<void> {
  const seats = random.shuffle(world.seatHosts());
  const lost = seats.slice(0, random.integer(Math.floor(seats.length / 2) + 1, seats.length));
  const survivors = seats.filter((host) => !lost.includes(host));
  say(`the disks of ${lost.join(', ')} are permanently lost`);
  const before = world.etcds();
  const agents = lost.map((host) => world.loseHost(host));
  if (random.chance(0.5)) for (const agent of agents) await world.markGone(agent);
  if (random.chance(0.5)) world.killScheduler('while the majority is lost', random.between(10, 5_000));
  await world.runUntil('the lost quorum is reported', () => isReported(world, survivors), REPORTED_WITHIN_MS);
  await world.run(WATCHED_MS);
  if (!isReported(world, survivors)) throw new Error('the lost quorum is no longer reported');
  const after = world.etcds();
  const started = after.filter((etcd) => !before.includes(etcd));
  if (started.length > 0) throw new Error(`members were started without a quorum: ${started.join(', ')}`);
  const stopped = before.filter(
    (etcd) => survivors.some((host) => etcd.endsWith(host)) && !after.includes(etcd),
  );
  if (stopped.length > 0) throw new Error(`members were stopped without a quorum: ${stopped.join(', ')}`);
}

/** If no member is left, the scheduler cannot know whether there is a quorum. */
function isReported(world: World, survivors: readonly string[]): boolean {
  const state = world.health()?.state;
  return survivors.length > 0 ? state === 'quorum-lost' : state === 'unknown';
}
