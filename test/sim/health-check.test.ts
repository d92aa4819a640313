import { expect, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { viewWith } from '../framework/sample-recovery.ts';
import { createHealthCheck } from './health-check.ts';

/** Returns a function that shows a state for some seconds, while only the cluster `serving` has a quorum. */
function watcher(): (seconds: number, state: PublishedView['health']['state'], cluster?: string) => void {
  let nowMs = 0;
  let view = viewWith({});
  const check = createHealthCheck({
    clock: { monotonicMs: () => nowMs },
    hasQuorum: (clusterId) => clusterId === 'serving',
    view: () => view,
  });
  return (seconds, state, cluster = 'dead') => {
    view = { ...view, health: { state, voters: 3, healthyVoters: 1, leader: null } };
    for (const endMs = nowMs + seconds * 1000; nowMs < endMs; nowMs += 500) check(cluster);
  };
}

test.for(['healthy', 'degraded'] as const)('detects a cluster that stays %s without a quorum', (state) => {
  const show = watcher();
  show(60, state, 'serving');
  show(16, state);
  expect(() => show(1, state)).toThrow(`E6 violated: the cluster is shown as ${state}`);
});

test('adds the times up until the quorum is back', () => {
  const show = watcher();
  show(10, 'healthy');
  show(1, 'healthy', 'serving');
  show(10, 'healthy');
  show(60, 'unknown');
  expect(() => show(10, 'healthy')).toThrow('E6 violated');
});
