import { assert } from '../../src/base/assert.ts';
import { type Stage, waitFor } from './recovery/disaster.ts';
import { formCluster, settle } from './settling.ts';

/**
 * Leaves a reservation that no cluster record knows. A member on a drained agent is replaced, and the record is lost
 * before the reservation can be released. Mesos offers the reservation again after the cluster has been adopted.
 */
export async function leaveStrayReservation(stage: Stage): Promise<void> {
  const { world, random, say } = stage;
  await formCluster(world, 6_000);
  const host = random.pick(world.seatHosts());
  say(`${host} is drained until its member has been replaced and the record has been lost`);
  await world.drain(host);
  await world.runUntil('the member is replaced', () => !world.seatHosts().includes(host), 300_000);
  // The master forgets the reservations of an agent that it cannot reach, so the adoption misses this one.
  world.reboot(host);
  await world.run(20_000);
  await world.wipeRecord();
  await waitFor(world, () => world.record()?.epoch.phase === 'formed', 300_000);
  await settle(stage);
  assert(world.epochs.discardedSeats.size === 0, 'the volume of a replaced member is released unasked');
}
