import * as z from 'zod';
import { createWorkQueue } from '../base/work-queue.ts';

/** A location that is dropped and comes back is still known. */
const LOCATIONS_MAX = 4;

export const knownVersionsSchema = z
  .array(z.object({ archiveId: z.string(), location: z.string(), version: z.number().int().min(0) }))
  .readonly();
export type KnownVersions = z.infer<typeof knownVersionsSchema>;
type Known = KnownVersions[number];

/** A part of the service's own state. An empty or older location has lost its catalogue too, so it cannot tell. */
export interface VersionStore {
  load(): Promise<KnownVersions>;
  save(versions: KnownVersions): Promise<void>;
}

/** The version of each location's catalogue, as the service has last written it (rule F9). */
export class CatalogueVersions {
  readonly #store: VersionStore;
  readonly #inOrder = createWorkQueue();
  #known: KnownVersions | undefined;

  constructor(store: VersionStore) {
    this.#store = store;
  }

  /** Returns 0 for a new location. Rejects if the state cannot be read. */
  async of(place: Omit<Known, 'version'>): Promise<number> {
    const known = this.#known ?? (await this.#store.load());
    this.#known ??= known;
    return this.#known.find((one) => isSame(one, place))?.version ?? 0;
  }

  /** Call {@link of} first. If this rejects, the version is known until the service stops. */
  async note(next: Known): Promise<void> {
    const others = (this.#known ?? []).filter((one) => !isSame(one, next));
    const known = [...others, next].slice(-LOCATIONS_MAX);
    this.#known = known;

    await this.#inOrder(() => this.#store.save(known));
  }
}

function isSame(one: Known, other: Omit<Known, 'version'>): boolean {
  return one.archiveId === other.archiveId && one.location === other.location;
}
