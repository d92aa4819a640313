import { expect, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { isAsShown, stepsByHand } from './command-blocks.ts';
import { AS_ALICE, ETCDCTL, expectServed, loseScheduler, startCluster } from './readme-cluster.ts';

/* Outages of a cluster without a configuration directory. kept-files.test.ts has the loss of its site. */

test('a lost scheduler is replaced by hand', async (context) => {
  const [operator, mesos] = await startCluster(context);
  const tasks = (): unknown => mesos.agents.map((_, at) => mesos.tasks(at).map(({ taskId }) => taskId));
  const before = tasks();
  await loseScheduler(operator);
  await operator.run(`${ETCDCTL} put greeting meanwhile`);
  await operator.follow(...stepsByHand('The scheduler is lost'));
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client, 'meanwhile');
  expect(tasks()).toEqual(before);
});

test('the advice of status runs as printed, for a dead host and for a dead scheduler', async (context) => {
  const [operator, mesos] = await startCluster(context, 4);
  const run = async (commands: string): Promise<string> =>
    await operator.run(
      `export ETCD_MESOS_SCHEDULER=https://10.0.0.5:23400 ETCD_MESOS_TOKEN_FILE=admin.token\n${commands}`,
    );
  const shown = async (pattern: RegExp): Promise<string> =>
    await until(
      String(pattern),
      PHASE_MS_MAX,
      async () => pattern.exec(await run('etcd-mesos status || true'))?.[0],
    );
  mesos.stopAgent(2);
  await mesos.killHost(2);
  await operator.run(await shown(/etcd-mesos member replace .*/));
  await shown(/is healthy: 3 of 3/);

  await operator.kill('etcd-mesos scheduler');
  const direct = await shown(/etcd-mesos status --direct.*/);
  expect(await run(direct)).toContain('etcd has a quorum');
  await run('rm order-key.pem');
  await expect(run(direct)).rejects.toThrow('needs --order-key-file');
  const certificate = 'ETCDCTL_CACERT=ca.pem ETCDCTL_CERT=alice.crt ETCDCTL_KEY=alice.key';
  expect(await run(`${certificate} ${direct}`)).toContain('etcd has a quorum');
});

test('output that differs from the page in a word, a count or its order is noticed', () => {
  const shown = 'etcd is healthy: 3 of 3 voters\n…\nat revision 81234, 2s ago';
  expect(isAsShown('etcd is healthy: 3 of 3\n  voters and more at revision 7, 1m3s ago\n', shown)).toBe(true);
  for (const printed of [
    'etcd is degraded: 3 of 3 voters at revision 7, 2s ago',
    'etcd is healthy: 1 of 3 voters at revision 7, 2s ago',
    'at revision 7, 2s ago etcd is healthy: 3 of 3 voters',
    'etcd is healthy: 3 of 3 voters at revision 7, 2s ago, and an error',
  ])
    expect(isAsShown(printed, shown)).toBe(false);
});
