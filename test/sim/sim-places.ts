import type { Clock } from '../../src/base/ports.ts';
import { type ArchiveChecks, type ArchiveChecksOptions, createArchiveChecks } from './archive-checks.ts';
import { readMemoryPack } from './memory-authorities.ts';
import type { Chance } from './prng.ts';
import { revisionsIn } from './recovery/archived-revision.ts';
import { createSimArchive, type SimArchive, type SimArchiveOptions } from './sim-archive.ts';

/** The archive, its copy and the spools of one world, and what they really hold. */
export interface SimPlaces {
  readonly archive: SimArchive | null;
  /** Checks both storages. `archivedRevision` is that of the better one, continued by all spools. */
  readonly checks: ArchiveChecks;
  /** The last revision of a cluster that the active scheduler cannot have failed to find, in any place or its spool. */
  reachableRevision(clusterId: string): Promise<number>;
  /** The last revision of a cluster that a place restores without any spool, or `null` without an archive. */
  storedRevision(clusterId: string): Promise<number | null>;
  /** Must be called after every simulation step. */
  step(): Promise<void> | undefined;
}

export interface SimPlacesOptions
  extends Pick<SimArchiveOptions, 'network' | 'etcd'>,
    Pick<ArchiveChecksOptions, 'record' | 'onViolation'> {
  readonly isArchived: boolean;
  readonly hasCopy: boolean;
  readonly clock: Clock;
  readonly chance: Chance;
  readonly schedulerHost: () => string;
  readonly onFull: () => void;
  /** Called when a scheduler has deleted revisions from its spool that are in no log and no other spool file. */
  readonly onUnspooled: (host: string, clusterId: string, revisions: readonly number[]) => void;
}

/** A scheduler has looked at a place again within this time: two calls that hang, a flush, and the pause between. */
const NOTICED_MS = 90_000;

export function createSimPlaces(options: SimPlacesOptions): SimPlaces {
  const { clock, chance, record, onViolation } = options;
  const places: { readonly place: SimArchive; readonly checks: ArchiveChecks; failedAtMs: number }[] = [];
  const deleted: { readonly host: string; readonly bytes: Buffer }[] = [];

  const add = (name: 'archive' | 'copy', copy: SimArchive | null): SimArchive => {
    const isCopy = name === 'copy';
    const checks = createArchiveChecks({
      storage: () => place.storage,
      record,
      isCopy,
      onViolation: (text) => onViolation(`${name} violated: ${text}`),
    });
    const place: SimArchive = createSimArchive({
      ...options,
      random: chance.stream(name),
      copy,
      isCopy,
      observer: {
        ...checks,
        written: (storage, key) => {
          checks.written(storage, key);
          if (key.endsWith('/full.json')) options.onFull();
        },
      },
      onSpoolGone: (host, bytes) => deleted.push({ host, bytes }),
      // No world that archives its keys replaces a CA or switches TLS off.
      onKeysGone: ({ objects }, bytes) => {
        const left = [...objects].flatMap(([key, kept]) =>
          key.startsWith('tls/') ? readMemoryPack(kept).keys : [],
        );
        for (const { id } of readMemoryPack(bytes).keys)
          if (left.every((one) => one.id !== id))
            onViolation(`E4 violated: the key of CA ${id} is destroyed in the ${name}`);
      },
    });
    places.unshift({ place, checks, failedAtMs: Number.NEGATIVE_INFINITY });
    return place;
  };
  const archive = options.isArchived ? add('archive', options.hasCopy ? add('copy', null) : null) : null;
  const first = places[0]?.checks ?? createArchiveChecks({ storage: () => null, record, onViolation });
  const second = places[1]?.checks;

  const spoolFiles = (only?: string): readonly Buffer[] =>
    [...(archive?.spools ?? [])].flatMap(([host, { objects }]) =>
      (only ?? host) === host ? [...objects.values()] : [],
    );
  const revisionsOf = async (clusterId: string, host?: string): Promise<readonly number[]> => {
    const spooled = (await revisionsIn(spoolFiles(host))).get(clusterId);
    return await Promise.all(
      places.map(async ({ checks }) => (await checks.archivedRevision(clusterId, spooled)) ?? 0),
    );
  };
  const checkDeleted = async (): Promise<void> => {
    const logs = places.flatMap(({ place }) =>
      [...place.storage.objects].flatMap(([key, bytes]) => (key.includes('/log/') ? [bytes] : [])),
    );
    const left = await revisionsIn([...logs, ...spoolFiles()]);
    for (const { host, bytes } of deleted.splice(0)) {
      for (const [clusterId, revisions] of await revisionsIn([bytes]))
        options.onUnspooled(
          host,
          clusterId,
          revisions.filter((revision) => !left.get(clusterId)?.includes(revision)),
        );
    }
  };

  /** The highest revision that a scheduler has reported as copied. */
  let copied = 0n;
  return {
    archive,
    checks: {
      ...first,
      committed: (...args) => void [first, second].map((checks) => checks?.committed(...args)),
      restored: (...args) => void [first, second].map((checks) => checks?.restored(...args)),
      published: (view) => {
        first.published(view);
        if (view?.copy === undefined) return;
        const { copiedRevision } = view.copy;
        if (BigInt(copiedRevision) > copied) copied = BigInt(copiedRevision);
      },
      compacted: (revision, ...rest) => (revision <= copied ? undefined : first.compacted(revision, ...rest)),
      archivedRevision: async (clusterId) => archive && Math.max(...(await revisionsOf(clusterId))),
      atEnd: async () => {
        const held = (await second?.archivedRevision(record()?.epoch.clusterId ?? '')) ?? 0;
        const short =
          held < copied
            ? [`revision ${copied} was reported as copied, but only ${held} can be restored`]
            : [];
        const ofCopy = [...short, ...((await second?.atEnd()) ?? [])].map(
          (problem) => `in the copy, ${problem}`,
        );
        return [...(await first.atEnd()), ...ofCopy];
      },
    },
    storedRevision: async (clusterId) => {
      const revisions = await Promise.all(places.map(({ checks }) => checks.archivedRevision(clusterId)));
      return archive && Math.max(...revisions.map((revision) => revision ?? 0));
    },
    reachableRevision: async (clusterId) => {
      const revisions = await revisionsOf(clusterId, options.schedulerHost());
      const steady = revisions.filter(
        (_, at) => clock.monotonicMs() - (places[at]?.failedAtMs ?? 0) > NOTICED_MS,
      );
      // A recovery has read at least one place.
      return archive === null ? 0 : Math.max(Math.min(...revisions), ...steady);
    },
    step: () => {
      for (const one of second === undefined ? [] : places)
        if (!one.place.isReadable(options.schedulerHost())) one.failedAtMs = clock.monotonicMs();
      return deleted.length === 0 ? undefined : checkDeleted();
    },
  };
}
