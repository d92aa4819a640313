import { assert } from '../../src/base/assert.ts';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import type { DatabaseDamage } from './model-raft.ts';
import type { Chance } from './prng.ts';
import { type Stage, sceneOf, switchOff, switchOn, waitFor } from './recovery/disaster.ts';
import { formCluster, settle } from './settling.ts';
import type { WorldOptions } from './world.ts';

/* A power cut leaves databases on which etcd exits at every start (rules H15 and E10). */

const LONG_MS = 900_000;
/** The minute of rejections, and the work that follows. */
const HEALED_WITHIN_MS = 120_000;

const COURSES: readonly ((stage: Stage) => Promise<void>)[] = [
  loopAlone,
  loopThroughRestarts,
  serveUnseen,
  returnLate,
];

export function crashLoopScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const random = chance.stream('crash-loop');
  const size = random.pick([1, 1, 3, 3, 5]);
  const spec = { unreachableTimeoutMs: LONG_MS, volumeTimeoutMs: LONG_MS, recovery: RECOVERY_SPEC };

  const play = async (stage: Stage): Promise<void> => {
    await formCluster(stage.world, 3_000);
    await COURSES[seed % COURSES.length]?.(stage);
    await settle(stage, { approves: true, idleMs: 3_000 });
  };
  const isElected = random.chance(0.5);
  return { world: { size, hosts: size + 1, latencyMs: 1, isArchived: true, isElected, spec }, play };
}

async function loopAlone(stage: Stage): Promise<void> {
  const { majority, survivors } = sceneOf(stage);
  await cutPower(stage, stage.random.chance(0.5) ? majority : [...majority, ...survivors], 'torn-and-purged');
  await expectRecovery(stage);
}

async function loopThroughRestarts(stage: Stage): Promise<void> {
  const { world, random, say } = stage;
  const hosts = world.seatHosts();
  await cutPower(stage, hosts, 'torn-and-purged');

  await world.run(random.between(15_000, 25_000));
  world.killScheduler('in the crash loop', random.between(0, 20_000), 'all');

  await world.run(random.between(0, 25_000));
  say('the supervisors are killed');
  for (const host of hosts) world.killSupervisor(host, { orphan: false });

  await expectRecovery(stage);
}

/** While no scheduler watches, etcd starts after all, and takes writes that a second power cut destroys. */
async function serveUnseen(stage: Stage): Promise<void> {
  const { world, say } = stage;
  const hosts = world.seatHosts();
  await cutPower(stage, hosts, 'torn-and-purged');
  await world.run(15_000);

  world.killScheduler('in the crash loop', 60_000, 'all');
  say('the databases are mended');
  for (const host of hosts) world.etcd.spoilDatabase(host, null);
  await world.run(50_000);

  await cutPower(stage, hosts, 'torn-and-purged');
}

/** Nothing proves that the hosts were off, so only a complete recovery needs no approval. */
async function returnLate(stage: Stage): Promise<void> {
  const { world, random } = stage;
  await world.runUntil('a full backup exists', () => world.view()?.archive?.lastFull != null, LONG_MS);

  await cutPower(stage, world.seatHosts(), 'torn', random.between(20_000, 150_000));
  await expectRecovery(stage);
}

async function cutPower(
  stage: Stage,
  damaged: readonly string[],
  damage: DatabaseDamage,
  offMs = stage.random.between(500, 3_000),
): Promise<void> {
  const { world, say } = stage;
  const hosts = world.seatHosts();
  say(`the databases on ${damaged.join(', ')} will be ${damage}`);
  for (const host of damaged) world.etcd.spoilDatabase(host, damage);

  switchOff(stage, hosts);
  await world.run(offMs);
  switchOn(stage, hosts);
}

async function expectRecovery({ world }: Stage): Promise<void> {
  const isRecovered = (): boolean =>
    world.epochs.recoveries > 0 && world.health()?.healthyVoters === world.size;
  const hasHealed = await waitFor(world, isRecovered, HEALED_WITHIN_MS);
  assert(hasHealed, `H15 violated: a crash loop waits for a person: ${world.outlook()?.message}`);
}
