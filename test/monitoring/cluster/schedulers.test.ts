import { expect, onTestFinished, test } from 'vitest';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { runCli } from '../../cli/run-cli.ts';
import { lacks, lacksZooKeeper } from '../../needs.ts';
import { SETTLE_MS, startSeveral } from '../../production/several-schedulers.ts';
import { clock, until } from '../../wait.ts';
import { startPrometheus } from './prometheus.ts';

const MEMBER_DOWN = 'ALERTS{alertname="EtcdMesosMemberDown",slot="etcd-1"}';
const targetsOf = ({ seats }: ClusterRecord, port: 'client' | 'supervisor'): string[] =>
  seats.map(({ host, ports }) => `${host}:${ports[port]}`);

test.skipIf(lacks('etcd', 'setpriv', 'prometheus') || lacksZooKeeper())(
  'a standby doubles no alert and no target, and a failover does not interrupt an alert',
  async () => {
    const world = await startSeveral();
    onTestFinished(({ task }) => world.close(task.result?.state === 'fail'));
    const first = await world.awaitLeader([world.start('first')]);
    const standby = world.start('second');
    const { record } = await world.settled('three members');
    await until('the standby', SETTLE_MS, async () => (await standby.view()).health.state === 'healthy');
    const prometheus = await startPrometheus([first.url(), standby.url()]);
    await prometheus.awaitResult('count(etcd_mesos_cluster_installed) == 2');
    await prometheus.awaitTargets(targetsOf(record, 'supervisor'));
    // This ZooKeeper is open to everybody, and no order key encrypts the CA's key in it.
    const warnings = ['Warning ca-key-exposed', 'Warning no-archive', 'Warning open-by-default'];
    await prometheus.awaitAlerts(...warnings);

    const paused = await runCli([
      'pod',
      'pause',
      'etcd-1',
      `--scheduler=${standby.url()}`,
      `--token-file=${world.tokenFile}`,
    ]);
    expect(paused.code, paused.stderr).toBe(0);
    const lasting = ['Blocked member-paused', 'MemberDown etcd-1', ...warnings];
    await prometheus.awaitAlerts(...lasting);
    await prometheus.awaitResult(`${MEMBER_DOWN} offset 3s`);

    const killedMs = clock.wallMs();
    first.kill('SIGKILL');
    await world.awaitLeader([standby]);
    await prometheus.awaitResult(`etcd_mesos:generation offset 12s > ${record.generation}`);
    await prometheus.awaitAlerts(...lasting);
    const seconds = Math.floor((clock.wallMs() - killedMs) / 1000);
    const streaks = await prometheus.streaksSince(killedMs);
    // The metrics did vanish for a while.
    expect(streaks['SchedulerAbsent']).toBeGreaterThan(0);
    for (const name of lasting) expect(streaks[name], name).toBeGreaterThanOrEqual(seconds);
  },
);
