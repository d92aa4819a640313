import { expect, test } from 'vitest';
import { createMetrics, SERIES } from '../../../src/framework/view/metrics.ts';
import { METRIC_PREFIX } from '../../../src/protocol/api/metric-series.ts';
import { get } from '../api/api-fixture.ts';
import { emptySlot, sampleArchive, sampleMember, sampleView } from '../sample-view.ts';

test('every defined metric is exported with its value from the view', async () => {
  const view = sampleView({
    archive: sampleArchive({ state: 'away', lagMs: 1_500, lastVerification: null }),
    blocked: [
      { code: 'waits-for-offers', slot: 'etcd-0', message: 'm' },
      { code: 'waits-for-offers', slot: 'etcd-1', message: 'm' },
    ],
  });
  const answer = await get(view, '/v1/metrics/prometheus');
  expect(answer.headers.get('content-type')).toMatch(/^text\/plain; version=0\.0\.4/);
  const text = await answer.text();
  for (const series of SERIES) expect(text).toContain(`# HELP ${METRIC_PREFIX}${series.name} ${series.help}`);
  const lines = text.split('\n');
  for (const line of [
    'etcd_mesos_cluster_voters 3',
    'etcd_mesos_cluster_health{state="healthy"} 1',
    'etcd_mesos_cluster_health{state="quorum-lost"} 0',
    'etcd_mesos_blocked{code="waits-for-offers"} 2',
    'etcd_mesos_task_updates_total{state="TASK_RUNNING"} 3',
    'etcd_mesos_archive_configured 1',
    'etcd_mesos_archive_state{state="away"} 1',
    'etcd_mesos_archive_state{state="following"} 0',
    'etcd_mesos_archive_lag_seconds 1.5',
    'etcd_mesos_archive_last_full_timestamp_seconds 1767237420',
    'etcd_mesos_archive_last_verification_timestamp_seconds 0',
    'etcd_mesos_scheduler_pass_seconds_total 2.5',
    'etcd_mesos_member_is_leader{slot="etcd-0",seat="etcd-0-a1b2",member="8e9e05c52164694d"} 1',
    'etcd_mesos_member_db_size_bytes{slot="etcd-2",seat="etcd-2-a1b2",member="91bc3c398fb3c146"} 20480',
  ]) {
    expect(lines).toContain(line);
  }
});

test('the metrics of removed members disappear, and counters are not added up twice', async () => {
  const metrics = createMetrics();
  await metrics.render(sampleView());
  const text = await metrics.render(sampleView({ members: [sampleMember(1), emptySlot('etcd-0')] }));
  expect(text.split('\n').filter((line) => line.includes('slot="etcd-0"'))).toEqual([
    'etcd_mesos_slot_down{slot="etcd-0"} 1',
  ]);
  expect(text).toContain('etcd_mesos_tasks_launched_total 3');
});
