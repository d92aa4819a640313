import { jsonOf } from '../../base/body.ts';
import { commandReceiptSchema } from '../../protocol/api/answers.ts';
import type { DrillReport } from '../../protocol/api/drill-report.ts';
import { drillHistorySchema } from '../../protocol/api/drill-routes.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type SchedulerClient, SchedulerClientError } from '../http/scheduler-client.ts';

/* These functions reject with a `SchedulerClientError`. */

/** Returns the reports that the scheduler keeps, oldest first. */
export async function readHistory(api: SchedulerClient): Promise<readonly DrillReport[]> {
  await viewWithDrills(api);
  return (await api.read('/v1/drills', drillHistorySchema)).reports;
}

/** Adds a report to the history. It is safe to repeat. */
export async function storeReport(api: SchedulerClient, report: DrillReport): Promise<void> {
  await viewWithDrills(api);
  await api.post('/v1/drills', report);
}

/** Ends the drill on the running cluster. Returns what the scheduler did, or `null` if no drill was running. */
export async function abortLiveDrill(api: SchedulerClient): Promise<string | null> {
  if ((await api.view()).drills?.running == null) return null;
  const answer = commandReceiptSchema
    .omit({ disruption: true })
    .parse(jsonOf(await api.post('/v1/live-drill/abort', {})));
  return answer.outcome === 'done' ? answer.message : null;
}

export async function viewWithDrills(api: SchedulerClient): Promise<PublishedView> {
  const view = await api.view();
  if (view.drills !== undefined) return view;
  throw new SchedulerClientError('refused', `the scheduler, version ${view.build}, is too old for drills`, {
    hint: 'Upgrade the scheduler. Until then, drills run only on a copy, and have no history.',
  });
}
