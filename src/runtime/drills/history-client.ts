import { jsonOf } from '../../base/body.ts';
import { hasCode } from '../../base/errors.ts';
import { commandReceiptSchema } from '../../protocol/api/answers.ts';
import type { DrillReport } from '../../protocol/api/drill-report.ts';
import { drillHistorySchema } from '../../protocol/api/drill-routes.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';

/* These functions reject with a `SchedulerClientError`. */

/** Returns the reports that the scheduler keeps, oldest first. */
export async function readHistory(api: SchedulerClient): Promise<readonly DrillReport[]> {
  return (await api.read('/v1/drills', drillHistorySchema)).reports;
}

/** A drill outlasts the replacement of the scheduler if it takes no longer than this. */
export const SCHEDULER_AWAY_MS_MAX = 120_000;
const RETRY_MS = 500;

/** Sends a command that is safe to repeat, and repeats it while no scheduler is at work. */
export async function untilActive(
  api: SchedulerClient,
  send: () => Promise<unknown>,
  limitMs: number,
  signal: AbortSignal,
): Promise<void> {
  const clock = createSystemClock();
  for (const endMs = clock.monotonicMs() + limitMs; ; signal.throwIfAborted()) {
    try {
      return void (await send());
    } catch (error) {
      // During a takeover, a standby or a starting scheduler refuses every command.
      const isAway =
        hasCode(error, 'unreachable', 'not-ready') || !(await api.view().catch(() => null))?.mesos.subscribed;
      if (!isAway || clock.monotonicMs() > endMs) throw error;
    }
    await clock.sleep(RETRY_MS, signal);
  }
}

/** Adds a report to the history. After an abort, it tries only once. */
export async function storeReport(
  api: SchedulerClient,
  report: DrillReport,
  signal: AbortSignal,
): Promise<void> {
  // Only the view tells a scheduler that is starting from one that refuses.
  const send = (): Promise<string> => api.view().then(() => api.post('/v1/drills', report));
  await untilActive(api, send, SCHEDULER_AWAY_MS_MAX, signal);
}

/** Ends the drill on the running cluster. Returns what the scheduler did, or `null` if no drill was running. */
export async function abortLiveDrill(api: SchedulerClient): Promise<string | null> {
  if ((await api.view()).drills?.running == null) return null;
  const answer = commandReceiptSchema
    .omit({ disruption: true })
    .parse(jsonOf(await api.post('/v1/live-drill/abort', {})));
  return answer.outcome === 'done' ? answer.message : null;
}
