import { expect, test } from 'vitest';
import { livenessProblems, noObstacles } from './liveness-check.ts';
import { formCluster } from './settling.ts';
import { createWorld } from './world.ts';

test('the liveness check demands what the living agents could hold, and no more', async ({
  onTestFinished,
}) => {
  const world = createWorld({ seed: 1, size: 3, hosts: 4, latencyMs: 1, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 0);
  const [host = ''] = world.seatHosts();
  const spares = world.hosts.filter((other) => !world.seatHosts().includes(other));
  const schedule = [host, ...world.hosts.filter((other) => other !== host)];
  const problems = (obstacles: object): readonly string[] =>
    livenessProblems(world, { ...noObstacles(), ...obstacles });

  expect(problems({})).toEqual([]);
  expect(problems({ schedule })).toEqual([`${host} is the next to go down, and has a voter`]);
  expect(problems({ schedule, firewalled: spares })).toEqual([]);

  world.reboot(host);
  expect(problems({ off: [host] })).not.toEqual([]);
  expect(problems({ off: [host], firewalled: spares })).toEqual([]);
  expect(problems({ off: [host, ...spares] })).toEqual([]);
});
