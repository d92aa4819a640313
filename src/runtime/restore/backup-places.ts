import { ArchiveError } from '../../backup/errors.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type Position, readEpochEnds } from '../../backup/restore/epoch-ends.ts';
import { boundedStore, limited } from '../../backup/store/bounded-store.ts';
import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { createSystemClock } from '../machine/clock.ts';
import { lookAtSpool, type SpoolLook } from './host-spools.ts';

/* `restore` and `backup list` look at every place that may hold the cluster's writes (rules F8 and E7). */

export interface BackupPlaces {
  readonly first: ArchiveLocation;
  readonly second: ArchiveLocation | null;
  /** A location that an operator has named is waited for, however long that takes. */
  readonly isNamed: boolean;
  /** The state directory in the configuration, if there is one. */
  readonly stateDir: string | null;
  /** Where else a follower on this host may have its state. */
  readonly followerStateDirs: readonly string[];
  readonly spoolKeyFile: string | undefined;
}

interface Located {
  readonly name: 'first' | 'second';
  readonly place: string;
}

export interface OpenLocation<T> extends Located {
  /** Has no time limit. */
  readonly archive: Archive;
  readonly ends: readonly Position[];
  readonly found: T;
}

/** A location that is absent, cannot be read, or holds another archive. */
export interface FailedLocation extends Located {
  readonly error: CodedError<string>;
}

export interface Sight<T> {
  /** The first location comes first. All hold the same archive. */
  readonly open: readonly OpenLocation<T>[];
  readonly failed: readonly FailedLocation[];
  readonly spools: readonly SpoolLook[];
}

type Reader<T> = (archive: Archive) => Promise<T>;

/** How long a place may be silent if there is another to go on with. */
const SILENCE_MS = 5_000;
/** How long a location may be silent if giving up on it ends the command, or wastes its work. */
const LONG_SILENCE_MS = 30_000;

const clock: Clock = runningClock(createSystemClock());

/** Applies `read` to each location. Call `endDespiteHungFiles` afterwards, because a silent one is left behind. */
export async function lookAtPlaces<T>(
  places: BackupPlaces,
  read: Reader<T>,
  signal: AbortSignal,
): Promise<Sight<T>> {
  const { first, second, isNamed } = places;
  const loneSilenceMs = isNamed ? null : LONG_SILENCE_MS;
  const silenceMs = second === null ? loneSilenceMs : SILENCE_MS;

  const looking = [lookAtLocation('first', first, { read, silenceMs, signal })];
  if (second !== null) looking.push(lookAtLocation('second', second, { read, silenceMs, signal }));

  const open: OpenLocation<T>[] = [];
  const failed: FailedLocation[] = [];
  for (const look of await Promise.all(looking)) {
    const known = open[0]?.archive;
    if ('error' in look) failed.push(look);
    else if (known === undefined || known.id === look.archive.id) open.push(look);
    else failed.push(asOtherArchive(look, known));
  }

  return { open, failed, spools: await lookAtSpools(places, open[0]?.archive, signal) };
}

/** For the restore itself, so that a location which falls silent later does not keep the other from being tried. */
export function withLongSilenceLimit(archive: Archive): Archive {
  return withSilenceLimit(archive, LONG_SILENCE_MS);
}

function withSilenceLimit(archive: Archive, silenceMs: number): Archive {
  return { ...archive, store: boundedStore(archive.store, clock, silenceMs) };
}

async function lookAtLocation<T>(
  name: Located['name'],
  location: ArchiveLocation,
  options: { readonly read: Reader<T>; readonly silenceMs: number | null; readonly signal: AbortSignal },
): Promise<OpenLocation<T> | FailedLocation> {
  const { read, silenceMs, signal } = options;
  const place = location.archive;
  const open = (within: AbortSignal): Promise<Archive> => openArchiveToRead(location, within);

  try {
    const opening =
      silenceMs === null ? open(signal) : limited({ place, clock, callMsMax: silenceMs }, signal, open);
    const archive = await opening;
    const view = silenceMs === null ? archive : withSilenceLimit(archive, silenceMs);

    // The log may grow meanwhile. In this order, what `read` finds never seems to lie behind the ends.
    const ends = await readEpochEnds(view, signal);
    return { name, place, archive, ends, found: await read(view) };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof CodedError)) throw error;
    return { name, place, error };
  }
}

function asOtherArchive({ name, place, archive }: OpenLocation<unknown>, known: Archive): FailedLocation {
  const error = new ArchiveError('other-archive', `${place} holds archive ${archive.id}, not ${known.id}`);
  return { name, place, error };
}

async function lookAtSpools(
  { stateDir, followerStateDirs, spoolKeyFile: keyFile }: BackupPlaces,
  archive: Archive | undefined,
  signal: AbortSignal,
): Promise<readonly SpoolLook[]> {
  const stateDirs = new Set(archive === undefined || isFollowed(archive) ? followerStateDirs : []);
  if (stateDir !== null) stateDirs.add(stateDir);

  const patience = { clock, callMsMax: SILENCE_MS };
  const looking = [...stateDirs].map((directory) =>
    lookAtSpool({ stateDir: directory, keyFile }, archive?.id ?? null, patience, signal),
  );
  return await Promise.all(looking);
}
