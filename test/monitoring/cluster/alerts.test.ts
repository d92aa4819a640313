import { spawn } from 'node:child_process';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import { parseDurationMs } from '../../../src/base/duration.ts';
import { NOT_MEASURED } from '../../../src/protocol/api/drill-report.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { skipWithout } from '../../needs.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { ADMIN_TOKEN } from '../../readme-set-up.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../../recovery/trial.ts';
import { ask } from '../../tls/requests.ts';
import { clock, until } from '../../wait.ts';
import { DASHBOARD, PANEL_QUERIES, RULES } from '../shipped-files.ts';
import { ALERTS, nameOf, startPrometheus } from './prometheus.ts';

/* A closed cluster, and a Prometheus that has no token and no certificate. */

async function startWatched(context: TestContext, scheme: 'http' | 'https' = 'http') {
  skipWithout(context, 'prometheus');
  const trial = await startRecoveryTrial(context, { agents: 4 });
  const keyFile = join(trial.directory, 'order-key.pem');
  const args = ['--auto-reseed=false', `--archive=${trial.archive}`, `--order-key-file=${keyFile}`];
  trial.start(...args);
  await trial.inStage('closed');
  await trial.awaitArchived(1n);
  const caFile = join(trial.directory, 'ca.pem');
  writeFileSync(caFile, await trial.command('tls', 'ca'));
  const job = scheme === 'http' ? {} : { scheme, tls_config: { ca_file: caFile } };
  const prometheus = await startPrometheus([trial.apiUrl], job);
  await prometheus.awaitTargets(supervisorsOf(trial));
  await prometheus.awaitAlerts();
  return { trial, prometheus, args };
}

const supervisorsOf = (trial: RecoveryTrial): string[] =>
  trial.record().seats.map(({ host, ports }) => `${host}:${ports.supervisor}`);

test('the dashboard has data, and no alert fires during a rolling update', async (context) => {
  const { trial, prometheus, args } = await startWatched(context, 'https');
  await trial.startWriter();
  const { cluster, seats } = trial.record();
  const filled = (query: string): string =>
    query
      .replaceAll('$cluster_uuid', cluster)
      .replaceAll('$framework', 'etcd')
      .replaceAll('$__rate_interval', '20s');
  for (const query of PANEL_QUERIES) await prometheus.awaitResult(`(${filled(query)}) > -Inf`);
  for (const { name, query } of DASHBOARD.templating.list.slice(1)) {
    const [, selector = '', label = ''] = /^label_values\((.+), (\w+)\)$/.exec(filled(query)) ?? [];
    const values = (await prometheus.query(selector)).map(({ metric }) => metric[label]);
    expect(values).toEqual([filled(`$${name}`)]);
  }
  for (const query of PANEL_QUERIES)
    expect(await prometheus.query(filled(query).replaceAll(cluster, 'another')), query).toEqual([]);
  for (const path of ['/v1/log', '/v1/status'])
    expect((await ask(seats[0]?.ports.supervisor ?? 0, { ca: '' }, path)).status, path).toBe(401);

  // The update waits until the restart of the scheduler is over, so that each is judged by itself.
  const restartMs = clock.wallMs();
  await trial.scheduler().stop();
  trial.start(...args, '--snapshot-count=5000', '--update-strategy=canary');
  await trial.members();
  await prometheus.awaitResult('etcd_mesos:generation == 2 and etcd_mesos:generation offset 12s == 2');
  const updateMs = clock.wallMs();
  await trial.command('update', 'start', '--no-wait');
  await until('the first member', PHASE_MS_MAX, () => trial.record().rollout?.canary === 'held');
  await trial.command('plan', 'continue', 'update');
  await trial.settled(
    'the update',
    ({ rollout, seats: updated }) =>
      rollout === null && updated.every(({ pinned }) => pinned.etcd.snapshotCount === 5000),
  );
  const restarted = async (): Promise<unknown> =>
    await prometheus.query(
      `changes(process_start_time_seconds{slot!=""}[${clock.wallMs() - restartMs}ms]) > 0`,
    );
  await expect.poll(restarted, { timeout: PHASE_MS_MAX, interval: 500 }).toHaveLength(3);
  await prometheus.awaitAlerts();
  const updateTookMs = clock.wallMs() - updateMs;

  const planned = 'etcd_mesos_cluster_healthy_voters == 2 unless on () etcd_mesos_slot_down == 1';
  await prometheus.awaitResult(`count_over_time((${planned})[${updateTookMs}ms:1s])`);
  // No condition lasts from one member to the next, so a longer update adds up to no alert either.
  const lasting = Object.entries(await prometheus.streaksSince(updateMs)).filter(
    ([, seconds]) => seconds * 1000 > updateTookMs / 2,
  );
  expect(lasting).toEqual([]);
  const streaks = await prometheus.streaksSince(restartMs);
  expect(streaks).toHaveProperty(['Blocked update-waits']);
  for (const [name, seconds] of Object.entries(streaks)) {
    const rule = RULES.find(({ alert }) => alert === `EtcdMesos${name.split(' ')[0]}`);
    expect(seconds * 1000, name).toBeLessThan(parseDurationMs(rule?.for ?? '') ?? 0);
  }
});

