import { assert } from '../../../src/base/assert.ts';
import { DAY_MS } from '../../../src/base/duration.ts';
import { formCluster, HEALTHY_WITHIN_MS, settle } from '../settling.ts';
import type { WorldOptions } from '../world.ts';
import { destroy, replaceHardware, type Stage, sceneOf, switchOff, switchOn, waitFor } from './disaster.ts';
import { createOperator, PATIENCE_MS } from './operator.ts';

/* Scenarios in which the hosts of a lost majority return after the recovery. */

/** The master takes the agents back, but its messages do not reach them, so the launches that read their disks are lost. */
export async function loseLaunches(stage: Stage): Promise<void> {
  const { world, say } = stage;
  const hosts = await recoverWithoutMajority(stage);
  const launchesOf = (): number =>
    world.record()?.oldDisks.reduce((sum, { seat }) => sum + seat.launches, 0) ?? 0;
  const before = launchesOf();
  switchOn(stage, hosts);
  assert(await waitFor(world, () => launchesOf() > before, PATIENCE_MS), 'an old disk gets a supervisor');
  say('the master’s messages to those hosts are lost');
  for (const host of hosts) world.network.cutOneWay(world.masterHost, host);
  await world.run(20_000);
  for (const host of hosts) world.resetAgent(host);
  world.network.healAll();
  const areRead = (): boolean => world.record()?.oldDisks.every(({ state }) => state !== 'unread') === true;
  await world.runUntil('the old disks are read', areRead, PATIENCE_MS);
  await settle(stage, { idleMs: 3_000 });
}

/** The recovered cluster is lost with the record. Only the archive knows that the majority which returns is old. */
export async function returnAfterLostEpoch(stage: Stage): Promise<void> {
  const { world, say } = stage;
  const hosts = await recoverWithoutMajority(stage);
  await waitFor(world, () => world.record()?.recoveries.at(-1)?.state === 'finished', PATIENCE_MS);
  const signer = await giveCaAClient(stage);
  await world.run(5_000);
  say('the record is lost together with the recovered cluster');
  world.killScheduler('together with its record', 60_000, 'all');
  await destroy(stage, world.seatHosts());
  switchOn(stage, hosts);
  await world.run(10_000);
  await world.wipeRecord();
  replaceHardware(stage);
  await settle(stage, { approves: true, idleMs: 3_000 });
  assert(world.record()?.tls?.signer?.id === signer, 'TLS violated: the archived CA is not used');
}

/** Even seeds have TLS. */
export function worldOfLostEpoch(seed: number): Omit<WorldOptions, 'seed' | 'debug'> {
  const tls = { hasTls: true, hasCopy: true, spec: { tls: { isRequired: true, lifetimeMs: 365 * DAY_MS } } };
  return { size: 3, hosts: 5, latencyMs: 1, isArchived: true, ...(seed % 2 === 0 && tls) };
}

/** A restore replaces a CA that no client needs. Returns the CA's ID, if the cluster has one. */
async function giveCaAClient({ world }: Stage): Promise<string | undefined> {
  const signer = world.record()?.tls?.signer?.id;
  if (signer === undefined) return undefined;
  void world.scheduler()?.certificates.issue({
    name: 'alice',
    by: 'operator',
    kind: 'client',
    publicKey: 'alice',
    lifetimeMs: null,
  });
  await world.runUntil(
    'alice has a certificate',
    () => world.record()?.tls?.issued.length === 1,
    PATIENCE_MS,
  );
  await world.run(15_000);
  return signer;
}

async function recoverWithoutMajority(stage: Stage): Promise<readonly string[]> {
  const { world } = stage;
  await formCluster(world, 3_000);
  const { majority } = sceneOf(stage);
  switchOff(stage, majority);
  const operator = createOperator(stage);
  const isRecovered = (): boolean => {
    operator.attend();
    return world.epochs.recoveries > 0 && world.record()?.outage === null;
  };
  await world.runUntil('the cluster is recovered', isRecovered, HEALTHY_WITHIN_MS);
  return majority;
}
