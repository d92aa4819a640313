import { assert } from '../../../src/base/assert.ts';
import { PACKED_RETENTION, type SimArchive } from '../sim-archive.ts';
import { compact, SPOOL_MS } from './etcd-events.ts';
import type { FollowerProcess } from './follower-process.ts';
import { assertCopiedOrNamed } from './follower-run.ts';
import { FollowerWorld } from './follower-world.ts';
import { endOutages, endProcess, FEED_MS, OUTAGES } from './outage-faults.ts';

const SEGMENT_MS = 1_100;
const SEGMENTS_MAX = 1_200;
const CATCH_UP_MS_MAX = 600_000;

/** Rule F12 under random outages and crashes, in two buckets that are pruned and packed meanwhile. Throws at a violation. */
export async function runCrashes(seed: number): Promise<void> {
  const world = new FollowerWorld({ seed, members: 1, followers: 1, hasCopy: true, isPacked: true });
  const { archive, etcd, checks, random } = world;
  const [follower] = world.followers;
  const { copy } = archive;
  assert(follower !== undefined && copy !== null, 'the world has a follower and a copy');

  follower.start();
  await world.run(3_000, 3);
  await world.awaitWriter();
  const [firstFull] = keysIn(archive, '/full.json');

  // Each later full backup lets one of these be pruned, while the revisions after them remain to be compared.
  for (let left = PACKED_RETENTION.keepFulls; left > 0; left -= 1) await takeFull(world);
  await expectAgreement(world, follower);

  // The second location misses writes that etcd compacts.
  beginOutage(world, copy);
  await world.run(SPOOL_MS, 8);
  await world.awaitWriter();
  compact(world, etcd.revision);

  const rounds = random.integer(2, 4);
  const packingRound = random.integer(1, rounds);
  for (let round = 1; round <= rounds; round += 1) {
    endOutages(world);
    const ailing = random.pick([archive, archive, copy]);
    beginOutage(world, ailing);

    if (round === packingRound) await writeUntilPacked(world, ailing === archive ? copy : archive);
    if (random.chance(0.5)) await restart(world, follower);
    await world.run(random.pick([SPOOL_MS, FEED_MS]), 6);
    if (random.chance(0.3)) world.requestFull();

    // The catching up is cut short at any point.
    endOutages(world);
    await world.run(random.between(100, 60_000), 4);
    if (random.chance(0.3)) await restart(world, follower);
  }

  await expectAgreement(world, follower);
  await takeFull(world);
  await expectAgreement(world, follower);
  await checks.assertAtEnd(archive, etcd.current);

  const lastFulls = [archive, copy].flatMap((place) => keysIn(place, '/full.json'));
  assert(firstFull !== undefined && !lastFulls.includes(firstFull), 'both locations have been pruned');
}

async function takeFull(world: FollowerWorld): Promise<void> {
  await world.run(2_000, 2);
  world.requestFull();
  await world.run(5_000);
}

function keysIn({ storage }: SimArchive, part: string): readonly string[] {
  return [...storage.objects.keys()].filter((key) => key.includes(part));
}

function beginOutage(world: FollowerWorld, place: SimArchive): void {
  const [name, begin] = world.random.pick(Object.entries(OUTAGES));
  world.say(`${place === world.archive ? 'the archive' : 'the copy'} is ${name}`);
  begin(world, place);
}

async function restart(world: FollowerWorld, follower: FollowerProcess): Promise<void> {
  await endProcess(world, follower, world.random.pick(['stop', 'kill', 'kill']));
  follower.start();
}

/** Each write gets its own segment. */
async function writeUntilPacked(world: FollowerWorld, place: SimArchive): Promise<void> {
  for (let segments = 0; keysIn(place, '/packs/').length === 0; segments += 1) {
    assert(segments < SEGMENTS_MAX, `nothing is packed, after ${world.plan.join(', ')}`);
    world.etcd.write();
    await world.run(SEGMENT_MS);
  }
}

async function expectAgreement(world: FollowerWorld, process: FollowerProcess): Promise<void> {
  const hasCaughtUp = (): boolean => {
    const copy = process.follower?.view().archive.copy;
    return copy?.state === 'following' && copy.copiedRevision === String(world.etcd.revision);
  };

  await world.awaitWriter();
  await world.runUntil('the copy has caught up', hasCaughtUp, CATCH_UP_MS_MAX);
  await assertCopiedOrNamed(world);
}
