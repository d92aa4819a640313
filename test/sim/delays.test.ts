import { expect, onTestFinished, test } from 'vitest';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import { createWorld, type World } from './world.ts';

async function cluster(role: 'leader' | 'follower'): Promise<{ world: World; host: string }> {
  const world = createWorld({ seed: 1, size: 3, hosts: 4, latencyMs: 1, isArchived: true, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  const host = [...world.etcd.running].find(({ node }) => node?.role === role)?.host ?? 'none';
  return { world, host };
}

const revisionOf = ({ etcd }: World): number =>
  Math.max(...[...etcd.running].map(({ data }) => data.store.revision));

test.for(['follower', 'leader'] as const)(
  'a %s whose disk hangs is left by the archiver and by DNS, and is replaced after the timeout',
  async (role) => {
    const { world, host } = await cluster(role);
    const seat = () => world.record()?.seats.find((one) => one.host === host);
    world.etcd.hangDisk(host);
    await world.run(8_000);
    const revision = revisionOf(world);
    await world.run(4_000);
    expect(await world.archivedRevision()).toBeGreaterThanOrEqual(revision);
    expect([world.health()?.healthyVoters, seat()?.nameTask]).toEqual([2, null]);
    world.killScheduler('by the test', 100);
    await world.run(world.unreachableTimeoutMs - 12_000);
    expect(seat()?.lost).toBeNull();
    await world.runUntil('the member is replaced', () => seat() === undefined && isHealthy(world), 60_000);
  },
);

test('a member whose disk is slow stays healthy', async () => {
  const { world, host } = await cluster('follower');
  world.slowDisk(host, 1_000);
  for (let ms = 0; ms < 2 * world.unreachableTimeoutMs; ms += 250) {
    await world.run(250);
    expect(world.health()?.state).toBe('healthy');
  }
});

test('a recovery waits for the slow launch of the only survivor', async () => {
  const { world, host } = await cluster('follower');
  const agents = world.seatHosts().flatMap((other) => (other === host ? [] : [world.loseHost(other)]));
  world.slowLaunch(host, 80_000);
  world.killSupervisor(host, { orphan: false });
  for (const agentId of agents) await world.markGone(agentId);
  const isPresent = () => world.outlook()?.members.some(({ fate }) => fate === 'present') === true;
  await world.run(75_000);
  expect(world.outlook()?.members.map(({ fate }) => fate)).not.toContain('silent');
  await world.runUntil('the survivor is back', isPresent, HEALTHY_WITHIN_MS);
  await world.run(5_000);
  expect(world.record()?.seats.find((seat) => seat.host === host)?.launches).toBe(2);
});
