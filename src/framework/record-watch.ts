import { orAborted } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { Clock, Logger, StateStore } from '../base/ports.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { parseRecord } from '../protocol/record/stored-record.ts';

/** The poll interval. It is short so that a standby notices an uninstall before the record is deleted. */
const POLL_MS = 1_000;

/** Polls the cluster record until `signal` aborts, and reports each change. Retries on errors and never rejects. */
export async function watchRecord(
  options: {
    readonly store: StateStore;
    readonly clock: Clock;
    readonly log: Logger;
    readonly onRecord: (record: ClusterRecord) => Promise<void>;
  },
  signal: AbortSignal,
): Promise<void> {
  let seen: string | null = null;
  while (!signal.aborted) {
    try {
      const stored = await orAborted(signal, options.store.load());
      if (stored !== null && stored.version !== seen && !signal.aborted) {
        await options.onRecord(parseRecord(stored.bytes));
        seen = stored.version;
      }
    } catch (error) {
      if (signal.aborted) return;
      options.log.debug('failed to read the cluster record', { error: describeError(error) });
    }
    await options.clock.sleep(POLL_MS, signal);
  }
}
