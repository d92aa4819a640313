import { expect, test } from 'vitest';
import { startPass } from '../../src/reconcile/pass.ts';
import { newOutage } from '../../src/reconcile/recovery/outage.ts';
import { SmallWorld } from '../reconcile/small-world.ts';
import { createServingChecks } from './serving-checks.ts';

function checksOf(hasOutage: boolean) {
  const world = new SmallWorld();
  world.until(() => world.isWhole());
  const outage = hasOutage ? newOutage(startPass(world.spec, world.record, world.observe(0))) : null;
  const violations: string[] = [];
  const checks = createServingChecks({
    clock: { monotonicMs: () => 20_000 },
    nodes: () => [
      { hungSinceMs: 0, data: { memberId: 'long' } },
      { hungSinceMs: 15_000, data: { memberId: 'brief' } },
    ],
    record: () => ({ ...world.record, outage }),
    onViolation: (text) => violations.push(text),
  });
  return { checks, violations, task: world.seat('etcd-0').task };
}

test('detects that a member counts as healthy long after its disk has hung', () => {
  const { checks, violations } = checksOf(false);
  const publish = (healthy: string): void =>
    checks.published(['long', 'brief'].map((memberId) => ({ memberId, healthy: memberId === healthy })));
  for (const healthy of ['brief', 'brief', 'long']) publish(healthy);
  expect(violations).toEqual([]);
  publish('long');
  expect(violations).toEqual([expect.stringContaining('member long counts as healthy')]);
});

test('detects that a launch is killed before its timeout during an outage', () => {
  const { checks, violations, task } = checksOf(true);
  checks.launchKilled(task, 200_000);
  checks.launchKilled('a task that is not wanted', 70_000);
  expect(violations).toEqual([]);
  checks.launchKilled(task, 70_000);
  expect(violations).toEqual([expect.stringContaining('is killed 70 s after its launch')]);
});
