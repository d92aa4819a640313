import { assert } from '../../../src/base/assert.ts';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import type { SimArchive } from '../sim-archive.ts';
import {
  awaitTakeover,
  compact,
  EVENTS,
  type Fault,
  restoreUnseen,
  SPOOL_MS,
  TAKEOVER_MS_MAX,
} from './etcd-events.ts';
import type { FollowerProcess } from './follower-process.ts';
import type { FollowerWorld } from './follower-world.ts';

/* Rule F11: followers restart while the first location is away. */

/** Long enough to notice a location that hangs, and to watch the second for another writer. */
export const FEED_MS = 100_000;
const LARGE_SPOOL_BYTES = 1_000_000;

export const OUTAGES = {
  unreachable: ({ network }, { host }) => network.isolate(host),
  hanging: (_, place) => place.ail('hangs'),
  full: (_, place) => place.fillUp(true),
  unmounted: (_, place) => place.replace('nothing'),
} satisfies Record<string, (world: FollowerWorld, place: SimArchive) => void>;

export function endOutages({ network, archive }: FollowerWorld): void {
  network.healAll();
  archive.heal();
}

function beginOutage(world: FollowerWorld): void {
  const [name, begin] = world.random.pick(Object.entries(OUTAGES));
  world.say(`the archive is ${name}`);
  begin(world, world.archive);
}

export async function endProcess(
  world: FollowerWorld,
  process: FollowerProcess,
  how: 'stop' | 'kill',
): Promise<void> {
  process[how]();
  await world.runUntil('the follower ends', () => process.follower === null, 60_000);
}

/** Returns whether anything has happened to the second location. */
function harmCopy(world: FollowerWorld, rollBack: (() => void) | undefined): boolean {
  const { copy } = world.archive;
  const harm = world.random.pick(['sound', 'sound', 'sound', 'unmounted', 'emptied', 'rolled back'] as const);
  if (copy === null || harm === 'sound') return false;

  world.say(`the copy is ${harm}`);
  if (harm === 'unmounted') copy.replace('nothing');
  else if (harm === 'emptied') copy.remember(new Map())();
  else rollBack?.();
  return true;
}

const restartInOutage: Fault = async (world, writer) => {
  const { etcd, archive, checks, random } = world;
  const [rollBack, rollBackCopy] = [archive.remember(), archive.copy?.remember()];
  const kept = etcd.revision;
  await world.run(3_000, 3);
  await world.awaitWriter();
  const history = etcd.current;
  const epoch = writer.follower?.view().epoch ?? 0;

  beginOutage(world);
  await world.run(random.pick([10, 3_000, SPOOL_MS]), random.pick([0, 5]));
  const hasGap = random.chance(0.25);
  let isCopyHarmed = false;

  for (let restarts = random.pick([1, 1, 2]); restarts > 0; restarts -= 1) {
    await endProcess(world, writer, random.pick(['stop', 'kill']));
    isCopyHarmed ||= harmCopy(world, rollBackCopy);
    if (random.chance(0.2)) random.pick(EVENTS)(world, Math.max(1, etcd.revision - random.integer(0, 10)));
    etcd.write(random.pick([0, 3, 20]));
    if (hasGap) compact(world, random.integer(Math.max(1, etcd.revision - 25), etcd.revision));

    writer.start();
    await world.run(random.pick([2_000, 20_000]), 4);
  }
  await world.run(FEED_MS, 6);
  await world.run(15_000);
  assert(!writer.isHealthy, 'F11 violated: a follower is healthy without its first location');

  const isSameHistory = etcd.current === history;
  if (isSameHistory && archive.copy !== null && !isCopyHarmed) {
    const end = await checks.findEnd(archive.copy, epoch);
    assert(end === etcd.revision, `F11 violated: the copy ends at revision ${end}, not ${etcd.revision}`);
  }

  const isSpooled = isSameHistory && !hasGap && archive.spoolBytesMax >= LARGE_SPOOL_BYTES;
  if (isSpooled && random.chance(0.6)) return await loseEtcd(world, epoch);
  checks.record(archive);
  if (isSameHistory && random.chance(0.3)) await returnOlder(world, rollBack, kept);
  endOutages(world);
};

