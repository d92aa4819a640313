import * as z from 'zod';
import { createWorkQueue } from '../base/work-queue.ts';
import type { PlaceAccess } from './archive-access.ts';

/** A location that is dropped and comes back is still known. */
const LOCATIONS_MAX = 4;

const versionsSchema = z.object({
  version: z.number().int().min(0),
  /** The version when the location was last found empty or older. A missing mount still has that catalogue. */
  displaced: z.number().int().optional(),
});
export type Versions = z.infer<typeof versionsSchema>;

export const knownVersionsSchema = z
  // Release 0.10 remembers no server.
  .array(
    versionsSchema.extend({ archiveId: z.string(), location: z.string(), server: z.string().optional() }),
  )
  .readonly();
export type KnownVersions = z.infer<typeof knownVersionsSchema>;
type Known = KnownVersions[number];

export interface Place extends Pick<PlaceAccess, 'location' | 'server' | 'sharesUrl'> {
  readonly archiveId: string;
}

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

  /** Returns version 0 for a new location. Rejects if the state cannot be read. */
  async of(place: Place): Promise<Versions> {
    const known = this.#known ?? (await this.#store.load());
    this.#known ??= known;
    return this.#known.find((one) => isSame(one, place)) ?? { version: 0 };
  }

  /** Call {@link of} first. If this rejects, the version is known until the service stops. */
  async note(place: Place, versions: Versions): Promise<void> {
    const { archiveId, location, server = '' } = place;
    const next: Known = { archiveId, location, server, ...versions };
    const others = (this.#known ?? []).filter((one) => !isSame(one, place));
    const known = [...others, next].slice(-LOCATIONS_MAX);
    this.#known = known;

    await this.#inOrder(() => this.#store.save(known));
  }
}

function isSame(one: Known, other: Place): boolean {
  const isSameServer =
    one.server === undefined ? other.sharesUrl !== true : one.server === (other.server ?? '');

  return one.archiveId === other.archiveId && one.location === other.location && isSameServer;
}
