import type { Change } from '../history/entry.ts';
import type { HelmOperation, HelmRecord } from '../kubernetes/helm-releases.ts';

/** The start of an operation of Helm's. */
export interface ReleaseChange {
  readonly name: string;
  readonly version: number;
  /** `null` if the record cannot be read. */
  readonly operation: HelmOperation | null;
  /** The version that was deployed before. If the records cannot be read, the one before, which may have failed. */
  readonly previous: number | null;
}

/** Follows Helm's records through a log. */
export class ReleaseChanges {
  /** For each release, the status of each version that exists. */
  readonly #statuses = new Map<string, Map<number, string | null>>();

  clear(): void {
    this.#statuses.clear();
  }

  /** Returns `null` unless an operation begins with this write. */
  note(record: HelmRecord, change: Change): ReleaseChange | null {
    const { release, name, version, status, operation } = record;
    const statuses = this.#statuses.get(release) ?? new Map<number, string | null>();
    const earlier = statuses.get(version);

    if (change === 'deleted') statuses.delete(version);
    else statuses.set(version, status);
    if (statuses.size === 0) this.#statuses.delete(release);
    else this.#statuses.set(release, statuses);

    if (operation === 'uninstall')
      return earlier === status ? null : { name, version, operation, previous: null };
    // A record that is created with its result was put back.
    if (change !== 'created' || (status !== null && operation === null)) return null;

    const wanted = status === null ? null : 'deployed';
    const candidates = [...statuses].flatMap(([each, its]) => (each < version && its === wanted ? each : []));
    return { name, version, operation, previous: candidates.length === 0 ? null : Math.max(...candidates) };
  }
}
