import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('quota', 3);
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

test('the status reports a quota that blocks a launch, and raising the quota unblocks the launch', async () => {
  const limit = async (cpus: number): Promise<void> => {
    const quota_configs = [{ role: 'etcd-role', limits: { cpus: { value: cpus } } }];
    await trial.callMaster({ type: 'UPDATE_QUOTA', update_quota: { quota_configs } });
  };
  // This quota fits two of the three members, because each needs slightly more than the configured 0.1 CPUs.
  await limit(0.25);
  const scheduler = trial.start();
  const blocked = await until('the quota in the status', PHASE_MS_MAX, async () => {
    const { blocked: all } = await scheduler.view();
    return all.find(({ code }) => code === 'quota-reached');
  });
  expect(blocked.message).toContain("role 'etcd-role' has too little quota left");
  expect(blocked.message).toContain('0.22 of 0.25 are used');
  await limit(1);
  await trial.settled('three members');
});
