import { ArchiveError, isDamage } from '../../backup/errors.ts';
import type { EpochDocument } from '../../backup/format/documents.ts';
import {
  type Archive,
  beginEpoch,
  createArchive,
  type Epoch,
  loadEpoch,
  openArchive,
  scanEpochs,
} from '../../backup/log/archive.ts';
import { findLogEnd } from '../../backup/log/log-end.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import type { Clock, Ids } from '../../base/ports.ts';
import type { ArchiveRecord, ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { isForeignEpoch } from '../../reconcile/places/best-place.ts';
import type { ArchiveClaim } from './archive-claim.ts';
import { dropCancelledFulls } from './final-full.ts';
import type { FormatChoice } from './format-choice.ts';

/*
 * The input for opening an archive. The archive's ID is saved in the cluster record before the archive is created. If
 * the archive is later deleted or replaced, the scheduler reports an error. Silently creating a new archive would hide
 * the loss of the backups.
 */

export interface OpeningInput {
  readonly store: ArchiveStore;
  /** The configured archive location. */
  readonly place: string;
  /** The archive ID from `--archive-given-up`, or `null`. */
  readonly givenUp: string | null;
  readonly formats: Pick<FormatChoice, 'forNew'>;
  /** The stored cluster record. The cluster must already have formed. */
  readonly record: ClusterRecord;
  /** True if this scheduler has not archived anything since it became active. */
  readonly isFirst: boolean;
  /** Stores `claim` in the cluster record and returns the updated record. Rejects if `signal` aborts. */
  readonly claim: (claim: ArchiveClaim, signal: AbortSignal) => Promise<ClusterRecord>;
  /** Returns the ID of an archive of this cluster of which only the copy is left. */
  readonly copiedId?: (signal: AbortSignal) => Promise<string | undefined>;
  /** Called before the epoch is created, which fixes where its parent's log ends. */
  readonly beforeEpoch: (archive: Archive, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly ids: Ids;
}

export interface OpenedArchive {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly record: ClusterRecord;
}

/**
 * Opens or creates the cluster's archive, and registers the current epoch in it. Rejects with an `ArchiveError` if the
 * archive is missing or belongs to another cluster. Storage failures reject with an `ArchiveStoreError`.
 */
export async function openOwnArchive(input: OpeningInput, signal: AbortSignal): Promise<OpenedArchive> {
  const { clock, givenUp } = input;
  const named = input.record.archive;
  const known = named?.id === givenUp ? null : named;
  const archive =
    known?.made === true
      ? await openKnown(input, known, signal)
      : await openNew(input, known?.id ?? null, signal);
  await assertNewestEpoch(archive, input.record, signal);
  const claimed = { id: archive.id, place: input.place, made: true };
  const isOthers = known === null || input.isFirst;
  const record = await input.claim(
    { archive: claimed, writtenBy: isOthers ? await writtenBy(archive, input.record, signal) : 0 },
    signal,
  );
  if ((await loadEpoch(archive, input.record.epoch.number, signal)) === null)
    await input.beforeEpoch(archive, signal);
  const epoch = await beginOwnEpoch(archive, input.record, clock, signal);
  await dropCancelledFulls(archive, epoch, record, signal);
  return { archive, epoch, record };
}

/** Creates or opens the record's epoch. Rejects if the archive has another cluster under its number. */
export async function beginOwnEpoch(
  archive: Archive,
  record: ClusterRecord,
  clock: Clock,
  signal: AbortSignal,
): Promise<Epoch> {
  const parent = await parentOf(archive, record, signal);
  const { source, openedAtMs } = record.epoch;
  // Use the actual start time of a restored epoch, because a point-in-time restore selects the epoch by this value. The
  // current time could be much later if the archive was unavailable.
  const atMs = source.kind === 'restored' ? Math.floor(openedAtMs) : clock.wallMs();
  return await beginEpoch(archive, { ...epochOf(record), parent, atMs }, signal);
}

type ReadingInput = Pick<OpeningInput, 'store' | 'givenUp' | 'record'> & { readonly mustExist: boolean };

/** Opens the cluster's archive without changing anything. Returns `null` if the archive has never been created. */
export async function findOwnArchive(input: ReadingInput, signal: AbortSignal): Promise<Archive | null> {
  const { store, record, givenUp } = input;
  const known = record.archive?.id === givenUp ? null : record.archive;
  if (!(known && input.mustExist) && (await archiveIn(store, signal)) === null) return null;
  const archive = await openArchive(store, { archiveId: known?.id ?? null, owner: record.cluster }, signal);
  if (record.epoch.clusterId !== null) await assertOwnEpoch(archive, record, signal);
  return archive;
}

/** Rejects if the archive has a newer epoch, which means that this scheduler's cluster record predates a recovery. */
export async function assertNewestEpoch(
  archive: Archive,
  { epoch }: ClusterRecord,
  signal: AbortSignal,
): Promise<void> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  const newest = Math.max(sound.at(-1)?.document.epoch ?? 0, damaged.at(-1)?.number ?? 0);
  if (newest <= epoch.number) return;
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

async function openKnown(input: OpeningInput, known: ArchiveRecord, signal: AbortSignal): Promise<Archive> {
  const { store, place, record } = input;
  try {
    return await openArchive(store, { archiveId: known.id, owner: record.cluster }, signal);
  } catch (error) {
    if (!(error instanceof ArchiveError) || !NOT_FOUND.has(error.code)) throw error;
    const isMoved = error.code === 'missing' && place !== known.place;
    const { code, message, hint } = isMoved ? movedError(place, known) : error;
    const remedy = `If the archive is permanently lost, start a new one with --archive-given-up ${known.id}.`;
    throw new ArchiveError(code, message, { hint: `${hint} ${remedy}` });
  }
}
const NOT_FOUND: ReadonlySet<ArchiveError['code']> = new Set(['missing', 'other-archive']);

function movedError(place: string, known: ArchiveRecord): ArchiveError {
  return new ArchiveError(
    'missing',
    `${place} holds no archive; this cluster's archive is in ${known.place}`,
    {
      hint: `Use --archive ${known.place} again, or move the entire archive (ID ${known.id}) to ${place}.`,
    },
  );
}

/** Creates the archive if it does not exist. `intended` is the archive ID chosen by an earlier attempt, if any. */
async function openNew(input: OpeningInput, intended: string | null, signal: AbortSignal): Promise<Archive> {
  const { store, place, formats, record, clock, ids } = input;
  const owner = record.cluster;
  const found = await archiveIn(store, signal);
  if (found !== null) {
    const archive = await openArchive(store, { archiveId: intended, owner }, signal);
    await assertOwnEpoch(archive, record, signal);
    return archive;
  }
  const archiveId = intended ?? (await input.copiedId?.(signal)) ?? ids.uuid();
  await input.claim({ archive: { id: archiveId, place, made: false }, writtenBy: 0 }, signal);
  const format = await formats.forNew(store, signal);
  return await createArchive(store, { archiveId, owner, format, atMs: clock.wallMs() }, signal);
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

/** Checks that the archived epoch has the same etcd cluster ID as the running cluster. */
async function assertOwnEpoch(archive: Archive, record: ClusterRecord, signal: AbortSignal): Promise<void> {
  const { epoch: number, clusterId } = epochOf(record);
  const epoch = await loadEpoch(archive, number, signal);
  if (epoch === null || epoch.document.clusterId === clusterId) return;
  throw new ArchiveError(
    'other-owner',
    `epoch ${number} in ${archive.store.place} belongs to cluster ${epoch.document.clusterId}, ` +
      `but the running cluster is ${clusterId}`,
    { hint: 'Use a separate archive for the running cluster.' },
  );
}

/** Returns the scheduler generation that last wrote to the epoch's log, or 0 if the log is empty. */
export async function writtenBy(
  archive: Archive,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<number> {
  const epoch = await loadEpoch(archive, record.epoch.number, signal);
  if (epoch === null) return 0;
  return (await findLogEnd(archive, epoch, signal)).header?.generation ?? 0;
}

function epochOf({ epoch }: ClusterRecord): { readonly epoch: number; readonly clusterId: string } {
  if (epoch.clusterId === null)
    throw new Error(`epoch ${epoch.number} has no cluster ID because the etcd cluster has not formed yet`);
  return { epoch: epoch.number, clusterId: epoch.clusterId };
}
