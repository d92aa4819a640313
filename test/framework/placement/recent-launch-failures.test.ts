import { expect, test } from 'vitest';
import { createRecentLaunchFailures } from '../../../src/framework/placement/recent-launch-failures.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { record, seat } from '../fixtures.ts';

const FAILED = { cause: 'never-launched', message: 'port 31002 is held' } as const;

const failedAt = (at: number): Seat => seat({ id: `etcd-0-${at}`, lost: FAILED });

test('an agent on which launches keep failing is retried with a backoff of up to ten minutes', () => {
  const failures = createRecentLaunchFailures();
  let nowMs = 0;
  const pausesS: number[] = [];
  for (let at = 0; at < 10; at += 1) {
    const [agent] = failures.update({ ...record(), seats: [failedAt(at)] }, nowMs).values();
    expect(agent).toMatchObject({ reason: FAILED.message });
    pausesS.push((agent?.pauseMs ?? 0) / 1000);
    nowMs += agent?.pauseMs ?? 0;
    expect([...failures.update({ ...record(), seats: [] }, nowMs).values()]).toMatchObject([{ pauseMs: 0 }]);
  }
  expect(pausesS).toEqual([0, 10, 20, 40, 80, 160, 320, 600, 600, 600]);
});
