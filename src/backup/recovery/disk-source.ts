import { describeError } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { hasUnknownFormat } from '../backend/backend-error.ts';
import { earlierOf, laterOf } from '../backend/revision-key.ts';
import { revisionOf } from '../log/full.ts';
import { withoutAncestors } from '../restore/ancestry.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { ArchivedHistory } from './archived-history.ts';
import { hasNewerAuth, readAuthState } from './auth-state.ts';
import {
  addNewerAuth,
  candidatesOf,
  downloadFull,
  fromBackups,
  noteShortfall,
  openHistory,
} from './backup-source.ts';
import type { BuildPorts, SalvageExtent } from './build-ports.ts';
import { compareOverlap } from './overlap.ts';
import { SalvageError } from './salvage-error.ts';
import { isDamagedContent } from './salvage-plan.ts';
import { type AddNote, committedData, type SourceData } from './source-data.ts';
import { isDataError, UnusableSourceError } from './unusable-source.ts';
import { WorkingCopy } from './working-copy.ts';

/**
 * The log is added to a disk only if the archive has at most this many later full backups. A longer log may not fit on
 * the volume, because the log between two backups can reach half of the quota.
 */
const LATER_FULLS_MAX = 1;

/** Salvages the member's disk without reading the archive. The copy's structure is not checked yet. */
export async function fromDisk(extent: SalvageExtent, ports: BuildPorts): Promise<SourceData> {
  const { file, committedRevision } = await ports.salvage(extent);
  const copy = await WorkingCopy.openUnchecked(file, ports);
  const data = { ...committedData(copy), diskRevision: copy.backend.revision };
  return extent === 'committed' ? data : { ...data, committedRevision };
}

/** Salvages the member's disk and adds everything newer from the archive (invariant S6). */
export async function fromDiskAndArchive(ports: BuildPorts, note: AddNote): Promise<SourceData> {
  // Open the archive first, so that an unavailable store fails the job before the salvage starts.
  const history = await historyOfDisk(ports, note);
  if (history === null) return await fromDisk('whole-log', ports);
  const data = await combine(history, ports).catch(
    async (error: unknown) => await replaceDatabase(error, history, ports),
  );
  await addNewerAuth(data.copy, history);
  noteShortfall(history, data);
  return data;
}

async function combine(history: ArchivedHistory, ports: BuildPorts): Promise<SourceData> {
  return await preferLaterBackup(await withLog('whole-log', history, ports, LATER_FULLS_MAX), history, ports);
}

/** If `error` shows that the member's data is damaged, tries again with the last full backup in place of its database. */
async function replaceDatabase(
  error: unknown,
  history: ArchivedHistory,
  ports: BuildPorts,
): Promise<SourceData> {
  // A backup that was made from an older one keeps the Raft index of that one.
  const full = history.ancestry.fulls.findLast(({ document }) => document.madeFrom === null);
  const isDamage = error instanceof SalvageError ? error.code === 'damaged' : isDamagedContent(error);
  if (!isDamage || hasUnknownFormat(error) || full === undefined) throw error;

  const salvage: BuildPorts['salvage'] = async (extent) => {
    await downloadFull(history, full, ports);
    return await ports.salvage(extent, 'backup');
  };
  try {
    const data = await combine(history, { ...ports, salvage });
    history.note(`The member’s database is damaged, so its log was applied to full backup ${full.name}.`);
    return data;
  } catch (failure) {
    ports.signal.throwIfAborted();
    // The job is repeated once the store is back. After any other failure, the next source must get its turn.
    if (failure instanceof ArchiveStoreError && failure.code !== 'not-found') throw failure;

    const hint = `Its log cannot be applied to full backup ${full.name}: ${describeError(failure)}`;
    throw new UnusableSourceError('damaged', describeError(error), { hint });
  }
}

