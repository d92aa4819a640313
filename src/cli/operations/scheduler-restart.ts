import pRetry from 'p-retry';
import { formatDuration } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { knownCircumstances } from '../common/advised-options.ts';

/**
 * How long to wait for a restarting scheduler. Marathon may have to pull the image on another agent, and the Admin
 * Router caches the old address for 30 seconds.
 */
const RESTART_MS_MAX = 5 * 60_000;
const RETRY_DELAY_MS = 500;

/** Reads the cluster's state before an operation. With `--wait`, it also waits for a scheduler that has just started. */
export async function viewBefore(
  client: SchedulerClient,
  { wait }: { readonly wait?: boolean },
): Promise<PublishedView> {
  try {
    return await client.view();
  } catch (error) {
    if (wait !== true || !hasCode(error, 'not-ready')) throw error;
    return await progressView(client);
  }
}

/** Reads the cluster's state while an operation is in progress. If the scheduler is restarting, waits for it. */
export async function progressView(client: SchedulerClient): Promise<PublishedView> {
  const { SchedulerClientError } = await import('../../runtime/http/scheduler-client.ts');
  return await acrossRestart(async () => {
    const view = await client.view();
    // Wait for the first pass. An earlier view may lack the members and the operation, so the operation would seem to
    // have failed.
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

      const service = knownCircumstances().isFollower ? 'follower' : 'scheduler';
      process.stderr.write(
        `the ${service} is unavailable; waiting up to ${formatDuration(RESTART_MS_MAX)} for it\n`,
      );
    },
  });
}

/** The operation has been accepted and goes on after a restart, so giving up at once would report a false failure. */
function isTemporary(error: Error): boolean {
  return hasCode(error, 'not-ready', 'unreachable');
}
