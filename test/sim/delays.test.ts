import { expect, onTestFinished, test } from 'vitest';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import { createWorld, type World, type WorldOptions } from './world.ts';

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

/** Destroys two of three members' hosts. Returns the number of founders, and the time that the step `fetch` took. */
async function recoveryOn(
  options: Pick<WorldOptions, 'hosts' | 'spec'>,
  withSpare?: (world: World, host: string) => void,
): Promise<{ readonly founders: number | undefined; readonly fetchMs: number | undefined }> {
  const world = createWorld({ seed: 1, size: 3, latencyMs: 1, isArchived: true, debug: false, ...options });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  const seats = world.seatHosts();
  for (const host of world.hosts) if (!seats.includes(host)) withSpare?.(world, host);
  for (const agentId of seats.slice(1).map(world.loseHost)) await world.markGone(agentId);
  await world.runUntil('a new epoch starts', () => world.record()?.epoch.number === 2, HEALTHY_WITHIN_MS);
  const report = world.record()?.recoveries.at(-1);
  const fetchMs = report?.times.find(({ step }) => step === 'fetch')?.tookMs;
  return { founders: report?.result?.founders.length, fetchMs };
}

test('a recovery does not wait for members that no agent can take', async () => {
  const { founders, fetchMs } = await recoveryOn({ hosts: 3 });
  expect(founders).toBe(1);
  expect(fetchMs).toBeLessThan(3_000);
});

test('with --await-new-agents, it waits for --prepare-timeout', async () => {
  const recovery = { ...RECOVERY_SPEC, prepareTimeoutMs: 10_000, awaitsNewAgents: true };
  expect((await recoveryOn({ hosts: 3, spec: { recovery } })).fetchMs).toBeGreaterThan(9_000);
});

test('a recovery waits for a member that is being launched, and no longer', async () => {
  const { founders, fetchMs } = await recoveryOn({ hosts: 4 }, (world, host) =>
    world.slowLaunch(host, 15_000),
  );
  expect(founders).toBe(2);
  expect(fetchMs).toBeLessThan(20_000);
});

test('a recovery waits for a known agent that has not made its offer yet', async () => {
  const { founders } = await recoveryOn({ hosts: 4 }, (world, host) => {
    world.reboot(host);
    void world.clock.sleep(15_000).then(() => world.startAgent(host));
  });
  expect(founders).toBe(2);
});
