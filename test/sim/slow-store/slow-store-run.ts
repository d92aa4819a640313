import { createChance, type RandomStream } from '../prng.ts';
import type { Outcome, ScenarioOptions } from '../scenario.ts';
import { AILMENTS, DISKS } from './ailing-store.ts';
import { STORED_BYTES } from './held-etcd.ts';
import { SlowStoreWorld } from './slow-store-world.ts';

type Say = (text: string) => void;

/** The scenario `slow-store`: rule H11, for the archiver that the scheduler and the follower share. */
export async function runSlowStore(options: ScenarioOptions): Promise<Outcome> {
  const random = createChance(options.seed).stream('scenario');
  const disk = random.chance(0.4) ? 'has room' : random.pick(DISKS);
  const world = new SlowStoreWorld({ ...options, disk });
  const { story, clock } = world;

  const plan: string[] = [];
  const say: Say = (text) => {
    plan.push(text);
    story.add('scenario', text);
  };
  say(`the local disk ${disk}`);

  let failure: string | null = null;
  try {
    await world.start();
    await world.settle();
    for (let left = random.integer(1, 3); left > 0; left -= 1) await playRound(world, random, say);
    await world.assertWholeLog();
  } catch (error) {
    failure = error instanceof Error ? (error.stack ?? error.message) : String(error);
  }

  const numbers = {
    seed: options.seed,
    hash: story.hash(),
    virtualMs: clock.monotonicMs(),
    steps: world.steps,
  };
  return { ...numbers, plan, faults: [], failure, story: story.lines(), calls: new Set(), crashes: [] };
}

async function playRound(world: SlowStoreWorld, random: RandomStream, say: Say): Promise<void> {
  const { etcd, bucket } = world;
  const ailment = random.pick(AILMENTS);
  const sentBytesMax = random.between(0, STORED_BYTES / 2);

  etcd.growthBytesPerMs = random.pick([0, 500, 4_000]);
  bucket.onUpload = (sentBytes) => {
    if (sentBytes >= sentBytesMax) bucket.ailment = ailment;
  };

  if (random.chance(0.3)) {
    say(`the archiver returns after many writes, and the store ${ailment}`);
    await world.stop();
    etcd.model.write(3_100);
    await world.start();
  } else {
    say(`the store ${ailment} during a full backup`);
    world.archiver.fullNow('an operator asks').catch(() => undefined);
  }

  await world.run(random.between(500, 10_000), 5);
  if (random.chance(0.3)) {
    say('a defragmentation begins');
    etcd.defragment();
  }
  await world.run(random.pick([10_000, 60_000]), 5);
  await world.run(random.pick([0, 700_000]));

  say('the store works again');
  bucket.onUpload = null;
  bucket.ailment = null;
  await world.settle();
}
