import type { Clock } from '../../../src/base/ports.ts';
import type { DataDirectory } from '../model-raft.ts';
import type { KeyStore } from '../model-store.ts';
import { storeAt } from './model-data.ts';

export interface LastCopyOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the data directories that exist on a host, even if the host is off. */
  readonly dataOn: (host: string) => readonly DataDirectory[];
  /** Returns the last revision of a cluster that any place can restore, or `null` if there is no archive. */
  readonly archivedRevision: (clusterId: string) => Promise<number | null>;
  readonly onViolation: (text: string) => void;
}

/**
 * A scheduler deletes on evidence that is some seconds old, and its order takes time to arrive. It cannot know that an
 * accident has destroyed the other copies meanwhile.
 */
const UNDER_WAY_MS = 10_000;

/**
 * Checks that the last copy of an acknowledged write is destroyed only on an operator's word (invariant E4). It looks at
 * the disks, the archive, its copy and the spools, and never at the cluster record's reasons.
 */
export class LastCopyCheck {
  readonly #options: LastCopyOptions;
  readonly #hosts = new Set<string>();
  /** For each acknowledged key, the clusters that have it, and the revision from which each does. */
  readonly #writes = new Map<string, Map<string, number>>();
  /** When each data directory last existed while its cluster acknowledged a write. */
  readonly #servedAtMs = new Map<DataDirectory, number>();
  readonly #discarded = new WeakSet<DataDirectory>();
  readonly #deleted = new WeakSet<DataDirectory>();
  /** The keys that no disk has any more, and the hosts on which their last copies were deleted. */
  readonly #orphans = new Map<string, string>();

  constructor(options: LastCopyOptions) {
    this.#options = options;
  }

  started(host: string): void {
    this.#hosts.add(host);
  }

  acknowledged(clusterId: string, key: string, revision: number): void {
    this.#writes.set(key, new Map([[clusterId, revision]]));
    const { clock, dataOn } = this.#options;
    for (const data of [...this.#hosts].flatMap(dataOn))
      if (data.clusterId === clusterId) this.#servedAtMs.set(data, clock.monotonicMs());
  }

  /** Called when a cluster begins with this data. Any full backup of that cluster contains the data. */
  restored(clusterId: string, { values }: KeyStore): void {
    for (const [key, clusters] of this.#writes) if (values.has(key)) clusters.set(clusterId, 1);
  }

  /** An operator's restore has undone this write. The archive has it, and keeps it only for its retention period. */
  undone(key: string): void {
    this.#writes.delete(key);
  }

  /** An operator gives up the data that the host has now, except that of the cluster `spared`. */
  discard(host: string, spared: string | null): void {
    for (const data of this.#options.dataOn(host)) if (data.clusterId !== spared) this.#discarded.add(data);
  }

  isDiscarded(data: DataDirectory): boolean {
    return this.#discarded.has(data);
  }

  deleting(host: string, data: DataDirectory): void {
    this.#deleted.add(data);
    if (!this.#discarded.has(data)) this.#losing(host, [...keysOf(data).keys()]);
  }

  unspooled(host: string, clusterId: string, revisions: readonly number[]): void {
    const writes = [...this.#writes].filter(([, clusters]) =>
      revisions.includes(clusters.get(clusterId) ?? 0),
    );
    this.#losing(
      host,
      writes.map(([key]) => key),
    );
  }

  #losing(host: string, deleted: readonly string[]): void {
    const { clock, dataOn } = this.#options;
    let keys = deleted.filter((key) => this.#writes.has(key));
    const recent = [...this.#servedAtMs].filter(([, atMs]) => clock.monotonicMs() - atMs < UNDER_WAY_MS);
    for (const other of new Set([...[...this.#hosts].flatMap(dataOn), ...recent.map(([one]) => one)])) {
      if (keys.length === 0 || this.#deleted.has(other)) continue;
      const copies = keysOf(other);
      keys = keys.filter((key) => !copies.has(key));
    }
    for (const key of keys) this.#orphans.set(key, host);
  }

  /** Must be called after every simulation step, because the archive can only be read asynchronously. */
  async step(): Promise<void> {
    if (this.#orphans.size === 0) return;
    const { archivedRevision, onViolation } = this.#options;
    const archived = new Map<string, number>();
    for (const [key, host] of this.#orphans) {
      let isArchived = false;
      for (const [clusterId, revision] of this.#writes.get(key) ?? []) {
        if (!archived.has(clusterId)) archived.set(clusterId, (await archivedRevision(clusterId)) ?? 0);
        isArchived ||= (archived.get(clusterId) ?? 0) >= revision;
      }
      if (isArchived) continue;
      onViolation(`E4 violated: the last copy of the acknowledged write ${key} is destroyed on ${host}`);
      break;
    }
    this.#orphans.clear();
  }
}

function keysOf(data: DataDirectory): KeyStore['values'] {
  return storeAt(data, data.log.length).values;
}
