import { assert } from '../../src/base/assert.ts';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import type { Chance } from './prng.ts';
import { type Stage, sceneOf, switchOff, switchOn, waitFor } from './recovery/disaster.ts';
import { formCluster, isHealthy, settle } from './settling.ts';
import type { WorldOptions } from './world.ts';

/* Failures that must not take the long timeouts (rules E10 and H14). No operator helps. */

const LONG_MS = 900_000;
const SILENCE_MS = 60_000;
/** For the work that follows a wait. */
const REPAIR_MS = 60_000;

const FAILURES: readonly ((stage: Stage) => Promise<void>)[] = [loseOneHost, bootOneHostLate, spoilDatabases];

export function waitsScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const random = chance.stream('waits');
  const size = random.pick([3, 3, 5]);
  const spec = {
    unreachableTimeoutMs: LONG_MS,
    volumeTimeoutMs: LONG_MS,
    silenceTimeoutMs: SILENCE_MS,
    recovery: RECOVERY_SPEC,
  };

  const play = async (stage: Stage): Promise<void> => {
    await formCluster(stage.world, 3_000);
    await FAILURES[seed % FAILURES.length]?.(stage);
    await settle(stage, { idleMs: 3_000 });
  };
  return { world: { size, hosts: size + 1, latencyMs: 1, isElected: random.chance(0.5), spec }, play };
}

async function loseOneHost(stage: Stage): Promise<void> {
  const { world, random } = stage;
  const host = random.pick(world.seatHosts());
  switchOff(stage, [host]);

  await expectNoSuccessor(stage, SILENCE_MS - 5_000);

  const isReplaced = (): boolean => {
    const voters = [...world.etcd.running].filter(({ serving }) => serving);
    return voters.length === world.size && world.health()?.healthyVoters === world.size;
  };
  assert(await waitFor(world, isReplaced, REPAIR_MS), 'H14 violated: a dead host was not replaced in time');
}

async function bootOneHostLate(stage: Stage): Promise<void> {
  const { world, random } = stage;
  const [late = '', ...others] = random.shuffle(world.seatHosts());
  switchOff(stage, [late, ...others]);
  await world.run(2 * SILENCE_MS);

  switchOn(stage, others);
  await expectNoSuccessor(stage, SILENCE_MS - 5_000);
  switchOn(stage, [late]);
}

async function expectNoSuccessor({ world }: Stage, durationMs: number): Promise<void> {
  const hasSuccessor = await waitFor(world, () => world.seatHosts().length > world.size, durationMs);
  assert(!hasSuccessor, 'H14 violated: a member was given up before its time');
}

async function spoilDatabases(stage: Stage): Promise<void> {
  const { world, say } = stage;
  const { majority, survivors } = sceneOf(stage);
  say(`the databases on ${majority.join(', ')} will not survive a power cut`);
  for (const host of majority) world.etcd.spoilDatabase(host, 'old');

  switchOff(stage, [...majority, ...survivors]);
  await world.run(5_000);
  switchOn(stage, [...majority, ...survivors]);

  const isRecovered = (): boolean => world.epochs.recoveries > 0 && isHealthy(world);
  assert(await waitFor(world, isRecovered, 60_000 + REPAIR_MS), 'E10 violated: the recovery waits in vain');
}
