import { assess } from '../../../src/assessment/assess.ts';
import { assert } from '../../../src/base/assert.ts';
import { type Chance, createChance } from '../prng.ts';
import { formCluster, HEALTHY_WITHIN_MS, settle } from '../settling.ts';
import { createWorld, type World, type WorldOptions } from '../world.ts';
import { destroy, replaceHardware, type Stage, sceneOf } from './disaster.ts';
import { createOperator } from './operator.ts';
import { awaitCopied, loseMembersOnce, loseSite, placesOf, restoreSite } from './place-disasters.ts';

/*
 * The scenario `second-site`. While the first site is only cut off from both places, a second one restores from them
 * (rule H8). The second site is a world with the same seed and the same past, in which the first one is really lost.
 */

type Options = Omit<WorldOptions, 'seed' | 'debug'>;
/** Longer than the scheduler needs to notice a takeover, or to recover by itself. */
const UNATTENDED_MS = 70_000;

export function secondSiteScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Options; readonly play: (stage: Stage) => Promise<void> } {
  const size = chance.stream('second site').pick([1, 3]);
  const options = {
    size,
    hosts: size + 2,
    latencyMs: 1,
    isArchived: true,
    hasCopy: true,
    hasTls: seed % 3 === 0,
  };
  const cutOff = async (world: World, say: Stage['say']): Promise<Stage> => {
    const stage = { world, say, random: createChance(seed).stream('second site') };
    await formCluster(world, 3_000);
    await awaitCopied(sceneOf(stage));
    say('the first site is cut off from both places');
    for (const { host } of placesOf(world)) world.network.isolate(host);
    await world.run(6_000);
    return stage;
  };
  const play = async ({ world, say }: Stage): Promise<void> => {
    const first = await cutOff(world, say);
    const twin = createWorld({ ...options, seed, debug: false });
    try {
      await takeOver(await cutOff(twin, () => undefined));
    } finally {
      twin.end();
    }
    say('a second site has restored from both places');
    const theirs = placesOf(twin).map(({ storage }) => storage.objects);
    for (const [at, place] of placesOf(world).entries()) place.remember(theirs[at])();
    world.network.healAll();
    await world.run(UNATTENDED_MS);
    expectBothCases(world, 'archive-refused');
    if (seed % 2 === 0) await loseQuorum(first);
    for (const [at, { storage }] of placesOf(world).entries()) {
      const keys = new Set([...storage.objects.keys(), ...(theirs[at]?.keys() ?? [])]);
      const changed = [...keys].find(
        (key) => !key.startsWith('epochs/00000001/') && storage.objects.get(key) !== theirs[at]?.get(key),
      );
      assert(changed === undefined, `H8 violated: the first site has changed ${changed} of the second`);
    }
    await startAgain(first);
  };
  return { world: options, play };
}

async function takeOver(second: Stage): Promise<void> {
  await loseSite(sceneOf(second), () => undefined);
  await restoreSite(sceneOf(second));
  await settle(second, { approves: true, idleMs: 3_000 });
  await awaitCopied(sceneOf(second));
}

function expectBothCases(world: World, code: string): void {
  const view = world.view();
  const text = (view && assess(view).problems.find((one) => one.code === code)?.message) ?? 'nothing';
  const cases =
    /started epoch 2 .* at \d{4}.* last write there is from \d{4}.*real cluster.*mistake.*--archive-given-up/;
  assert(cases.test(text), `H8 violated: about ${code}, the status says ${text}`);
}

async function loseQuorum(first: Stage): Promise<void> {
  const { world, random, say } = first;
  const stores = [...world.etcd.running].map(({ data }) => data.store);
  await destroy(first, random.pick([sceneOf(first).majority, world.seatHosts()]));
  replaceHardware(first);
  await world.run(UNATTENDED_MS);
  assert(world.record()?.epoch.number === 1, 'H8 violated: a recovery has ignored the other cluster');
  expectBothCases(world, 'recovery-impossible');
  const known = Math.max(...stores.map(({ revision }) => revision));
  const offered = world.outlook()?.choices.flatMap(({ keeps }) => /revision (\d+)/.exec(keeps)?.[1] ?? []);
  assert(
    offered?.length !== 0 && offered?.every((revision) => Number(revision) <= known) === true,
    `H8 violated: the recovery offers revisions ${offered}, but this cluster has reached only ${known}`,
  );
  say('the operator says that this cluster is the real one');
  world.giveUpArchive();
  const operator = createOperator(first);
  const isRecovered = (): boolean => {
    operator.attend();
    return world.record()?.epoch.number === 2 && world.record()?.epoch.phase === 'formed';
  };
  await world.runUntil('the cluster is recovered from its own epoch', isRecovered, HEALTHY_WITHIN_MS);
}

/** The advice for a mistaken takeover must lead to backups that survive a recovery and the loss of the site. */
async function startAgain(first: Stage): Promise<void> {
  const { world, say } = first;
  say('the scheduler restarts with empty places');
  world.giveUpArchive();
  for (const place of placesOf(world)) place.remember(new Map())();
  await settle(first, { idleMs: 3_000 });
  await loseMembersOnce(sceneOf(first), () => undefined);
  await settle(first, { idleMs: 3_000 });
  world.stopWriter();
  await world.run(5_000);
  const lastWrite = (): string | undefined =>
    [...(world.etcd.leaderOf(world.epochs.clusterId ?? '')?.data.store.values ?? [])].at(-1)?.join();
  const before = lastWrite();
  await loseSite(sceneOf(first), () => undefined);
  await restoreSite(sceneOf(first));
  await settle(first, { approves: true, idleMs: 3_000 });
  assert(before !== undefined && lastWrite() === before, `the restore lacks the last write ${before}`);
}
