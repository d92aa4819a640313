import { orAborted } from '../../base/deadline.ts';
import { CodedError, describeError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { ArchiveError } from '../errors.ts';
import type { Archive } from '../log/archive.ts';
import { type Position, readEpochEnds } from '../restore/epoch-ends.ts';
import { boundedStore, limited } from '../store/bounded-store.ts';

export interface Located {
  readonly name: 'first' | 'second';
  readonly place: string;
  /** Set if it is read through the scheduler. */
  readonly isServed?: true;
}

export interface LocationSource extends Located {
  /** How long it may be silent at first, or `null` to wait for as long as it takes. */
  readonly silenceMs: number | null;
  open(signal: AbortSignal): Promise<Archive>;
  /** Finds the way through the scheduler, in a bounded time. Rejects with a `CodedError` if there is none. */
  readonly findDetour?: (() => Promise<LocationSource['open']>) | undefined;
}

export interface OpenLocation extends Located {
  readonly archive: Archive;
  /** The end of each epoch, oldest first. */
  readonly ends: readonly Position[];
  /** Why it is not read directly, if that was tried. */
  readonly whyServed?: string;
}

/** A location that is absent, cannot be read, or holds another archive. */
export interface FailedLocation extends Located {
  readonly error: CodedError<string>;
  /** Those of the other archive. */
  readonly ends?: readonly Position[];
  /** Why the scheduler was of no help. */
  readonly detourError?: CodedError<string>;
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

/** Goes through the scheduler if this machine cannot read the location, or a part of it. */
export async function lookAtLocation(
  source: LocationSource,
  clock: Clock,
  signal: AbortSignal,
): Promise<OpenLocation | FailedLocation> {
  const direct = await lookOneWay(source, clock, signal);
  const whyServed = findObstacle(direct);
  if (whyServed === undefined || source.findDetour === undefined) return direct;

  const served = await orAborted(signal, source.findDetour()).then(
    (open) => lookOneWay({ ...source, open, isServed: true }, clock, signal),
    (error: unknown) => asFailed(source, error, signal),
  );
  if ('archive' in served) return { ...served, whyServed };
  return 'archive' in direct ? direct : { ...direct, detourError: served.error };
}

function findObstacle(look: OpenLocation | FailedLocation): string | undefined {
  if ('archive' in look) return look.archive.store.unread?.values().next().value;

  // A detour would hide a wrong key until the day on which there is no scheduler.
  return hasCode(look.error, 'wrong-key', 'not-encrypted') ? undefined : describeError(look.error);
}

async function lookOneWay(
  { name, place, isServed, silenceMs, open }: LocationSource,
  clock: Clock,
  signal: AbortSignal,
): Promise<OpenLocation | FailedLocation> {
  try {
    const opening =
      silenceMs === null ? open(signal) : limited({ place, clock, callMsMax: silenceMs }, signal, open);
    const archive = await opening;

    const view = silenceMs === null ? archive : withSilenceLimit(archive, clock, silenceMs);
    return { name, place, ...(isServed && { isServed }), archive, ends: await readEpochEnds(view, signal) };
  } catch (error) {
    return asFailed({ name, place }, error, signal);
  }
}

function asFailed({ name, place }: Located, error: unknown, signal: AbortSignal): FailedLocation {
  signal.throwIfAborted();
  if (!(error instanceof CodedError)) throw error;
  return { name, place, error };
}

function withSilenceLimit(archive: Archive, clock: Clock, silenceMs: number): Archive {
  return { ...archive, store: boundedStore(archive.store, clock, silenceMs) };
}

function asOtherArchive({ name, place, archive, ends }: OpenLocation, wantedId: string): FailedLocation {
  const error = new ArchiveError('other-archive', `${place} holds archive ${archive.id}, not ${wantedId}`);
  return { name, place, error, ends };
}
