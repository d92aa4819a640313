import { describeError } from '../../base/errors.ts';
import type { Logger, StateStore } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';

/*
 * The state names the order key that its cluster is run with, so that it can tell even while every member is down. That is
 * kept in a log, because earlier releases cannot read a record with a new field. An entry is `CLUSTER FINGERPRINT`.
 */

/** Returns the key's fingerprint, or `null` if no scheduler has noted one for this cluster. */
export async function readOwner(store: Pick<StateStore, 'read'>, cluster: string): Promise<string | null> {
  const entries = (await store.read('owners')).map((entry) => entry.split(' '));
  return entries.findLast(([id]) => id === cluster)?.[1] ?? null;
}

/** Returns a function for each record of the active scheduler. It never rejects, and tries once for each cluster. */
export function createOwnerNote(
  store: Pick<StateStore, 'read' | 'append'>,
  fingerprint: string,
  log: Logger,
): (record: ClusterRecord) => Promise<void> {
  let noted: string | null = null;

  return async (record) => {
    const { cluster } = record;
    // The entry could outlive the state that an uninstall removes.
    if (cluster === noted || isUninstalling(record)) return;
    noted = cluster;

    try {
      if ((await readOwner(store, cluster)) !== fingerprint)
        await store.append('owners', `${cluster} ${fingerprint}`);
    } catch (error) {
      log.warn('failed to note the order key in the state', { error: describeError(error) });
    }
  };
}
