import pRetry from 'p-retry';
import { formatDuration } from '../../base/duration.ts';
import { CodedError } from '../../base/errors.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { dcosMode } from '../common/dcos-mode.ts';

/** Allows for Marathon pulling the image on another agent, and for the Admin Router's 30-second address cache. */
const RESTART_MS_MAX = 5 * 60_000;
const RETRY_DELAY_MS = 500;

/** Reads the state of the cluster to follow an operation. Waits for a scheduler that is restarting. */
export async function progressView(client: SchedulerClient): Promise<PublishedView> {
  const { SchedulerClientError } = await import('../../runtime/http/scheduler-client.ts');
  return await acrossRestart(async () => {
    const view = await client.view();
    // Wait for the first pass. Until then, the view may lack the members and the operation, which looks like a failure.
    if (view.counters.passes > 0 || view.uninstall?.done === true) return view;
    throw new SchedulerClientError('not-ready', 'the scheduler has restarted, but has not resumed its work', {
      hint: 'Check the scheduler’s log. The operation continues when the scheduler is ready.',
    });
  });
}

/** Repeats a read-only request until a restarting scheduler is back. */
export async function acrossRestart<T>(read: () => Promise<T>): Promise<T> {
  return await pRetry(read, {
    retries: RESTART_MS_MAX / RETRY_DELAY_MS,
    maxRetryTime: RESTART_MS_MAX,
    factor: 1,
    minTimeout: RETRY_DELAY_MS,
    shouldRetry: ({ error }) => isTemporary(error),
    onFailedAttempt: ({ error, attemptNumber }) => {
      if (attemptNumber > 1 || !isTemporary(error)) return;
      process.stderr.write(
        `the scheduler is unavailable; waiting up to ${formatDuration(RESTART_MS_MAX)} for it\n`,
      );
    },
  });
}

function isTemporary(error: Error): boolean {
  if (!(error instanceof CodedError)) return false;
  // Retry an unreachable scheduler only on DC/OS, where it is known to come back at the same URL.
  return error.code === 'not-ready' || (error.code === 'unreachable' && dcosMode() !== null);
}
