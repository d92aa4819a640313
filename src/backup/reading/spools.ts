import { CodedError, describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { compareSpool } from '../archiver/spool-check.ts';
import { belongsTo, mayJoin, readSpoolFiles, type Stretch } from '../archiver/spool-files.ts';
import { withWaiting } from '../archiver/spool-overlay.ts';
import { scanEpochs } from '../log/archive.ts';
import { endOfEpoch, type Position, readEpochEnds } from '../restore/epoch-ends.ts';
import { boundedStore, limited } from '../store/bounded-store.ts';
import { type ArchiveStore, isNotFound } from '../store/store-port.ts';
import { type Located, type OpenLocation, SILENCE_MS } from './locations.ts';

export interface SpoolSource {
  readonly directory: string;
  /** Whether only a follower would keep its spool there. */
  readonly isFollowers: boolean;
  /** The locations whose history it is known to continue. Any other must share its last writes with the spool. */
  readonly continues: readonly Located['name'][];
  /** Resolves with `null` if there are no files. */
  open(signal: AbortSignal): Promise<ArchiveStore | null>;
}

export interface FoundSpool extends Pick<SpoolSource, 'directory' | 'continues'> {
  /** Oldest first. */
  readonly stretches: readonly Stretch[];
  /** Why there may be more (rule E7). */
  readonly problem: string | null;
}

/** A location, alone or with a spool laid over it. */
export interface View extends OpenLocation {
  /** The spool's directory. */
  readonly spool: string | null;
}

/** Reads a spool without changing it, also while its owner runs. Without a location, any archive's files count. */
export async function readSpool(
  { directory, continues, open }: SpoolSource,
  locations: readonly OpenLocation[],
  clock: Clock,
  signal: AbortSignal,
): Promise<FoundSpool> {
  const archiveId = locations[0]?.archive.id;
  const stretches: Stretch[] = [];
  let problem: string | null = null;

  try {
    const opened = await limited({ place: directory, clock, callMsMax: SILENCE_MS }, signal, open);
    if (opened === null) return { directory, continues, stretches, problem };

    // A spool can have a gigabyte, so this reads from its newest file, and only as far as it must.
    const store = boundedStore(opened, clock, SILENCE_MS);
    const names = await Array.fromAsync(store.list('', { signal }), ({ key }) => key);
    for (const name of names.toReversed()) {
      const [file] = (await readSpoolFiles(store, signal, (key) => key === name)).files;
      const stretch = file?.stretch ?? null;
      if (stretch !== null && archiveId !== undefined && stretch.archiveId !== archiveId) continue;

      problem ??= file?.problem ?? null;
      if (stretch === null || stretch.last === stretch.after) continue;

      stretches.unshift(stretch);
      if (locations.every(({ ends }) => stretch.after < endOfEpoch(ends, stretch.epoch))) break;
    }
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof CodedError)) throw error;
    if (!isNotFound(error)) problem = describeError(error);
  }
  return { directory, continues, stretches, problem };
}

export function endsOfSpool({ stretches }: FoundSpool): readonly Position[] {
  return stretches.map(({ epoch, last }) => ({ epoch, revision: last }));
}

/** Returns the location with the spool's writes, or `null` if none is known to come next in its history (rule F2). */
export async function layOver(
  location: OpenLocation,
  spool: FoundSpool,
  clock: Clock,
  signal: AbortSignal,
): Promise<View | null> {
  if (spool.stretches.length === 0) return null;

  let { archive } = location;
  for (const epoch of (await scanEpochs(location.archive, signal)).sound) {
    const number = epoch.document.epoch;
    const own = spool.stretches.filter((stretch) => belongsTo(epoch, stretch));
    const next = selectNext(own, endOfEpoch(location.ends, number));
    if (next.length === 0) continue;

    // What a follower has spooled without the lock may be of another etcd (rule F11).
    const isVouched = spool.continues.includes(location.name) && (next[0]?.joinsAfter ?? 0n) === 0n;
    const verdict = await compareSpool(location.archive, number, own, signal);
    if (verdict === 'same' || (verdict === 'unchecked' && isVouched))
      archive = await withWaiting({ archive, epoch, clock }, next, signal);
  }
  if (archive === location.archive) return null;

  return { ...location, archive, ends: await readEpochEnds(archive, signal), spool: spool.directory };
}

/** What follows a gap could not be restored, and would hide the last revision that can. */
function selectNext(stretches: readonly Stretch[], archived: bigint): readonly Stretch[] {
  const selected: Stretch[] = [];

  for (const stretch of stretches) {
    const end = selected.at(-1)?.last ?? archived;
    if (stretch.after <= end && end < stretch.last && mayJoin(stretch, end)) selected.push(stretch);
  }
  return selected;
}