test('the right alerts fire for a lost member, a stalled archive, a lost quorum and a dead scheduler', async (context) => {
  const { trial, prometheus } = await startWatched(context);
  await trial.startWriter();
  const firing = async (): Promise<string[]> =>
    (await prometheus.query(ALERTS))
      .map(({ metric }) => nameOf(metric))
      .filter((name) => !name.startsWith('Blocked'));
  const awaitFiring = async (...names: readonly string[]): Promise<void> =>
    await expect
      .poll(async () => (await firing()).toSorted(), { timeout: PHASE_MS_MAX, interval: 500 })
      .toEqual(names.toSorted());

  const [, lost] = await trial.members();
  const before = supervisorsOf(trial);
  await trial.hosts.powerOff(lost);
  await awaitFiring(`MemberDown ${lost.slot}`);
  await trial.hosts.markGone(lost);
  await trial.settled('the replacement', ({ seats }) => seats.every(({ id }) => id !== lost.id));
  expect(supervisorsOf(trial).filter((address) => !before.includes(address))).toHaveLength(1);
  await prometheus.awaitTargets(supervisorsOf(trial));
  await awaitFiring();

  renameSync(trial.archive, `${trial.archive}-away`);
  writeFileSync(trial.archive, '');
  await awaitFiring('ArchiveStalled');
  rmSync(trial.archive);
  renameSync(`${trial.archive}-away`, trial.archive);
  await awaitFiring();

  const [leader, follower] = await trial.members();
  await trial.hosts.powerOff(leader, follower);
  await prometheus.awaitResult('ALERTS{alertname="EtcdMesosNoQuorum"}');
  await trial.hosts.markGone(leader, follower);
  const outage = '{alertname=~"EtcdMesos(NoQuorum|RecoveryNeedsOperator)"}';
  await prometheus.awaitResult(`count(ALERTS${outage}) == 2`);
  expect(await firing()).not.toContain('SchedulerAbsent');

  await trial.scheduler().kill();
  await prometheus.awaitResult('ALERTS{alertname="EtcdMesosSchedulerAbsent",framework="etcd"} offset 15s');
  expect(await prometheus.query('etcd_mesos_cluster_spare_voters')).toEqual([]);
  expect(await prometheus.query(`ALERTS${outage}`)).toHaveLength(2);
});

test('status warns about a member whose fsync is slow, and old drills are noticed', async (context) => {
  skipWithout(context, 'strace');
  const { trial, prometheus } = await startWatched(context);
  const [, slow] = await trial.members();
  const delay = [
    '-f',
    '-qq',
    '-e',
    'trace=fdatasync',
    '-e',
    'inject=fdatasync:delay_enter=70ms',
    '-o',
    '/dev/null',
  ];
  const tracer = spawn('strace', [...delay, '-p', String(trial.hosts.etcdPids(slow)[0])], {
    stdio: 'ignore',
  });
  onTestFinished(() => void tracer.kill());
  await trial.startWriter();

  const report = {
    ...NOT_MEASURED,
    id: 'old',
    name: 'kill-leader',
    place: 'copy',
    outcome: 'failed',
    size: 3,
  };
  const api = createSchedulerClient(trial.scheduler().apiUrl() ?? '', { token: ADMIN_TOKEN });
  await api.post('/v1/drills', {
    ...report,
    startedAtMs: clock.wallMs() - 31 * 86_400_000,
    etcdVersion: null,
    problems: [],
  });
  await prometheus.awaitResult('count(ALERTS{alertname=~"EtcdMesosDrill(Failed|Overdue)"}) == 2');
  await prometheus.awaitResult('ALERTS{alertname="EtcdMesosDataNotSafe",verdict="not-fully"}');
  expect(await trial.command('status')).toMatch(/^data safe +not fully .*drill-failed/m);

  const pattern = new RegExp(`${slow.slot} on ${slow.hostname} is too slow.* about (\\d+) ms`);
  const [, p99Ms] = await until('the warning', 2 * PHASE_MS_MAX, async () =>
    pattern.exec((await api.view()).warnings.map(({ message }) => message).join('\n')),
  );
  expect(Number(p99Ms)).toBeGreaterThan(70);
  expect((await trial.cli('status', '--warnings')).stdout).toContain(
    `${slow.slot} on ${slow.hostname} is too slow`,
  );
  await prometheus.awaitResult('ALERTS{alertname="EtcdMesosSlowDisk"}');
  expect(trial.record().seats.map(({ task }) => task)).toContain(slow.task);
});
