import { readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
import { withWaiting } from '../backup/archiver/spool-overlay.ts';
import { compareEpoch } from '../backup/copy/epoch-relation.ts';
import { ArchiveError, isKeyError } from '../backup/errors.ts';
import { type Archive, loadEpoch, openArchive, scanEpochs } from '../backup/log/archive.ts';
import { RestoreError } from '../backup/restore/restore-error.ts';
import { boundedStore, limited } from '../backup/store/bounded-store.ts';
import { type ArchiveStore, ArchiveStoreError, isNotFound } from '../backup/store/store-port.ts';
import { passingOver } from '../backup/store/unreadable-parts.ts';
import { describeError } from '../base/errors.ts';
import { option, sentences } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { PlaceName } from '../protocol/record/recovery.ts';
import { isForeignEpoch } from '../reconcile/places/best-place.ts';
import type { SeenPlace, SeenStore, Unreadable } from '../reconcile/places/sight.ts';
import type { ArchiveAccess, PlaceAccess } from './archive-access.ts';
import { findArchiveEnd } from './archive-end.ts';
import { describeTakeover, type OwnEpochs, ownEpochsOf, type Takeover } from './takeover.ts';

/* Looks at every place in the same way, and changes none. `src/reconcile/places/` draws the conclusions. */

/** The archive, or its copy. */
export interface Place {
  readonly name: PlaceName;
  readonly access: PlaceAccess;
  /** Resolves with `null` if the place is empty. A timeout applies to this call and to every later read. */
  open(signal: AbortSignal, limitMs?: number): Promise<OpenPlace | null>;
  /** @param opened saves opening the place again */
  takeover(signal: AbortSignal, opened?: OpenPlace): Promise<Takeover | null>;
}

interface OpenPlace extends OwnEpochs {
  /** With every cluster's epochs. What cannot be read through it does not count as unread in ours. */
  readonly whole: Archive;
}

const READ_MS = 30_000;
/** For places that may be a living cluster's. They need not belong to the record's cluster. */
export const ONLY_READS = { onlyReads: true };

/** @param recordOf gives the record that the places must match. `null` accepts the archive of any cluster. */
export function placesIn(
  access: ArchiveAccess,
  clock: Clock,
  recordOf: ((signal: AbortSignal) => Promise<ClusterRecord>) | null,
  { onlyReads } = { onlyReads: false },
): readonly [Place, ...Place[]] {
  const placeOf = (name: PlaceName, own: PlaceAccess): Place => {
    const find = (record: ClusterRecord | undefined, limitMs: number, signal: AbortSignal) => {
      // To a writer, a directory that does not exist yet is empty too.
      const openStore: PlaceOpening['openStore'] = (within) =>
        onlyReads && own.openToRead
          ? own
              .openToRead(within)
              .catch((error: unknown) => (isNotFound(error) ? null : Promise.reject(error)))
          : own.open(within, { mayBeReadOnly: true, mustSuit: recordOf === null });
      const findArchive: PlaceOpening['findArchive'] = (store, within) =>
        record && !onlyReads
          ? ownArchiveIn(store, record, { name, access }, within)
          : archiveIn(store, within);
      const lastEpoch = record?.epoch.number ?? Number.POSITIVE_INFINITY;

      return openPlace({ location: own.location, openStore, findArchive, lastEpoch, limitMs, clock }, signal);
    };
    return {
      name,
      access: own,
      open: async (signal, limitMs = READ_MS) => await find(await recordOf?.(signal), limitMs, signal),
      takeover: async (signal, opened) => {
        const record = await recordOf?.(signal);
        const found = record && (opened ?? (await find(undefined, READ_MS, signal)));
        return found ? await describeTakeover(found.whole, { name, access, record }, signal) : null;
      },
    };
  };
  return [placeOf('archive', access), ...(access.copy ? [placeOf('copy', access.copy)] : [])];
}

interface PlaceOpening {
  readonly location: string;
  readonly openStore: (signal: AbortSignal) => Promise<ArchiveStore | null>;
  /** Rejects unless the store's archive is ours. */
  readonly findArchive: (store: ArchiveStore, signal: AbortSignal) => Promise<Archive | null>;
  readonly lastEpoch: number;
  readonly limitMs: number | undefined;
  readonly clock: Clock;
}

/** Implements {@link Place.open}. */
export function openPlace(opening: PlaceOpening, signal: AbortSignal): Promise<OpenPlace | null> {
  const { location, openStore, findArchive, lastEpoch, limitMs = READ_MS, clock } = opening;

  return limited({ place: location, clock, callMsMax: limitMs }, signal, async (within) => {
    const plain = await openStore(within);
    if (plain === null) return null;

    const bounded = boundedStore(plain, clock, READ_MS);
    const archive = await findArchive(passingOver(bounded), within);
    if (archive === null) return null;

    return { ...ownEpochsOf(archive, lastEpoch), whole: { ...archive, store: passingOver(bounded) } };
  });
}

/** Rejects unless the store's archive fits the record. Returns `null` if the archive has never been created there. */
export async function ownArchiveIn(
  store: ArchiveStore,
  record: ClusterRecord,
  { name, access }: { readonly name: PlaceName; readonly access: ArchiveAccess },
  signal: AbortSignal,
): Promise<Archive | null> {
  const known = record.archive?.id === access.givenUp ? null : record.archive;
  // The record proves only that the archive was created.
  const mustExist = name === 'archive' && known?.made === true;
  if (!mustExist && (await archiveIn(store, signal)) === null) return null;
  const archive = await openArchive(store, { archiveId: known?.id ?? null, owner: record.cluster }, signal);
  const { number, clusterId } = record.epoch;
  const epoch = clusterId === null ? null : await loadEpoch(archive, number, signal);
  if (epoch === null || epoch.document.clusterId === clusterId) return archive;
  throw new ArchiveError(
    'other-owner',
    `epoch ${number} in ${archive.store.place} belongs to cluster ${epoch.document.clusterId}, ` +
      `but the running cluster is ${clusterId}`,
    { hint: 'Use a separate archive for the running cluster.' },
  );
}

/** Opens the store's archive without checking which cluster owns it. Returns `null` if there is no archive. */
export async function archiveIn(store: ArchiveStore, signal: AbortSignal): Promise<Archive | null> {
  try {
    return await openArchive(store, { archiveId: null, owner: null }, signal);
  } catch (error) {
    if (error instanceof ArchiveError && error.code === 'missing') return null;
    throw error;
  }
}

/** Rejects with an {@link ArchiveError} (`missing`) if the cluster has no archive. */
export async function requireArchive(
  place: { open(signal: AbortSignal): Promise<Archive | null> },
  signal: AbortSignal,
): Promise<Archive> {
  const archive = await place.open(signal);
  if (archive !== null) return archive;
  throw new ArchiveError('missing', 'the cluster has no archive', {
    hint: sentences`Set ${option('--archive')}, and wait for the first full backup.`,
  });
}

/** A rehearsal begins with the real cluster's epoch, which it reads from the real places, and never writes. */
export function isBorrowed({ rehearsed }: ArchiveAccess, { archive, epoch }: ClusterRecord): boolean {
  return rehearsed !== undefined && archive?.made === false && epoch.source.kind === 'adopted';
}

const isFormed = ({ epoch }: ClusterRecord): boolean => epoch.phase === 'formed' && epoch.clusterId !== null;

export const hasDataFor = (access: ArchiveAccess, record: ClusterRecord): boolean =>
  isFormed(record) && !isBorrowed(access, record);

export interface Look {
  readonly seen: SeenStore;
  /** What a recovery reads there. */
  readonly archive: Archive | null;
  /** The same without the revisions that wait in the spool or in memory. */
  readonly stored?: Archive;
}

export interface LookOptions {
  readonly clock: Clock;
  readonly record?: ClusterRecord;
  readonly waiting?: readonly Stretch[];
  /** How long the place may take to answer at all. */
  readonly limitMs?: number | undefined;
}

/** Never rejects. */
export async function lookAt(place: Place, options: LookOptions, signal: AbortSignal): Promise<Look> {
  const { clock, record, waiting = [], limitMs } = options;
  const named = { name: place.name, place: place.access.location };
  try {
    const stored = await place.open(signal, limitMs);
    if (stored === null) return { seen: { ...named, kind: 'absent' }, archive: null };
    const { sound } = await scanEpochs(stored, signal);
    const epochs = sound.map(({ document: { epoch: number, clusterId, parent } }) => ({
      number,
      clusterId,
      forkRevision: parent?.forkRevision ?? '0',
    }));
    const [epoch, newest] = [sound.at(-1), epochs.at(-1)];
    if (record && newest && isForeignEpoch(record, newest))
      throw new ArchiveError(
        'other-owner',
        `epoch ${newest.number} in ${place.access.location} belongs to another cluster`,
      );
    const archive = epoch ? await withWaiting({ archive: stored, epoch, clock }, waiting, signal) : stored;
    const holdings = { archiveId: stored.id, owner: stored.owner, epochs, hasWaiting: archive !== stored };
    const takeover = await place.takeover(signal, stored);
    const rival = takeover?.isDismissed === false && { rival: takeover.text };
    return {
      seen: { ...named, ...holdings, ...rival, kind: 'holds', end: await findArchiveEnd(archive, signal) },
      archive,
      stored,
    };
  } catch (error) {
    return { seen: { ...named, ...unreadable(error, place.access) }, archive: null };
  }
}

/**
 * Rule F2. After the site was reverted to a snapshot, the copy has writes that the cluster never made. A recovery must
 * not take those, nor add the spool to them. Never rejects.
 */
export async function withoutOtherHistory(
  looks: readonly Look[],
  epoch: number,
  signal: AbortSignal,
): Promise<readonly Look[]> {
  const [first, second] = looks;
  if (first?.archive == null || second?.stored === undefined) return looks;

  // A place that fails now shows that when it is read.
  const pair = { from: first.archive, to: second.stored };
  if ((await compareEpoch(pair, epoch, signal).catch(() => null)) !== 'other') return looks;

  const problem = `it has other writes in epoch ${epoch} than the archive`;
  const named = { name: 'copy', place: second.stored.store.place } as const;
  return [first, { seen: { ...named, kind: 'unreadable', problem, cause: 'content' }, archive: null }];
}

/** Returns what the spool holds, and an entry for the list of places if any of it cannot be read. Never rejects. */
export async function lookAtSpool(
  { openSpool }: ArchiveAccess,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly stretches: readonly Stretch[]; readonly seen: readonly SeenPlace[] }> {
  try {
    const spool = await limited({ place: 'the spool', clock, callMsMax: READ_MS }, signal, openSpool);
    const files = spool
      ? (await readSpoolFiles(boundedStore(spool.store, clock, READ_MS), signal)).files
      : [];
    const [problem] = files.flatMap((file) => file.problem ?? []);
    const stretches = files.flatMap(({ stretch }) => stretch ?? []);
    return { stretches, seen: problem === undefined ? [] : [{ name: 'spool', kind: 'unreadable', problem }] };
  } catch (error) {
    return { stretches: [], seen: [{ name: 'spool', ...unreadable(error, {}) }] };
  }
}

/** Describes a failure, with the settings that may have caused it. */
export function unreadable(error: unknown, { settings }: Pick<PlaceAccess, 'settings'>): Unreadable {
  const isStorage = error instanceof ArchiveStoreError;
  const setting = isKeyError(error) ? settings?.key : isStorage && settings?.storage;
  const isContent = error instanceof ArchiveError || error instanceof RestoreError;
  const refusal =
    isStorage && (error.code === 'denied' || error.code === 'unsuitable') ? 'access' : undefined;
  const problem = `${describeError(error)}${setting ? ` (check ${setting})` : ''}`;
  return { kind: 'unreadable', problem, cause: isContent ? 'content' : refusal };
}