async function loseEtcd(world: FollowerWorld, epoch: number): Promise<void> {
  const { etcd, archive, checks } = world;
  world.say('etcd is lost, and the archive is back');
  for (const member of etcd.members) etcd.restart(member, null);
  endOutages(world);
  await world.run(TAKEOVER_MS_MAX);

  const end = await checks.findEnd(archive, epoch);
  assert(end === etcd.revision, `F11 violated: the spool ended at revision ${end}, not ${etcd.revision}`);
}

/** The first location comes back without its last revisions. */
async function returnOlder(world: FollowerWorld, rollBack: () => void, kept: number): Promise<void> {
  const { archive, checks } = world;
  world.say('the archive is rolled back');
  endOutages(world);
  rollBack();

  const { follower } = await world.awaitWriter();
  assert(follower !== null, 'a follower writes');
  const view = follower.view();
  const isWhole = await checks.hasLogged(archive, view.epoch ?? 0, kept + 1);
  const isNamed = view.archive.gaps.length > 0 || assessFollower(view, []).warnings.length > 0;
  assert(isWhole || isNamed, 'F9 violated: archived revisions are lost, and the status does not say so');
}

/** etcd gets another history that shows in its writes alone, and compacts just up to where the locations end. */
const restoreInOutage: Fault = async (world, writer) => {
  const { etcd, random } = world;
  await world.run(20_000);
  const archived = etcd.revision;
  beginOutage(world);
  await endProcess(world, writer, random.pick(['stop', 'kill']));

  restoreUnseen(world, archived - 2, 10);
  compact(world, archived + random.pick([-1, 0, 0, 1]));
  writer.start();
  await world.run(FEED_MS, 6);

  world.checks.record(world.archive);
  endOutages(world);
};

/** A standby takes over, and the former writer starts again where it cannot reach the first location. */
const replaceInOutage: Fault = async (world, writer) => {
  const { network, archive, random } = world;
  if (world.followers.length === 1) return;

  await endProcess(world, writer, random.pick(['stop', 'kill']));
  await awaitTakeover(world, writer);
  await world.run(SPOOL_MS, 3);
  if (random.chance(0.5)) for (const other of world.followers) other.kill();

  network.cut(writer.host, archive.host);
  writer.start();
  for (let leftMs = FEED_MS; leftMs > 0; leftMs -= 5_000) {
    await world.run(5_000, 1);
    assert(!writer.follower?.view().archive.copy?.isFed, 'F11 violated: a replaced follower feeds the copy');
  }
};

/** The second location misses writes that etcd compacts, and comes back while the first is away. */
export async function feedPastCompaction(
  world: FollowerWorld,
  outage: keyof typeof OUTAGES,
  isLong = false,
): Promise<void> {
  const { etcd, network, archive } = world;
  if (archive.copy === null) return;

  network.isolate(archive.copy.host);
  await world.run(SPOOL_MS, 8);
  await world.awaitWriter();
  compact(world, etcd.revision);

  network.healAll();
  world.say(`the archive is ${outage}`);
  OUTAGES[outage](world, archive);
  await world.run(FEED_MS, 6);
  // In a bucket, these segments fill a pack.
  for (let left = isLong ? 560 : 0; left > 0; left -= 1) await world.run(2_000, 1);
  endOutages(world);
}

export const OUTAGE_FAULTS: Readonly<Record<string, Fault>> = {
  'restart in an outage': restartInOutage,
  'restore in an outage': restoreInOutage,
  'replaced in an outage': replaceInOutage,
  'both locations away in turn': (world) =>
    feedPastCompaction(
      world,
      world.random.pick(['unreachable', 'hanging', 'full', 'unmounted'] as const),
      world.random.chance(0.1),
    ),
};
