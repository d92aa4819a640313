import type { ArchiveHost, OpenedArchive } from '../../archiving/host.ts';
import { settleSpool } from '../../archiving/kept-spool.ts';
import { ownArchiveIn, type Place } from '../../archiving/places.ts';
import type { ArchivingOptions, Shared } from '../../archiving/shared.ts';
import { openKnown, targetIn, writtenBy } from '../../archiving/store-opening.ts';
import { findTakeover } from '../../archiving/takeover.ts';
import { openCopyAlone } from '../../backup/copy/open-copy.ts';
import { ArchiveError, isDamage } from '../../backup/errors.ts';
import type { EpochDocument } from '../../backup/format/documents.ts';
import { type Archive, beginEpoch, createArchive, type Epoch, loadEpoch } from '../../backup/log/archive.ts';
import { findLogEnd } from '../../backup/log/log-end.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { isForeignEpoch } from '../../reconcile/places/best-place.ts';
import { cancelledRestores, dropCancelledFulls } from './final-full.ts';
import type { Passes } from './passes.ts';

/*
 * Opens a place for a scheduler. The archive's ID is saved in the cluster record before the archive is created. If the
 * archive is later deleted or replaced, the scheduler reports an error. Silently creating a new archive would hide the
 * loss of the backups.
 */

interface OpeningInput extends ArchivingOptions, Pick<ArchiveHost, 'places'> {
  readonly passes: Passes;
  readonly store: ArchiveStore;
  /** The stored cluster record. The cluster must already have formed. */
  readonly record: ClusterRecord;
  /** True if this scheduler has not archived anything in this epoch. */
  readonly isFirst: boolean;
}

/**
 * Opens or creates the cluster's archive, and registers the current epoch in it. Rejects with an `ArchiveError` if the
 * archive is missing or belongs to another cluster. Storage failures reject with an `ArchiveStoreError`.
 */
export async function openOwnArchive(input: OpeningInput, signal: AbortSignal): Promise<OpenedArchive> {
  const { access, passes, clock } = input;
  const named = input.record.archive;
  const known = named?.id === access.givenUp ? null : named;
  const archive =
    known?.made === true
      ? await openKnown(input.store, access.location, { ...known, owner: input.record.cluster }, signal)
      : await openNew(input, known?.id ?? null, signal);
  await assertNewestEpoch(archive, input.record, signal);
  const claimed = { id: archive.id, place: access.location, made: true };
  const isOthers = known === null || input.isFirst;
  const record = await passes.store(
    {
      archive: claimed,
      writtenBy: isOthers ? await writtenBy(archive, input.record.epoch.number, signal) : 0,
    },
    signal,
  );
  const { number } = input.record.epoch;
  // A new epoch fixes where its parent's log ends, so the spool goes into that log first.
  if ((await loadEpoch(archive, number, signal)) === null)
    await settleSpool({ ...input, archive, epoch: number }, null, signal);
  const epoch = await beginOwnEpoch(archive, input.record, clock, signal);
  await dropCancelledFulls(archive, epoch, record, signal);
  return { archive, epoch, generation: record.generation, restoredAt: firstRestoredRevision(record) };
}

