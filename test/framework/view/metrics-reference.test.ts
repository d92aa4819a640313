import { expect, test } from 'vitest';
import { METRIC_PREFIX, SERIES } from '../../../src/framework/view/metrics.ts';

test('docs/reference/metrics.md is up to date', async () => {
  const rows = SERIES.map((series) => {
    const labels = series.labels.map((label) => `\`${label}\``).join(', ');
    return `| \`${METRIC_PREFIX}${series.name}\` | ${series.type} | ${labels} | ${series.help} |`;
  });
  const page = [
    '# Scheduler metrics',
    '',
    'The scheduler serves these metrics at `/v1/metrics/prometheus`, along with the standard `process_*` and',
    '`nodejs_*` metrics. Counters reset to 0 when the scheduler restarts.',
    'This page is generated from `src/framework/view/metrics.ts` by `npm run docs`.',
    '',
    '| name | type | labels | meaning |',
    '| --- | --- | --- | --- |',
    ...rows,
    '',
    'Prometheus values are floats, so revisions above 2^53 are rounded. `/v1/view` returns the exact revision.',
    '',
  ].join('\n');
  await expect(page).toMatchFileSnapshot('../../../docs/reference/metrics.md');
});
