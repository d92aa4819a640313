import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { ArchiveError } from '../errors.ts';
import type { Archive } from '../log/archive.ts';
import { type Position, readEpochEnds } from '../restore/epoch-ends.ts';
import { boundedStore, limited } from '../store/bounded-store.ts';

export interface Located {
  readonly name: 'first' | 'second';
  readonly place: string;
}

export interface LocationSource extends Located {
  /** How long it may be silent at first, or `null` to wait for as long as it takes. */
  readonly silenceMs: number | null;
  open(signal: AbortSignal): Promise<Archive>;
}

export interface OpenLocation extends Located {
  readonly archive: Archive;
  /** The end of each epoch, oldest first. */
  readonly ends: readonly Position[];
}

/** A location that is absent, cannot be read, or holds another archive. */
export interface FailedLocation extends Located {
  readonly error: CodedError<string>;
  /** Those of the other archive. */
  readonly ends?: readonly Position[];
}

export interface LocationSources {
  readonly locations: readonly [LocationSource, ...LocationSource[]];
  /** The archives that followers on this host have last seen in the first location. */
  readonly rememberedIds: readonly string[];
  readonly clock: Clock;
}

export interface Locations {
  /** The first location comes first. All hold the same archive. */
  readonly open: readonly OpenLocation[];
  readonly failed: readonly FailedLocation[];
}

/** How long a location may be silent if there is another to go on with. */
export const SILENCE_MS = 5_000;
/** How long a location may be silent if giving up on it ends the command, or wastes its work. */
export const LONG_SILENCE_MS = 30_000;

export async function lookAtLocations(sources: LocationSources, signal: AbortSignal): Promise<Locations> {
  const { locations, rememberedIds, clock } = sources;
  const looks = await Promise.all(locations.map((location) => lookAtLocation(location, clock, signal)));

  const failed = looks.filter((look) => 'error' in look);
  const [leading, other] = looks.filter((look) => 'archive' in look);
  if (leading === undefined) return { open: [], failed };

  if (other !== undefined) {
    if (other.archive.id !== leading.archive.id)
      return { open: [leading], failed: [asOtherArchive(other, leading.archive.id)] };

    // A location that falls silent later must not keep the other from being tried.
    const open = [leading, other].map((one) => ({
      ...one,
      archive: withSilenceLimit(one.archive, clock, LONG_SILENCE_MS),
    }));
    return { open, failed };
  }

  // The first location says which archive is meant. If it fails, a follower may remember what it held.
  const [rememberedId] = rememberedIds;
  if (leading.name === 'first' || rememberedId === undefined || rememberedIds.includes(leading.archive.id))
    return { open: [leading], failed };
  return { open: [], failed: [...failed, asOtherArchive(leading, rememberedId)] };
}

export async function lookAtLocation(
  { name, place, silenceMs, open }: LocationSource,
  clock: Clock,
  signal: AbortSignal,
): Promise<OpenLocation | FailedLocation> {
  try {
    const opening =
      silenceMs === null ? open(signal) : limited({ place, clock, callMsMax: silenceMs }, signal, open);
    const archive = await opening;

    const view = silenceMs === null ? archive : withSilenceLimit(archive, clock, silenceMs);
    return { name, place, archive, ends: await readEpochEnds(view, signal) };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof CodedError)) throw error;
    return { name, place, error };
  }
}

function withSilenceLimit(archive: Archive, clock: Clock, silenceMs: number): Archive {
  return { ...archive, store: boundedStore(archive.store, clock, silenceMs) };
}

function asOtherArchive({ name, place, archive, ends }: OpenLocation, wantedId: string): FailedLocation {
  const error = new ArchiveError('other-archive', `${place} holds archive ${archive.id}, not ${wantedId}`);
  return { name, place, error, ends };
}