/** Opens the copy while the archive is away. Rejects unless its archive ID, newest epoch and cluster ID fit the record. */
export async function openCopyToFeed(
  { access, clock }: Pick<Shared, 'access' | 'clock'>,
  copy: Place,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<OpenedArchive> {
  const id = record.archive?.id ?? (await copy.open(signal))?.id;
  if (id === undefined || id === access.givenUp)
    throw new ArchiveError('missing', 'the archive must be created first');
  const identity = { id, owner: record.cluster, createdAtMs: clock.wallMs(), generation: record.generation };
  const archive = await openCopyAlone(identity, await targetIn(copy, signal), signal);
  await assertNewestEpoch(archive, record, signal);
  const epoch = await beginOwnEpoch(archive, record, clock, signal);
  // The writers of a copy count their own generations.
  const generation = (await writtenBy(archive, record.epoch.number, signal)) + 1;
  return { archive, epoch, generation, restoredAt: firstRestoredRevision(record) };
}

/** The copy gets the final backup of a restore if the archive cannot be opened. */
export async function dropCancelledIn(
  copy: Place,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<void> {
  if (cancelledRestores(record).length === 0) return;

  const archive = await copy.open(signal);
  const epoch = archive && (await loadEpoch(archive, record.epoch.number, signal));
  if (archive !== null && epoch !== null) await dropCancelledFulls(archive, epoch, record, signal);
}

function firstRestoredRevision({ epoch: { source } }: ClusterRecord): bigint | undefined {
  return source.kind === 'restored' ? BigInt(source.firstRevision) : undefined;
}

/** Creates or opens the record's epoch. Rejects if the archive has another cluster under its number. */
async function beginOwnEpoch(
  archive: Archive,
  record: ClusterRecord,
  clock: Clock,
  signal: AbortSignal,
): Promise<Epoch> {
  const parent = await parentOf(archive, record, signal);
  const { number: epoch, clusterId, source, openedAtMs } = record.epoch;
  if (clusterId === null)
    throw new Error(`epoch ${epoch} has no cluster ID because the etcd cluster has not formed yet`);
  // Use the actual start time of a restored epoch, because a point-in-time restore selects the epoch by this value. The
  // current time could be much later if the archive was unavailable.
  const atMs = source.kind === 'restored' ? Math.floor(openedAtMs) : clock.wallMs();
  return await beginEpoch(archive, { epoch, clusterId, parent, atMs }, signal);
}

/** Rejects if the archive has a newer epoch, which means that this scheduler's cluster record predates a recovery. */
async function assertNewestEpoch(
  archive: Archive,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<void> {
  const [{ epoch }, newest] = [record, (await findTakeover(archive, record, signal))?.number];
  // Another cluster under the same number is refused when the epoch is begun.
  if (newest === undefined || newest === epoch.number) return;
  throw new ArchiveError(
    'other-owner',
    `${archive.store.place} has reached epoch ${newest}, but this scheduler manages the older epoch ${epoch.number}`,
    {
      hint: 'Check whether a second copy of the cluster is running, and start the scheduler with the newest state.',
    },
  );
}

/**
 * Returns the parent epoch to write into a new `epoch.json`. Returns `null` if that file already exists, or if the
 * parent was never archived.
 */
async function parentOf(
  archive: Archive,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<EpochDocument['parent']> {
  const { number, source } = record.epoch;
  if (source.kind !== 'restored' || source.parent === null) return null;
  if ((await loadEpoch(archive, number, signal)) !== null) return null;
  const fork = { epoch: source.parent.epoch, forkRevision: source.parent.revision };
  try {
    const parent = await loadEpoch(archive, fork.epoch, signal);
    if (parent === null || isForeignEpoch(record, { ...parent.document, number: fork.epoch })) return null;
    const { header, position } = await findLogEnd(archive, parent, signal);
    return {
      ...fork,
      logEnd: header === null ? null : { ...position, lastRevision: String(position.lastRevision) },
    };
  } catch (error) {
    // Continue if the old epoch is damaged, so that the new epoch still gets backups.
    if (!isDamage(error)) throw error;
    return { ...fork, logEnd: null };
  }
}

/** Creates the archive if it does not exist. `intended` is the archive ID chosen by an earlier attempt, if any. */
async function openNew(input: OpeningInput, intended: string | null, signal: AbortSignal): Promise<Archive> {
  const { store, access, passes, places, record, clock, ids } = input;
  const found = await ownArchiveIn(store, record, { name: 'archive', access }, signal);
  if (found !== null) return found;
  // Only a scheduler that has lost its state can have forgotten an archive, of which the copy is left.
  const copy = record.archive === null && record.epoch.source.kind === 'adopted' ? places[1] : undefined;
  const archiveId = intended ?? (await copy?.open(signal))?.id ?? ids.uuid();
  await passes.store(
    { archive: { id: archiveId, place: access.location, made: false }, writtenBy: 0 },
    signal,
  );
  return await createArchive(store, { archiveId, owner: record.cluster, atMs: clock.wallMs() }, signal);
}
