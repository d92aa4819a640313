import { expect, test } from 'vitest';
import { OWN_SERIES } from '../../../src/follower/follower-metrics.ts';
import { SERIES } from '../../../src/framework/view/metrics.ts';
import { METRIC_PREFIX, type MetricSeries } from '../../../src/protocol/api/metric-series.ts';
import { PROXY_SERIES } from '../../../src/proxy/proxy-api.ts';

function tableOf<Status>(all: readonly MetricSeries<Status>[]): readonly string[] {
  const rows = all.map((series) => {
    const labels = series.labels.map((label) => `\`${label}\``).join(', ');
    return `| \`${METRIC_PREFIX}${series.name}\` | ${series.type} | ${labels} | ${series.help} |`;
  });
  return ['| name | type | labels | meaning |', '| --- | --- | --- | --- |', ...rows];
}

test('docs/reference/metrics.md is up to date', async () => {
  const page = [
    '# Metrics',
    '',
    'The scheduler serves its metrics at `/v1/metrics/prometheus`, and the [proxy](../proxy.md) at `/metrics`. Both add the',
    'standard `process_*` and `nodejs_*` metrics. Counters reset to 0 when the process restarts.',
    'This page is generated from `src/framework/view/` and `src/proxy/proxy-api.ts` by `npm run docs`.',
    '',
    '## Scheduler',
    '',
    ...tableOf(SERIES),
    '',
    'Prometheus values are floats, so revisions above 2^53 are rounded. `/v1/view` returns the exact revision.',
    '',
    '## Follower',
    '',
    'A [follower](../monitoring.md#a-follower) has the `etcd_mesos_archive_*` metrics above, and these:',
    '',
    ...tableOf(OWN_SERIES),
    '',
    '## Proxy',
    '',
    ...tableOf(PROXY_SERIES),
    '',
  ].join('\n');
  await expect(page).toMatchFileSnapshot('../../../docs/reference/metrics.md');
});
