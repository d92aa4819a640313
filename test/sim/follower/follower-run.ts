import { assert } from '../../../src/base/assert.ts';
import { createChance } from '../prng.ts';
import type { Outcome, ScenarioOptions } from '../scenario.ts';
import { FOLLOWER_FAULTS, pushOutBackups } from './follower-faults.ts';
import { FollowerWorld } from './follower-world.ts';
import { OUTAGE_FAULTS } from './outage-faults.ts';

const COMMON_FAULTS = ['etcd changes', 'etcd changes', 'restart in an outage'];
const COMPARE_MS = 5_000;
const COMPARE_MS_MAX = 120_000;
const FAULT_NAMES = Object.keys(FOLLOWER_FAULTS);

/** The scenario `follower`, which has no Mesos and no scheduler. With `fault`, it has two followers and only that fault. */
export async function runFollowers(options: ScenarioOptions): Promise<Outcome> {
  const { seed, fault } = options;
  const random = createChance(seed).stream('world');
  const members = random.pick([1, 3]);
  const followers = fault === undefined ? random.integer(1, 3) : 2;
  const hasCopy = random.chance(0.3) || (fault !== undefined && fault in OUTAGE_FAULTS);
  const world = new FollowerWorld({ ...options, members, followers, hasCopy });
  world.say(`${members} members, ${followers} followers, an archive${hasCopy ? ' with a copy' : ''}`);

  const pickFault = (): string => random.pick(random.pick([COMMON_FAULTS, FAULT_NAMES]));
  const faults = fault === undefined ? Array.from({ length: random.integer(1, 4) }, pickFault) : [fault];

  let failure: string | null = null;
  try {
    await play(world, faults);
  } catch (error) {
    failure = error instanceof Error ? (error.stack ?? error.message) : String(error);
  }

  const { story, plan, steps, clock } = world;
  const calls = new Set(world.followers.flatMap(({ crash }) => [...crash.kinds]));
  const crashes = world.followers.flatMap((follower) => follower.crashes);
  const numbers = { seed, hash: story.hash(), virtualMs: clock.monotonicMs(), steps };
  return { ...numbers, plan, faults, failure, story: story.lines(), calls, crashes };
}

async function play(world: FollowerWorld, faults: readonly string[]): Promise<void> {
  const { etcd, archive, checks } = world;
  etcd.write(world.random.pick([0, 10]));
  await settle(world);

  for (const name of faults) {
    const fault = FOLLOWER_FAULTS[name];
    assert(fault !== undefined, `there is no fault '${name}'`);

    const writer = await world.awaitWriter();
    world.say(`${name}, at revision ${etcd.revision}`);
    await fault(world, writer);
    await settle(world);
    checks.record(archive);
    if (archive.copy !== null) await assertCopiedOrNamed(world);
  }

  world.say('no more faults');
  await pushOutBackups(world);
  const { follower } = await world.awaitWriter();
  if (archive.copy !== null) {
    const isCopied = (): boolean => follower?.view().archive.copy?.copiedRevision === String(etcd.revision);
    await world.runUntil('the copy has caught up', isCopied, 120_000);
  }
  await checks.assertAtEnd(archive, etcd.current);
}

/** Rule F12. A log that is being copied again is short for a moment, so a difference must last to count. */
export async function assertCopiedOrNamed(world: FollowerWorld): Promise<void> {
  const { etcd, archive, checks } = world;

  for (let waitedMs = 0; ; waitedMs += COMPARE_MS) {
    const copy = (await world.awaitWriter()).follower?.view().archive.copy;
    const named = [...(copy?.lastSurvey?.damage.join() ?? '').matchAll(/revisions? (\d+)(?: to (\d+))? of/g)];
    const isNamed = (revision: number): boolean =>
      named.some(([, from, to = from]) => Number(from) <= revision && revision <= Number(to));

    const silent = (await checks.findLacking(archive)).filter((revision) => !isNamed(revision));
    if (silent.length === 0 || copy?.state === 'refused') return;

    const lacks = `the copy lacks revisions ${silent.join(', ')} of ${etcd.revision}`;
    assert(waitedMs < COMPARE_MS_MAX, `F12 violated: ${lacks}, and the status does not say so`);
    await world.run(COMPARE_MS);
  }
}

/** Mends everything. One writer must remain while the cluster is idle, and must then archive new writes. */
async function settle(world: FollowerWorld): Promise<void> {
  const { etcd } = world;
  world.onWritten = null;
  world.network.healAll();
  for (const member of etcd.members) {
    if (member.history !== etcd.current || member.stalledAt !== null) etcd.restart(member, etcd.current);
  }
  for (const { crash } of world.followers) crash.plan(null);
  world.startAll();

  await world.run(3_000);
  await world.awaitWriter();
  await world.run(3_000, world.random.integer(4, 7));
  await world.awaitWriter();
}
