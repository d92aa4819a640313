import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { awaitServing } from '../../../src/install/start/verify.ts';
import { createWaitReport, whileWaiting } from '../../../src/install/start/waiting.ts';
import { sampleView } from '../../framework/sample-view.ts';

let printed: string[] = [];
beforeEach(() => {
  printed = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => printed.push(String(text).trim()) > 0);
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test('a slow wait says what it is for, and a quick one says nothing', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const after = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

  const waits = [
    whileWaiting('for the quick one', after(500)),
    whileWaiting('for the slow one', after(9_000)),
  ];
  await vi.advanceTimersByTimeAsync(4_000);
  expect(printed).toEqual(['waiting: for the slow one']);

  await vi.advanceTimersByTimeAsync(60_000);
  await Promise.all(waits);
  expect(printed).toHaveLength(1);
});

test('a loop names a cause when it appears or returns, but not when only its time runs on', () => {
  const report = createWaitReport();
  report(['etcd-0 is silent for 58s']);
  report(['etcd-0 is silent for 1m2s']);
  report(['etcd-1 is silent for 1s']);
  report(['etcd-1 is silent for 2s', 'etcd-0 is silent for 1s']);

  expect(printed.map((line) => /etcd-\d/.exec(line)?.[0])).toEqual(['etcd-0', 'etcd-1', 'etcd-0']);
});

test('the wait for a cluster is not silent if the scheduler names no obstacle', async () => {
  const healthy = sampleView();
  const views = [{ ...healthy, blocked: [], health: { ...healthy.health, state: 'forming' as const } }];
  const scheduler = {
    look: async () => ({
      state: 'answers' as const,
      view: views.shift() ?? healthy,
      tasks: new Map(),
      notes: [],
    }),
    command: () => ({ run: [], typed: '' }),
  };

  await awaitServing(scheduler, { isConfirmed: false, needsMaster: false });
  expect(printed).toEqual(['waiting: for healthy members. The cluster’s state is forming']);
});
