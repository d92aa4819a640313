import { expect, test } from 'vitest';
import { createWorld, type World } from './world.ts';

const WITHIN_MS = 20 * 60_000;

async function untilAllRunAs(world: World, user: string | undefined): Promise<void> {
  const isDone = (): boolean => world.record()?.seats.every((seat) => seat.user === user) === true;
  await world.runUntil(
    `every seat names ${user}`,
    () => world.schedulerRuns && isDone() && world.problems().length === 0,
    WITHIN_MS,
  );
}

/** The cluster runs as root, which is its first user, and the scheduler has just been given another. */
async function startChange(seed: number, size: number): Promise<World> {
  const world = createWorld({ seed, size, hosts: 4, latencyMs: 1, debug: false, spec: { user: 'root' } });
  world.startScheduler();
  await untilAllRunAs(world, undefined);

  world.startWriter();
  world.startWith({ user: 'own' });
  return world;
}

test.for(['before', 'after'] as const)(
  'a scheduler that is killed %s it places a successor finishes the change',
  async (when) => {
    const world = await startChange(1, 3);
    try {
      const seats = world.record()?.seats.map(({ id }) => id) ?? [];
      world.planCrash({ kind: 'call ACCEPT', nth: 1, when, downMs: 500 });
      await untilAllRunAs(world, 'own');

      expect(world.record()?.seats.filter(({ id }) => seats.includes(id))).toEqual([]);
      expect(world.record()?.epoch.number).toBe(1);
    } finally {
      world.end();
    }
  },
);

test('a change that is taken back halfway leaves the other members alone', async () => {
  const world = await startChange(2, 3);
  try {
    const seats = world.record()?.seats.map(({ id }) => id) ?? [];
    const kept = (): number => world.record()?.seats.filter(({ id }) => seats.includes(id)).length ?? 0;
    await world.runUntil('one member has moved', () => kept() === 2, WITHIN_MS);

    world.startWith({ user: 'root' });
    await untilAllRunAs(world, undefined);

    expect([kept(), world.record()?.user]).toEqual([2, undefined]);
  } finally {
    world.end();
  }
});

test('the only member gets the user too, and keeps it without the option', async () => {
  const world = await startChange(3, 1);
  try {
    const hasBegun = (): boolean => {
      world.forceUpdate();
      return (
        world.record()?.seats.some(({ user, data }) => user === 'own' && data?.started === true) === true
      );
    };
    await world.runUntil('the move has begun', hasBegun, WITHIN_MS);

    world.startWith({ user: undefined });
    await untilAllRunAs(world, 'own');

    expect(world.record()).toMatchObject({ user: 'own', epoch: { number: 1 } });
  } finally {
    world.end();
  }
});
