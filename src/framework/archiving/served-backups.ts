import type { Place } from '../../archiving/places.ts';
import { epochWithin, isOfBackups } from '../../backup/format/object-keys.ts';
import type { ServedStore } from '../../backup/store/gateway-answer.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';
import { PLACE_WORDS } from '../../reconcile/places/sight.ts';

/** Opens a backup location for the commands that read it through the API. */
export type ServeBackups = (name: PlaceName, signal: AbortSignal) => Promise<ServedStore>;

interface ServedBackupsOptions {
  readonly places: readonly Pick<Place, 'name' | 'open'>[];
  readonly record: () => Pick<ClusterRecord, 'epoch'> | null;
  readonly clock: Clock;
}

interface Opened {
  readonly store: ServedStore;
  readonly epoch: number;
  readonly untilMs: number;
}

/** A command sends thousands of requests. But a location may be replaced, so it is checked again after this time. */
const KEEP_MS = 5_000;

export function createServedBackups({ places, record, clock }: ServedBackupsOptions): ServeBackups {
  const opened = new Map<PlaceName, Opened>();

  return async (name, signal) => {
    const epoch = record()?.epoch.number ?? 0;
    const kept = opened.get(name);
    if (kept?.epoch === epoch && clock.monotonicMs() < kept.untilMs) return kept.store;

    const archive = await places.find((place) => place.name === name)?.open(signal);
    if (archive == null)
      throw new ArchiveStoreError('unavailable', `${PLACE_WORDS[name]} has no backups yet`);

    const store = onlyOwnBackups(archive.store, epoch);
    opened.set(name, { store, epoch, untilMs: clock.monotonicMs() + KEEP_MS });
    return store;
  };
}

/** A later epoch is that of a cluster which has taken the location over, and which our tokens do not open. */
function onlyOwnBackups(store: ArchiveStore, lastEpoch: number): ServedStore {
  const isOwn = (key: string): boolean => isOfBackups(key) && (epochWithin(key) ?? 0) <= lastEpoch;

  return {
    head: async (key, signal) => (isOwn(key) ? await store.head(key, signal) : null),
    async *read(key, options) {
      if (!isOwn(key))
        throw new ArchiveStoreError('not-found', `${key} is no part of this cluster’s backups`);
      yield* store.read(key, options);
    },
    async *list(prefix, options) {
      // Otherwise the reader would take an unreadable part for absent (rule E7).
      for await (const object of store.list(prefix, { ...options, marksUnreadable: true })) {
        if (isOwn(object.key)) yield object;
      }
    },
  };
}