/** Returns `null` if the archive has nothing usable from the disk's cluster. */
async function historyOfDisk(ports: BuildPorts, note: AddNote): Promise<ArchivedHistory | null> {
  const { disk, signal } = ports;
  if (disk === null) throw new UnusableSourceError('damaged', 'the disk holds no etcd data');
  try {
    const { archive, ancestry } = await openHistory(ports.archive, disk.epoch, ports, note);
    const { clusterId } = ancestry.epoch.document;
    if (clusterId === disk.clusterId)
      return new ArchivedHistory(archive, withoutAncestors(ancestry), note, signal);
    note(
      `The archive was not used: its epoch ${disk.epoch} belongs to cluster ${clusterId}, not ${disk.clusterId}.`,
    );
  } catch (error) {
    if (!isDataError(error)) throw error;
    note(`The archive was not used: ${describeError(error)}.`);
  }
  return null;
}

/**
 * Salvages the disk and appends the archive's log. If disk and archive differ (a fork), starts over without the disk's
 * uncommitted entries. Appends nothing if more than `laterFullsMax` full backups are newer than the disk.
 */
async function withLog(
  extent: SalvageExtent,
  history: ArchivedHistory,
  ports: BuildPorts,
  laterFullsMax: number,
): Promise<SourceData> {
  const disk = await fromDisk(extent, ports);
  const { copy, committedRevision } = disk;
  const { revision } = copy.backend;
  const { confirmedRevision, forkRevision } = await compareOverlap(copy.backend, committedRevision, history);
  if (forkRevision !== null) {
    // Damage must not be taken for a fork.
    await copy.check();
    if (forkRevision <= committedRevision) throw contradiction(`they differ at revision ${forkRevision}`);
    return { ...(await withLog('committed', history, ports, laterFullsMax)), forkRevision };
  }
  // Append the log only if all of the disk's revisions are confirmed. An unconfirmed revision may hide a fork.
  const isConfirmed = confirmedRevision >= revision;
  const laterFulls = history.ancestry.fulls.filter((full) => revisionOf(full) > revision).length;
  if (isConfirmed && laterFulls <= laterFullsMax) await history.extend(copy, history.reachFrom(revision));
  const hash = await history.compareHash(copy);
  await copy.check();
  if (hash !== null && hash.mismatch !== null) {
    if (isConfirmed || hash.revision <= confirmedRevision) throw contradiction(hash.mismatch);
    // A hash does not show where the fork is, so report the earliest possible revision.
    return {
      ...(await withLog('committed', history, ports, laterFullsMax)),
      forkRevision: confirmedRevision + 1n,
    };
  }
  const committed = isConfirmed ? copy.backend.revision : confirmedRevision;
  return {
    ...disk,
    committedRevision: committed,
    archiveRevision: earlierOf(committed, history.ancestry.head),
    provenRevision: hash?.revision ?? null,
  };
}

/** Uses a full backup instead of the disk if that restores a later revision. */
async function preferLaterBackup(
  disk: SourceData,
  history: ArchivedHistory,
  ports: BuildPorts,
): Promise<SourceData> {
  const { backend } = disk.copy;
  // If the disk's last revisions may be uncommitted, prefer a backup even if it only reaches the same revision.
  const atLeast = laterOf(backend.revision, disk.committedRevision + 1n);
  // If the disk has no uncommitted revisions, a backup that is older than the disk's data reaches no further.
  const hasTail = disk.committedRevision < backend.revision;
  const candidates = candidatesOf(history, ({ full, to }) => (hasTail ? to : revisionOf(full)) >= atLeast);
  if (candidates.recent.length === 0) return disk;
  const auth = await readAuthState(backend);
  try {
    const data = await fromBackups(history, candidates, atLeast, ports);
    if (hasNewerAuth(auth, data.copy.backend)) await data.copy.replaceAuth(auth);
    history.note(
      `A full backup was used instead of the disk, because the log after revision ${disk.committedRevision} ` +
        'is incomplete or too long to be added to the disk’s data.',
    );
    return { ...data, forkRevision: disk.forkRevision };
  } catch (error) {
    if (!isDataError(error)) throw error;
    // Trying the backups has overwritten the salvaged copy of the disk, so create that copy again.
    return await withLog('whole-log', history, ports, Number.POSITIVE_INFINITY);
  }
}

function contradiction(what: string): UnusableSourceError {
  return new UnusableSourceError(
    'contradicted',
    `the disk’s committed data contradicts the archive: ${what}`,
    {
      hint: sentences`Run \`${command('backup verify')}\`. If the archive is at fault, run \`${command('recover --source disks')}\`.`,
    },
  );
}
