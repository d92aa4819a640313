import type { ArchiveAccess } from '../../archiving/archive-access.ts';
import { forgottenArchive, withForgottenCopy } from '../../archiving/forgotten-place.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger, StateStore } from '../../base/ports.ts';
import { createStreamClient } from '../../etcd/stream-client.ts';
import { findForgotten, locationsInUse } from '../../protocol/options/forgotten-locations.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import type { Connector } from '../http/connector.ts';
import { noteLocations, readUsedLocations } from '../state/location-log.ts';

/** The backup locations of one term: those of the options, and those that they have forgotten. */
export interface TermLocations {
  readonly archive: ArchiveAccess | null;
  /** Call it once the scheduler has accepted the record as its own. Only the first call counts. */
  remember(record: ClusterRecord): void;
}

interface Parts {
  readonly options: SchedulerOptions;
  /** The locations that the options name. */
  readonly archive: ArchiveAccess | null;
  readonly store: StateStore;
  readonly connector: Connector;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A standby cannot do this earlier, because the active scheduler may have other options. */
export async function findTermLocations(parts: Parts): Promise<TermLocations> {
  const { options, store, connector, clock, log } = parts;
  if (options.rehearseInto !== null) return { archive: parts.archive, remember: () => undefined };

  const stored = await store.load();
  const record = stored && parseRecord(stored.bytes);
  const fromLog = await readUsedLocations(record, store).catch((error: unknown) => {
    log.warn('could not read which backup locations were in use', { error: describeError(error) });
    return null;
  });
  const used = fromLog ?? { archive: record?.archive?.place ?? null, archiveCopy: null };

  const forgotten = findForgotten(options, used);
  const connect: ArchiveAccess['connect'] = (url) =>
    createStreamClient(connector.etcd(url), clock, connector.http);
  const first = forgotten.archive === null ? parts.archive : forgottenArchive(forgotten.archive, connect);

  // What could not be read is not overwritten (rule E7).
  let isDue = fromLog !== null;
  return {
    archive: first && withForgottenCopy(first, forgotten),
    remember(own) {
      if (!isDue) return;

      isDue = false;
      noteLocations(own, store, locationsInUse(options, used)).catch((error: unknown) =>
        log.warn('could not store which backup locations are in use', { error: describeError(error) }),
      );
    },
  };
}
