import { expect, test } from 'vitest';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import type { PublishedRecovery } from '../../../src/protocol/api/recoveries.ts';
import type { WriteLoss } from '../../../src/protocol/record/recovery.ts';
import { OUTLOOK, RECOVERY_REPORT, viewWith } from '../sample-recovery.ts';

/** Returns the recovery metrics that are not 0, without their common prefix. */
async function metricsOf(recovery: Partial<PublishedRecovery>): Promise<readonly string[]> {
  const text = await createMetrics().render(viewWith(recovery));
  return text.match(/(?<=^etcd_mesos_recovery_).* (?!0$)\S+$/gm) ?? [];
}

test('all recovery metrics are 0 without an outage or a recovery', async () => {
  expect(await metricsOf({})).toEqual([]);
});

test('an outage that needs an operator can be alerted on', async () => {
  expect(await metricsOf({ outlook: { ...OUTLOOK, state: 'asking' } })).toEqual(['outage{state="asking"} 1']);
});

test.each<[WriteLoss, string[]]>([
  [{ kind: 'complete' }, []],
  [{ kind: 'possible', boundMs: 1500 }, ['last_loss_bound_seconds 1.5']],
  [{ kind: 'possible', boundMs: null }, ['last_loss_bound_seconds -1']],
])('a recovery that is starting its epoch is reported with the loss %o', async (loss, bound) => {
  const last = { ...RECOVERY_REPORT, state: 'starting', decidedAtMs: 7000, tookMs: 2000, loss } as const;
  expect(await metricsOf({ last })).toEqual([
    'running 1',
    'last_timestamp_seconds 7',
    'last_duration_seconds 2',
    ...bound,
  ]);
});
