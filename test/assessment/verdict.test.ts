import { expect, test } from 'vitest';
import { assessed } from '../../src/assessment/assess.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { statusPage } from '../../src/framework/page/status-page.ts';
import { createMetrics } from '../../src/framework/view/metrics.ts';
import { publishedViewSchema } from '../../src/protocol/api/view.ts';
import { EVERY_PROBLEM } from './every-problem.ts';

/* test/monitoring/rules.slow.test.ts takes the same clusters through the alerts. */

test.for(EVERY_PROBLEM)('with $code, every surface answers $verdict', async ({ code, data, verdict }) => {
  const view = assessed(data.view);
  const received = publishedViewSchema.parse(JSON.parse(JSON.stringify(view)));
  const status = renderStatus(assessed(received), (text) => text, { explainsWarnings: true });
  const page = String(await statusPage({ ...data, view }));
  const answerIn = (text: string, pattern: RegExp): string | undefined =>
    pattern.exec(text)?.[1]?.trim().toLowerCase().replace(' ', '-');
  expect({
    json: received.safety?.verdict,
    status: answerIn(status, /^data safe +([a-z ]+)/m),
    page: answerIn(page, /class="verdict">.*?<span>([\w ]+)\./),
    metrics: answerIn(await createMetrics().render(view), /^etcd_mesos_data_safe\{verdict="(.+)"\} 1$/m),
  }).toEqual({ json: verdict, status: verdict, page: verdict, metrics: verdict });
  expect(received.safety?.codes).toEqual(verdict === 'yes' ? [] : [code]);
  for (const text of [status, page]) expect(text).toContain(code);
});
