import { describe, expect, onTestFinished, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import { createWorld, type World } from './world.ts';
import type { WorldOptions } from './world-basics.ts';

/** Returns once the record is rebuilt without the seat `away`, and its slot has a new seat that is still empty. */
async function adoptedWithoutOne(more: Partial<WorldOptions> = {}): Promise<{ world: World; away: Seat }> {
  const spec = { unreachableTimeoutMs: 60_000, ...more.spec };
  const world = createWorld({ seed: 1, size: 3, hosts: 5, latencyMs: 1, debug: false, ...more, spec });
  onTestFinished(world.end);
  await formCluster(world, 6_000);

  const away = world.record()?.seats[0] ?? expect.unreachable();
  world.cutFromMaster(away.host);
  const isNoticed = (): boolean => (world.record()?.seats[0]?.absentMs ?? 0) > 0;
  await world.runUntil('the agent is unreachable', isNoticed, HEALTHY_WITHIN_MS);

  await world.wipeRecord();
  const hasSuccessor = (): boolean =>
    world.record()?.seats.some(({ slot, data }) => slot === away.slot && data?.started === false) === true;
  await world.runUntil('the slot has a new seat', hasSuccessor, HEALTHY_WITHIN_MS);
  expect(seatIds(world)).not.toContain(away.id);
  return { world, away };
}

function seatIds(world: World): readonly string[] {
  return world.record()?.seats.map(({ id }) => id) ?? [];
}

function untilHealthy(world: World): Promise<void> {
  return world.runUntil('the cluster is healthy', () => isHealthy(world), HEALTHY_WITHIN_MS);
}

describe('a voter whose agent is unreachable during an adoption', () => {
  test.for<[string, Partial<WorldOptions>]>([
    ['volumes', {}],
    ['sandboxes', { storage: 'sandbox' }],
    ['TLS', { hasTls: true, spec: { tls: { isRequired: true, lifetimeMs: 86_400_000 } } }],
  ])('keeps its place and its task, with %s', async ([, options]) => {
    const { world, away } = await adoptedWithoutOne(options);

    world.network.heal(away.host);
    await untilHealthy(world);

    const seats = world.record()?.seats.filter(({ slot }) => slot === away.slot);
    expect(seats).toMatchObject([{ id: away.id, task: away.task, data: { memberId: away.data?.memberId } }]);
    expect(world.calls).not.toContain('order member-remove');
  });

  test('is replaced if the master hides its task', async () => {
    const { world, away } = await adoptedWithoutOne();

    world.deny(['view_tasks']);
    world.network.heal(away.host);
    await untilHealthy(world);

    expect(seatIds(world)).not.toContain(away.id);
  });

  test('does not get its seat back once it has been replaced', async () => {
    const { world, away } = await adoptedWithoutOne();
    await world.runUntil('the successor votes', () => world.health()?.healthyVoters === 3, HEALTHY_WITHIN_MS);

    let wasTakenBack = false;
    void world
      .recordWhere(({ seats }) => seats.some(({ id }) => id === away.id))
      .then(() => {
        wasTakenBack = true;
      });
    world.network.heal(away.host);
    await untilHealthy(world);

    expect(wasTakenBack).toBe(false);
  });
});
