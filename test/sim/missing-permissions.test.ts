import { afterEach, beforeEach, expect, test } from 'vitest';
import { createWorld, type World } from './world.ts';

const WITHIN_MS = 120_000;

let world: World;

beforeEach(() => {
  world = createWorld({ seed: 1, size: 1, hosts: 1, latencyMs: 1, debug: false });
  world.startScheduler();
});
afterEach(() => world.end());

function untilHealthy(): Promise<void> {
  return world.runUntil('the cluster is healthy', () => world.problems().length === 0, WITHIN_MS);
}

function expectDenial(action: string): void {
  const [first] = world.blocked();
  expect(first?.code).toBe('not-authorized');
  expect(first?.message).toMatch(new RegExp(`authorized to .*${action}[^{]*etcd-mesos permissions`));
  expect(JSON.stringify(world.blocked())).not.toMatch(/tarball|supervisor/);
}

test.for([
  ['reserve_resources', 'RESERVE_RESOURCES'],
  ['create_volumes', 'CREATE_VOLUME'],
  ['run_tasks', 'launch task'],
] as const)(
  'a deployment reports that %s is denied, and continues once it is granted',
  async ([acl, action]) => {
    world.deny([acl]);
    await world.run(30_000);
    expectDenial(action);
    world.deny([]);
    await untilHealthy();
    expect(world.blocked()).toEqual([]);
  },
);

test.for([
  ['destroy_volumes', 'DESTROY_VOLUME'],
  ['unreserve_resources', 'UNRESERVE_RESOURCES'],
] as const)(
  'an uninstall reports that %s is denied, and waits until it is granted',
  async ([acl, action]) => {
    await untilHealthy();
    world.deny([acl]);
    world.uninstall('operator');
    await world.run(world.unreachableTimeoutMs + 30_000);
    expectDenial(action);
    world.deny([]);
    await world.runUntil('uninstalled', () => world.uninstalled, WITHIN_MS);
    expect(world.leftovers()).toEqual([]);
  },
);
