import { expect, onTestFinished, test } from 'vitest';
import { createChance } from './prng.ts';
import { separate, waitFor } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import { createWorld } from './world.ts';

test('the only member stays healthy while its history is compacted', async () => {
  const spec = { autoCompactionRetentionMs: 10_000 };
  const world = createWorld({ seed: 1, size: 1, hosts: 1, latencyMs: 1, spec, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 0);
  while (world.clock.monotonicMs() < 90_000) {
    await world.run(1);
    expect(world.health()?.state).toBe('healthy');
  }
  expect(world.calls).toContain('order compact');
});

test('a voter whose disk is rolled back to before its first start is replaced, even without the record', async () => {
  const world = createWorld({ seed: 1, size: 3, hosts: 5, latencyMs: 1, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  await world.markGone(world.loseHost(world.seatHosts()[0] ?? ''));
  while (world.record()?.intent?.add == null) await world.run(1);
  const added = world.record()?.intent?.add?.seat;
  const host = world.record()?.seats.find(({ id }) => id === added)?.host ?? 'none';
  const restoreDisk = world.copyDisk(host);
  await world.runUntil('the successor votes', () => isHealthy(world), HEALTHY_WITHIN_MS);
  world.reboot(host);
  restoreDisk();
  await world.wipeRecord();
  world.startAgent(host);
  await world.runUntil('the cluster is healthy again', () => isHealthy(world), HEALTHY_WITHIN_MS);
  expect(world.record()?.seats.map(({ id }) => id)).not.toContain(added);
});

test('a member that waits for room for its replacement is restarted when it dies', async () => {
  const spec = { resources: { cpus: 3, memMb: 512, diskMb: 2048 } };
  const world = createWorld({ seed: 1, size: 3, hosts: 3, latencyMs: 1, spec, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  world.send({ kind: 'pod', verb: 'replace', slot: 'etcd-2', by: 'an operator', force: false });
  const seat = () => world.record()?.seats.find(({ slot }) => slot === 'etcd-2');
  await world.runUntil('the request', () => seat()?.lost != null, HEALTHY_WITHIN_MS);
  const { host, task } = seat() ?? expect.unreachable();
  world.killSupervisor(host, { orphan: false });
  const isBack = () => seat()?.task !== task && world.health()?.healthyVoters === 3;
  await world.runUntil('the member serves again', isBack, 60_000);
  expect(seat()).toMatchObject({ host, lost: { cause: 'moved' } });
});

test('nothing waits for the volume of a member whose agent is marked gone during its replacement', async () => {
  const world = createWorld({ seed: 1, size: 1, hosts: 1, latencyMs: 1, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 0);
  world.send({ kind: 'pod', verb: 'replace', slot: 'etcd-0', by: 'an operator', force: false });
  await world.runUntil('the request', () => world.record()?.seats[0]?.lost != null, HEALTHY_WITHIN_MS);
  await world.markGone(world.loseHost(world.seatHosts()[0] ?? ''));
  await world.runUntil('the verdict', () => world.outlook()?.state === 'stuck', HEALTHY_WITHIN_MS);
  expect(world.blocked().map(({ code }) => code)).not.toContain('waits-for-volume');
});

test('`recover` does not wait for the volume of a task that has just ended', async () => {
  const world = createWorld({ seed: 1, size: 3, hosts: 6, latencyMs: 1, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  const [silent = '', ended = ''] = world.seatHosts();
  const tells = (pattern: RegExp): boolean => world.story.lines().some((line) => pattern.test(line));

  world.killSupervisor(ended, { orphan: false });
  await waitFor(world, () => tells(/its task has terminated/), HEALTHY_WITHIN_MS);
  const stage = { world, say: () => undefined, random: createChance(1).stream('stage') };
  separate(stage, [silent, ended], [world.masterHost, ...world.schedulerHosts]);
  await world.run(18_000);

  const unreachable = world.outlook()?.members.filter(({ fate }) => fate === 'unreachable') ?? [];
  const hostsOff = unreachable.map(({ hostname }) => hostname);
  expect(hostsOff).toHaveLength(1);
  const approval = { by: 'operator', outage: null, source: null, mayDropAuthentication: false };
  world.send({ kind: 'recover', ...approval, hostsOff });

  await world.runUntil('the recovery', () => world.epochs.recoveries > 0, 60_000);
  expect(tells(/placed on .* the task has terminated, and its volume may return/)).toBe(true);
});
