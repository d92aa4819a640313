import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { runCli } from '../../cli/run-cli.ts';
import { PREVIOUS, releasedProgram } from '../../compatibility/released-program.ts';
import { lacks, lacksZooKeeper } from '../../needs.ts';
import { SETTLE_MS, startSeveral } from '../../production/several-schedulers.ts';
import { startTrial } from '../../production/trial.ts';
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

test.skipIf(lacks('etcd', 'setpriv', 'prometheus'))(
  'members of the previous release are scraped, and the diagnostics say what they lack',
  async (context) => {
    const program = await releasedProgram(context, PREVIOUS);
    const trial = await startTrial('monitoring', 3, { isOpen: true });
    onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));
    const released = trial.startBuilt(program);
    const { record } = await trial.settled('three members');
    await released.stop();
    const scheduler = trial.start();
    await until(
      'the new scheduler',
      SETTLE_MS,
      async () => (await scheduler.view()).health.state === 'healthy',
    );
    const url = scheduler.apiUrl() ?? '';
    const prometheus = await startPrometheus([url]);
    await prometheus.awaitTargets(targetsOf(record, 'client'));
    await prometheus.awaitResult('count(etcd_server_has_leader{framework="etcd"} == 1) == 3');

    const out = join(trial.directory, 'report.json');
    const { stdout } = await runCli(['diagnostics', '--scheduler', url, '--out', out]);
    expect(stdout).toMatch(
      /^Missing: (logs of etcd-\d on \S+ ){3}its supervisor is of an earlier release\nWrote/,
    );
    const member = { status: { phase: 'running' }, logs: null };
    expect(JSON.parse(readFileSync(out, 'utf8'))).toMatchObject({
      scheduler: { members: [member, member, member] },
    });
  },
);
