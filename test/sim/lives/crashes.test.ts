import { describe, expect, test } from 'vitest';
import { type CrashPlan, describeCrash } from '../crash-point.ts';
import { createChance } from '../prng.ts';
import { runPlainDisaster } from '../recovery/disaster-run.ts';
import { createWorld, type World } from '../world.ts';

/** Runs the same scenario once for each kind of scheduler call, and kills the scheduler at that call. */

const HEALTHY_WITHIN_MS = 10 * 60_000;

interface RunResult {
  readonly calls: ReadonlySet<string>;
  readonly crashes: readonly string[];
}

/**
 * The scenario: a cluster forms, a member is killed and restarts on its seat, a host is lost, and an agent is
 * unreachable for a while and returns with its task.
 */
async function runWith(plan: CrashPlan | null): Promise<RunResult> {
  // The retention must be shorter than the scenario, or nothing is compacted.
  const spec = { autoCompactionRetentionMs: 20_000 };
  const world = createWorld({ seed: 7, size: 3, hosts: 5, latencyMs: 1, spec, debug: false });
  const untilHealthy = async (what: string) =>
    await world.runUntil(what, () => world.schedulerRuns && world.problems().length === 0, HEALTHY_WITHIN_MS);
  try {
    world.planCrash(plan === null ? null : { ...plan, downMs: 500 });
    world.startScheduler();
    await untilHealthy('the cluster has formed');
    world.startWriter();
    await world.run(6_000);
    world.killSupervisor(seatHost(world, 0), { orphan: false });
    await untilHealthy('the member is back on its seat');
    const lost = seatHost(world, 1);
    await world.markGone(world.loseHost(lost));
    await untilHealthy('the lost member is replaced');
    const hidden = seatHost(world, 2);
    world.cutFromMaster(hidden);
    await world.run(world.unreachableTimeoutMs + 15_000);
    world.network.heal(hidden);
    await untilHealthy('the unreachable member is replaced and its task has ended');
    await world.run(5_000);
    await untilHealthy('the cluster is still healthy, or has recovered from a late scheduler crash');
    return { calls: world.calls, crashes: world.crashes };
  } finally {
    world.end();
  }
}

function seatHost(world: World, slot: number): string {
  const seat = world.record()?.seats.find((known) => known.slot === `etcd-${slot}`);
  if (seat === undefined) throw new Error(`etcd-${slot} has no seat`);
  return seat.host;
}

const CHANGES = [
  'append',
  'save',
  'call SUBSCRIBE',
  'call ACCEPT',
  'call ACKNOWLEDGE',
  'call ACKNOWLEDGE_OPERATION_STATUS',
  'call DECLINE',
  'call KILL',
  'call RECONCILE',
  'call REVIVE',
  'call SUPPRESS',
  'order prepare',
  'order start',
  'order member-add',
  'order member-remove',
  'order member-promote',
  'order compact',
];
/** Matches read-only calls. */
const READS = /^(call GET_|order hash-kv$)/;
/**
 * The calls that occur only once in the scenario. For every other kind, the scheduler is killed at the second call,
 * because more work is in progress by then.
 */
const ONCE: ReadonlySet<string> = new Set([
  'append',
  'call SUBSCRIBE',
  'call KILL',
  'call RECONCILE',
  'order compact',
]);
/** Only a scheduler that takes over sends this order. */
const TAKE_OVER = 'order fence';

describe('recovery from a scheduler crash', () => {
  test('makes exactly the kinds of mutating calls that are tested here', async () => {
    const { calls } = await runWith(null);
    const changing = [...calls].filter((call) => !READS.test(call));
    expect(changing.toSorted()).toEqual(CHANGES.toSorted());
  });

  for (const kind of [...CHANGES, TAKE_OVER]) {
    test.each(['before', 'sent', 'after'] as const)(
      `leaves a healthy cluster when killed at ${kind}: %s`,
      async (when) => {
        const takesOver = kind === TAKE_OVER;
        const { crashes } = takesOver
          ? await runWithTakeOver({ kind, nth: 1, when })
          : await runWith({ kind, nth: ONCE.has(kind) ? 1 : 2, when });
        expect(crashes.some((why) => why.includes(kind))).toBe(true);
      },
    );
  }
});

/** Kills the first scheduler to force a takeover, then kills its successor at the planned call. */
async function runWithTakeOver(plan: CrashPlan): Promise<RunResult> {
  const world = createWorld({ seed: 8, size: 3, hosts: 4, latencyMs: 1, debug: false });
  const untilHealthy = async (what: string) =>
    await world.runUntil(what, () => world.schedulerRuns && world.problems().length === 0, HEALTHY_WITHIN_MS);
  try {
    world.startScheduler();
    await untilHealthy('the cluster has formed');
    world.planCrash({ ...plan, downMs: 500 });
    world.killScheduler('by the test', 100);
    await world.run(1_000);
    await world.markGone(world.loseHost(seatHost(world, 1)));
    await untilHealthy('the lost member is replaced');
    return { calls: world.calls, crashes: world.crashes };
  } finally {
    world.end();
  }
}

describe.each(['disks-lost', 'restore'] as const)('a scheduler crash during the disaster %s', (name) => {
  /** Returns `false` if the recovery finished before the planned call. */
  async function crashesAt(plan: CrashPlan): Promise<boolean> {
    const random = createChance(1).stream('scenario');
    const world = createWorld({ seed: 1, size: 3, hosts: 5, latencyMs: 1, isArchived: true, debug: false });
    void world
      .recordWhere(({ recovery }) => recovery !== null)
      .then(() => world.planCrash({ ...plan, downMs: 500 }));
    try {
      await runPlainDisaster({ world, random, faults: [], say: () => {} }, name);
      return world.crashes.length > 0;
    } catch (cause) {
      throw new Error(describeCrash(plan), { cause });
    } finally {
      world.end();
    }
  }

  // A restore keeps the running supervisors, so it accepts no offer.
  const kinds = ['save', 'any order', 'any archive', ...(name === 'restore' ? [] : ['call ACCEPT'])];
  const plans = kinds.flatMap((kind) => (['before', 'after'] as const).map((when) => ({ kind, when })));
  test.for(plans)('does not change the outcome: $when each $kind', async (plan) => {
    let nth = 1;
    while (await crashesAt({ ...plan, nth })) nth += 1;
    expect(nth).toBeGreaterThan(1);
  });
});
