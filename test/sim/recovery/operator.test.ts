import { expect, onTestFinished, test } from 'vitest';
import { RECOVERY_SPEC } from '../../reconcile/recovery-spec.ts';
import { createChance } from '../prng.ts';
import { formCluster } from '../settling.ts';
import { createWorld } from '../world.ts';
import { destroy } from './disaster.ts';
import { createOperator, PATIENCE_MS } from './operator.ts';

test('an operator who is told to bring a master back waits for it, however long that takes', async () => {
  const spec = { recovery: { ...RECOVERY_SPEC, isAutomatic: false } };
  const world = createWorld({
    seed: 1,
    size: 3,
    hosts: 5,
    latencyMs: 1,
    mastersFail: true,
    spec,
    debug: false,
  });
  onTestFinished(world.end);
  const stage = { world, random: createChance(1).stream('scenario'), say: () => undefined };
  await formCluster(world, 1_000);
  await destroy(stage, world.seatHosts().slice(1));
  await world.runUntil('the scheduler asks', () => world.outlook()?.state === 'asking', PATIENCE_MS);
  world.failOverMaster(PATIENCE_MS);
  const isNoticed = (): boolean => world.view()?.mesos.subscribed === false;
  await world.runUntil('the scheduler misses the master', isNoticed, PATIENCE_MS);
  const operator = createOperator(stage);
  const isRecovered = (): boolean => {
    operator.attend();
    return world.epochs.recoveries > 0;
  };
  await world.runUntil('the cluster is recovered', isRecovered, 10 * PATIENCE_MS);
  expect(world.story.lines().filter((line) => line.includes('Bring a Mesos master back'))).not.toEqual([]);
});
