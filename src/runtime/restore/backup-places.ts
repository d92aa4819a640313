import { ArchiveError } from '../../backup/errors.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type Position, readEpochEnds } from '../../backup/restore/epoch-ends.ts';
import { boundedStore, limited } from '../../backup/store/bounded-store.ts';
import { withDeadline } from '../../base/deadline.ts';
import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import type { FollowerState } from '../../follower/follower-ports.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { readFollowerState } from '../follower/follower-state.ts';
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
  /** Those of the other archive. */
  readonly ends?: readonly Position[];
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

  const looks = await Promise.all(looking);
  const archiveId = await findArchiveId(looks, places, signal);

  const open: OpenLocation<T>[] = [];
  const failed: FailedLocation[] = [];
  for (const look of looks) {
    if ('error' in look) failed.push(look);
    else if (archiveId === null || archiveId === look.archive.id) open.push(look);
    else failed.push(asOtherArchive(look, archiveId));
  }

  return { open, failed, spools: await lookAtSpools(places, open[0]?.archive, signal) };
}

/** Reads only how far a location reaches. Call `endDespiteHungFiles` afterwards. */
export async function lookAtEnds(
  location: ArchiveLocation,
  signal: AbortSignal,
): Promise<Omit<OpenLocation<null>, 'name'> | Omit<FailedLocation, 'name'>> {
  const read = (): Promise<null> => Promise.resolve(null);
  return await lookAtLocation('second', location, { read, silenceMs: SILENCE_MS, signal });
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

/** The first location says which archive is meant. If it fails, a follower on this host may remember what it held. */
async function findArchiveId(
  [first, second]: readonly (OpenLocation<unknown> | FailedLocation)[],
  places: BackupPlaces,
  signal: AbortSignal,
): Promise<string | null> {
  if (first !== undefined && 'archive' in first) return first.archive.id;
  if (second === undefined || 'error' in second) return null;

  const states = await readFollowerStates(places, signal);
  const remembered = states.flatMap(({ archive }) =>
    archive?.place === places.first.archive ? archive.id : [],
  );
  return remembered.includes(second.archive.id) ? second.archive.id : (remembered[0] ?? null);
}

/** Returns what the followers on this host remember. */
export async function readFollowerStates(
  places: BackupPlaces,
  signal: AbortSignal,
): Promise<readonly FollowerState[]> {
  const states: FollowerState[] = [];
  for (const directory of listStateDirs(places, true)) {
    // A state directory that cannot be read is named along with its spool.
    const state = await withDeadline(clock, SILENCE_MS, signal, () => readFollowerState(directory)).catch(
      () => null,
    );
    if (state !== null) states.push(state);
  }
  return states;
}

function asOtherArchive(
  { name, place, archive, ends }: OpenLocation<unknown>,
  wantedId: string,
): FailedLocation {
  const error = new ArchiveError('other-archive', `${place} holds archive ${archive.id}, not ${wantedId}`);
  return { name, place, error, ends };
}

async function lookAtSpools(
  places: BackupPlaces,
  archive: Archive | undefined,
  signal: AbortSignal,
): Promise<readonly SpoolLook[]> {
  const stateDirs = listStateDirs(places, archive === undefined || isFollowed(archive));
  const patience = { clock, callMsMax: SILENCE_MS };
  const looking = stateDirs.map((stateDir) =>
    lookAtSpool({ stateDir, keyFile: places.spoolKeyFile }, archive?.id ?? null, patience, signal),
  );
  return await Promise.all(looking);
}

function listStateDirs(
  { stateDir, followerStateDirs }: BackupPlaces,
  mayBeFollowed: boolean,
): readonly string[] {
  const stateDirs = new Set(mayBeFollowed ? followerStateDirs : []);
  if (stateDir !== null) stateDirs.add(stateDir);
  return [...stateDirs];
}
