import { expect, onTestFinished, test } from 'vitest';
import { readHistory } from '../../../src/runtime/drills/history-client.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { lacks, lacksZooKeeper } from '../../needs.ts';
import { SETTLE_MS, startSeveral } from '../../production/several-schedulers.ts';
import { until } from '../../wait.ts';
import { startDrill } from './drill-process.ts';

test.skipIf(lacks('etcd', 'setpriv') || lacksZooKeeper())(
  'a standby takes over a live drill, replaces only one member, and keeps the history in ZooKeeper',
  async () => {
    const world = await startSeveral();
    onTestFinished(({ task }) => world.close(task.result?.state === 'fail'));
    const options = { args: ['--allow-drills'] };
    const first = await world.awaitLeader([world.start('first', options)]);
    const standby = world.start('second', options);
    const before = await world.settled('three members');
    await until(
      'a healthy cluster',
      SETTLE_MS,
      async () => (await standby.view()).health.state === 'healthy',
    );
    const url = standby.url();

    // Without offers, the replacement waits for the next scheduler.
    const agents = [...world.cluster.agents.keys()];
    for (const agent of agents) await world.cluster.deactivateAgent(agent);
    const connection = [`--scheduler=${url}`, `--token-file=${world.tokenFile}`];
    const command = startDrill(['replace-member', '--live', '--yes', ...connection]);
    await until('the fault', SETTLE_MS, async () => (await world.record()).drill?.victim);
    first.kill('SIGKILL');
    await world.awaitLeader([standby]);
    for (const agent of agents) await world.cluster.reactivateAgent(agent);

    const reports = await command.reports(0);
    expect(reports).toMatchObject([{ outcome: 'passed', writes: { missing: 0 } }]);
    const after = await world.settled('the drill to be wound up', ({ drill }) => drill === undefined);
    expect([...after.voters].filter(([slot, id]) => before.voters.get(slot) !== id)).toHaveLength(1);
    expect(await readHistory(createSchedulerClient(url))).toMatchObject([
      { id: reports[0]?.id, outcome: 'passed' },
    ]);
  },
);
