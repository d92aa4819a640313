import { expect, test } from 'vitest';
import type { RequiresUser } from './model-etcd.ts';
import { createChance } from './prng.ts';
import { createWorld, type World } from './world.ts';

/** An operator enables etcd's authentication and disables it much later. In between, each kind of failure happens. */

const WITHIN_MS = 15 * 60_000;

interface Seen {
  /** The cluster health states that were reported. */
  readonly states: ReadonlySet<string>;
  /** The seat IDs before and after the failures that can be repaired without moving a member. */
  readonly seats: readonly (readonly string[])[];
  /** The member IDs before a disk is permanently lost, and ten minutes afterwards. */
  readonly listed: readonly (readonly string[])[];
}

async function runWithAuthentication(requiresUser: RequiresUser, seed: number): Promise<Seen> {
  const random = createChance(seed).stream('users of etcd');
  const world = createWorld({ seed, size: 3, hosts: 4, latencyMs: random.pick([0.3, 1, 5]), debug: false });
  const isHealthy = (): boolean => world.schedulerRuns && world.problems().length === 0;
  const seatsNow = (): string[] => (world.record()?.seats ?? []).map(({ id }) => id);
  const states = new Set<string>();
  const watch = async (durationMs: number): Promise<void> => {
    for (let ms = 0; ms < durationMs; ms += 250) {
      await world.run(250);
      states.add(world.health()?.state ?? 'no scheduler');
    }
  };
  try {
    world.startScheduler();
    await world.runUntil('the cluster is healthy', isHealthy, WITHIN_MS);
    world.startWriter();
    await world.run(10_000);
    const seats = [seatsNow()];
    world.requireUser(requiresUser);
    await watch(5_000);
    for (const kind of random.shuffle(FAILURE_KINDS)) {
      await causeFailure(world, random.pick(world.seatHosts()), kind);
      await watch(random.between(1_000, 60_000));
    }
    const onlyNeedsUser = (): boolean =>
      world.problems().every((why) => why.startsWith('blocked: needs-user'));
    await world.runUntil(
      'the cluster has recovered, as far as it can without a user',
      () => world.schedulerRuns && onlyNeedsUser(),
      WITHIN_MS,
    );
    seats.push(seatsNow());
    const listed = [membersNow(world)];
    const [host = ''] = world.seatHosts().filter(world.canLose);
    const agentId = world.loseHost(host);
    await world.markGone(agentId);
    await watch(10 * 60_000);
    listed.push(membersNow(world));
    world.requireUser('no');
    await world.runUntil('the lost member is replaced', isHealthy, WITHIN_MS);
    await world.run(15_000);
    expect(world.problems()).toEqual([]);
    return { states, seats, listed };
  } finally {
    world.end();
  }
}

const FAILURE_KINDS = ['etcd', 'supervisor', 'orphan', 'scheduler', 'power'] as const;

async function causeFailure(world: World, host: string, kind: (typeof FAILURE_KINDS)[number]): Promise<void> {
  switch (kind) {
    case 'etcd':
      world.killEtcd(host);
      return;
    case 'supervisor':
    case 'orphan':
      world.killSupervisor(host, { orphan: kind === 'orphan' });
      return;
    case 'scheduler':
      world.killScheduler('while etcd requires a user', 5_000);
      return;
    case 'power':
      world.reboot(host);
      await world.run(20_000);
      world.startAgent(host);
  }
}

/** Returns the member IDs in the cluster record, including those of lost members. */
const membersNow = (world: World): string[] =>
  (world.record()?.seats ?? []).flatMap(({ data }) => data?.memberId ?? []).toSorted();

test.for([
  { requiresUser: 'for-changes', seed: 1 },
  { requiresUser: 'always', seed: 2 },
] as const)(
  'an etcd that requires a user ($requiresUser) causes no member replacement or reported quorum loss',
  async ({ requiresUser, seed }) => {
    const { states, seats, listed } = await runWithAuthentication(requiresUser, seed);
    expect(seats[1]).toEqual(seats[0]);
    expect(listed[1]).toEqual(listed[0]);
    if (requiresUser === 'always') expect([...states]).not.toContain('quorum-lost');
  },
);
