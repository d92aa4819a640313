import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { SchedulerError } from '../../framework/scheduler-error.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { type CommandAnswer, done, refused } from '../../reconcile/command-answers.ts';
import { REMOVE_OPTION } from '../../reconcile/seats/uninstall.ts';
import type { SchedulerState } from '../state/scheduler-state.ts';

/** `again` means that the process is to run as if it had just started. */
export type ProcessEnd = 'stopped' | 'again';

/**
 * The process of a cluster that is uninstalled. It keeps its API up: DC/OS polls that to learn of the end, and any
 * platform would restart a process that exits.
 */
export interface AfterUninstall {
  run(signal: AbortSignal): Promise<ProcessEnd>;
  /** Lets the scheduler create a cluster again. Call it only after an uninstall. Rejects with a `SchedulerError`. */
  readonly forget: () => Promise<CommandAnswer>;
}

export interface AfterUninstallParts {
  readonly options: Pick<SchedulerOptions, 'uninstall'>;
  readonly state: Pick<SchedulerState, 'store' | 'uninstallNote' | 'removeRest'>;
  readonly removeSpool: () => Promise<void>;
  readonly clock: Clock;
  readonly log: Logger;
}

const POLL_MS = 1_000;

export function createAfterUninstall({
  options,
  state,
  removeSpool,
  clock,
  log,
}: AfterUninstallParts): AfterUninstall {
  const cleanedUp = Promise.withResolvers<void>();
  const mayRunAgain = options.uninstall !== 'true';
  let isForgotten = false;

  const cleanUp = async (): Promise<void> => {
    for (const removal of await Promise.allSettled([state.removeRest(), removeSpool()])) {
      if (removal.status === 'rejected')
        log.warn('failed to remove scheduler state after the uninstall', { error: removal.reason });
    }
    cleanedUp.resolve();
  };

  const hasRecord = async (): Promise<boolean> => {
    try {
      return (await state.store.load()) !== null;
    } catch (error) {
      log.debug('failed to read the cluster record', { error: describeError(error) });
      return false;
    }
  };

  return {
    async run(signal) {
      await cleanUp();
      log.info('uninstalled; the api remains available until the scheduler is stopped');

      while (!signal.aborted) {
        // A standby joins the cluster that another scheduler has created, but never creates one for that reason.
        const isDue = mayRunAgain && (isForgotten || (await hasRecord()));
        // The answer to the request gets this time to leave.
        await clock.sleep(POLL_MS, signal);
        if (isDue && !signal.aborted) return 'again';
      }
      return 'stopped';
    },

    async forget() {
      if (!mayRunAgain) return refused('the scheduler would uninstall a new cluster too', REMOVE_OPTION);

      // The clean-up would remove the keys of a new cluster.
      await cleanedUp.promise;
      try {
        await state.uninstallNote.remove();
      } catch (cause) {
        throw new SchedulerError(
          'command-not-stored',
          `the uninstall is not forgotten: ${describeError(cause)}`,
          { cause },
        );
      }

      isForgotten = true;
      log.info('the uninstall is forgotten');
      return done('the uninstall is forgotten; the scheduler now runs as on its first start');
    },
  };
}
