import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { expectSameMembers } from '../production/trial.ts';
import { until } from '../wait.ts';
import { type OperationsTrial, PHASE_MS_MAX, type SettledCluster, startTrial } from './trial.ts';

/* An operator starts to uninstall the service, and then cancels. */

let trial: OperationsTrial & { readonly initial: SettledCluster };

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('uninstall', { agents: 3 });
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

test('no data is destroyed without a confirmation, and an uninstall can be cancelled until then', async () => {
  const { initial } = trial;
  expect(await trial.command('uninstall')).toContain('members keep running and all commands still work');
  const resumed = await trial.cli('plan', 'resume', 'deploy');
  expect([resumed.code, resumed.stderr]).toEqual([1, expect.stringContaining('uninstall --destroy-data')]);
  expect(await trial.command('uninstall', '--cancel')).toContain('nothing was stopped');

  // Only an offered volume can be destroyed, and a deactivated agent is not offered.
  const agents = [...trial.mesos.agents.keys()];
  for (const agent of agents) await trial.mesos.deactivateAgent(agent);
  await trial.command('uninstall', '--destroy-data', '--no-wait');
  await until('every member is stopped', PHASE_MS_MAX, () =>
    trial.record().seats.every(({ taskEnd }) => taskEnd !== null),
  );
  const refused = await trial.cli('pod', 'restart', 'etcd-0');
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('uninstall --cancel')]);
  expect(await trial.command('uninstall', '--cancel')).toContain('no data was destroyed');
  for (const agent of agents) await trial.mesos.reactivateAgent(agent);
  const restored = await trial.settled('every member is healthy again');
  expectSameMembers(initial, restored);
  await trial.expectNoLostWrites();
});
