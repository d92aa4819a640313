import { describeError, hintOf } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import type { EtcdBackend } from '../backend/backend.ts';
import { hasUnknownFormat } from '../backend/backend-error.ts';
import type { EditableFile } from '../bolt/file-port.ts';
import { openArchive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { findAncestry, withoutAncestors } from '../restore/ancestry.ts';
import { copyFull } from '../restore/archive-source.ts';
import type { RestoreProgress } from '../restore/restore-options.ts';
import { planRestore, type RestorePlan } from '../restore/restore-plan.ts';
import { targetOf } from '../restore/restore-target.ts';
import type { ArchiveStore } from '../store/store-port.ts';
import { ArchivedHistory } from './archived-history.ts';
import { hasNewerAuth, readAuthState } from './auth-state.ts';
import type { BuildPorts } from './build-ports.ts';
import { type AddNote, committedData, type SourceData } from './source-data.ts';
import { checkVersion } from './suitability.ts';
import { isDataError, UnusableSourceError } from './unusable-source.ts';
import { type Appended, WorkingCopy } from './working-copy.ts';

/** The archive is read through the scheduler, which has already checked the archive's ID and owner. */
const ANY_ARCHIVE = { archiveId: null, owner: null } as const;
const VERIFY_HINT = sentences`Run \`${command('backup verify')}\` to see what can be restored.`;

/** A way to restore: start from the backup `full`, and apply the log up to revision `to`. */
interface Candidate {
  readonly full: Full;
  readonly to: bigint;
}

interface Candidates {
  readonly recent: readonly Candidate[];
  /** Costs a request for each backup, so it is called only after a failure. */
  readonly older: () => Promise<readonly Candidate[]>;
}

/** What it takes to build a database from a backup. Without `etcdVersion`, data of any known version is accepted. */
export type BackupPorts = Pick<BuildPorts, 'emptyFile' | 'onProgress' | 'signal'> &
  Partial<Pick<BuildPorts, 'etcdVersion'>>;

export interface LoadedBackup extends Appended {
  readonly copy: WorkingCopy;
  /** The revisions of the full backup, before the log was appended. */
  readonly base: Pick<EtcdBackend, 'revision' | 'compactRevision'>;
}

/** @param epoch the epoch number, or `null` for the latest epoch */
export async function openHistory(
  store: ArchiveStore,
  epoch: number | null,
  ports: BuildPorts,
  note: AddNote,
): Promise<ArchivedHistory> {
  const { onProgress, signal } = ports;
  onProgress({ step: 'reading the archive', doneBytes: 0, totalBytes: null });
  const archive = await openArchive(store, ANY_ARCHIVE, signal);
  return new ArchivedHistory(archive, await findAncestry(archive, epoch, signal), note, signal);
}

/**
 * Restores a revision or a time from the cluster's archive. Only the target `head` may fall back to an earlier
 * revision.
 */
export async function fromArchive(
  point: ArchivePoint,
  ports: BuildPorts,
  note: AddNote,
): Promise<SourceData> {
  const { signal } = ports;
  const target = targetOf(point);
  // The scheduler has checked that the time is in the past. The time in its order may lag after a clock jump.
  const nowMs = Math.max(ports.nowMs, target.kind === 'time' ? target.atMs : 0);
  if (target.kind === 'head')
    return await fromHead(await openHistory(ports.archive, point.epoch, ports, note), ports);
  const archive = await openArchive(ports.archive, ANY_ARCHIVE, signal);
  const { ancestry, fulls, older, revision } = await planRestore(archive, target, {
    epoch: point.epoch,
    nowMs,
    signal,
  });
  const candidates = candidatesFrom({ fulls, older }, (full) => [{ full, to: revision }]);
  return await fromBackups(new ArchivedHistory(archive, ancestry, note, signal), candidates, revision, ports);
}

/** Restores the latest revision possible. */
export async function fromHead(history: ArchivedHistory, ports: BuildPorts): Promise<SourceData> {
  const data = await fromBackups(history, candidatesOf(history), 0n, ports);
  await addNewerAuth(data.copy, history);
  noteShortfall(history, data);
  return data;
}

/** Takes newer users and roles from any full backup of the epoch. A restore may have undone those of earlier epochs. */
export async function addNewerAuth(copy: WorkingCopy, history: ArchivedHistory): Promise<void> {
  const newestFirst = withoutAncestors(history.ancestry)
    .fulls.map((full) => ({ full, authRevision: BigInt(full.document.authRevision ?? 0) }))
    .toSorted((left, right) => Number(left.authRevision - right.authRevision))
    .toReversed();
  for (const { full, authRevision } of newestFirst) {
    // `full.json` does not record whether authentication is enabled, so assume the newer state: enabled.
    if (!hasNewerAuth({ authRevision, isAuthEnabled: true }, copy.backend)) return;
    const auth = await history.inspect(full, readAuthState, (found) => hasNewerAuth(found, copy.backend));
    if (auth === null) {
      if (authRevision > copy.backend.authRevision)
        history.note(
          `Changes to users, roles or passwords that only full backup ${full.name} holds are lost.`,
        );
      continue;
    }
    if (!hasNewerAuth(auth, copy.backend)) return;
    await copy.replaceAuth(auth);
    history.note(`Users and roles were taken from full backup ${full.name}, because it had the newest ones.`);
    return;
  }
}

export function noteShortfall({ ancestry, note }: ArchivedHistory, { copy }: SourceData): void {
  const { revision } = copy.backend;
  if (revision >= ancestry.head) return;
  note(
    `The archive ends at revision ${ancestry.head}, but nothing after revision ${revision} could be restored.`,
  );
}

/** Lists the full backups, newest first. Each is paired with the last revision that can be restored from it. */
export function candidatesOf(
  history: ArchivedHistory,
  suits: (one: Candidate) => boolean = () => true,
): Candidates {
  const fulls = history.ancestry.fulls.toReversed();
  const older = async (): Promise<readonly Full[]> => (await history.olderFulls()).toReversed();
  return candidatesFrom({ fulls, older }, (full) =>
    [{ full, to: history.reachFrom(revisionOf(full)) }].filter(suits),
  );
}

function candidatesFrom(
  { fulls, older }: Pick<RestorePlan, 'fulls' | 'older'>,
  of: (full: Full) => readonly Candidate[],
): Candidates {
  return { recent: fulls.flatMap(of), older: async () => ((await older?.()) ?? []).flatMap(of) };
}

/** Restores the first candidate that is intact, reaches revision `atLeast` and matches the recorded hash. */
export async function fromBackups(
  history: ArchivedHistory,
  candidates: Candidates,
  atLeast: bigint,
  ports: BuildPorts,
): Promise<SourceData> {
  const { damaged, epoch } = history.ancestry;
  const queue = [...candidates.recent];
  let firstError: Error | undefined;
  for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
    const { full, to } = next;
    try {
      const data = await fromCandidate(history, next, atLeast, ports);
      for (const { name, error } of damaged) if (name > full.name) history.noteSkipped(name, error.message);
      return data;
    } catch (error) {
      if (!isDataError(error)) throw error;
      if (firstError === undefined) queue.push(...(await candidates.older()));
      firstError ??= error;
      history.note(
        `Revision ${to} could not be restored from full backup ${full.name}: ${describeError(error)}.`,
      );
      // The log may have caused the mismatch, so also try the full backup without the log.
      const own = revisionOf(full);
      if (error.code === 'contradicted' && own >= atLeast && own < to) {
        queue.splice(queue.findLastIndex((other) => other.to > own) + 1, 0, { full, to: own });
      }
    }
  }
  const cause = firstError ?? damaged.at(-1)?.error;
  const why = cause === undefined ? 'there is no full backup' : describeError(cause);
  throw new UnusableSourceError(
    hasUnknownFormat(cause) ? 'unsuitable' : 'damaged',
    `epoch ${epoch.document.epoch} of the archive cannot be restored: ${why}`,
    {
      hint: cause instanceof UnusableSourceError ? hintOf(cause, VERIFY_HINT) : VERIFY_HINT,
    },
  );
}

/**
 * Copies a full backup to the work file, and appends the log as far as it can be read. If there is nothing to append, the
 * copy's structure is not checked yet.
 */
export async function loadBackup(
  history: ArchivedHistory,
  { full, to }: Candidate,
  ports: BackupPorts,
): Promise<LoadedBackup> {
  const copy = await WorkingCopy.openUnchecked(await downloadFull(history, full, ports), ports);
  const base = copy.backend;
  if (ports.etcdVersion !== undefined) await checkVersion(base, ports.etcdVersion);
  return { ...(await history.extend(copy, to)), copy, base };
}

/** Replaces the work file with a full backup. */
export async function downloadFull(
  history: ArchivedHistory,
  full: Full,
  ports: BackupPorts,
): Promise<EditableFile> {
  const file = await ports.emptyFile();
  const onProgress = ({ step, done, total }: RestoreProgress): void =>
    ports.onProgress({ step, doneBytes: done, totalBytes: total });
  await copyFull({ archive: history.archive, onProgress, signal: ports.signal }, full, file);
  return file;
}

/** Restores one candidate. Rejects unless the data reaches revision `atLeast` and matches the recorded hash. */
export async function fromCandidate(
  history: ArchivedHistory,
  candidate: Candidate,
  atLeast: bigint,
  ports: BackupPorts,
): Promise<SourceData> {
  const { to } = candidate;
  const { copy } = await loadBackup(history, candidate, ports);
  const { revision } = copy.backend;
  if (revision < atLeast)
    throw new UnusableSourceError('damaged', `the log cannot be read beyond revision ${revision}`);
  if (revision > to)
    throw new UnusableSourceError('unsuitable', `the full backup was taken later, at revision ${revision}`);
  const hash = await history.compareHash(copy);
  await copy.check();
  if (hash !== null && hash.mismatch !== null) throw new UnusableSourceError('contradicted', hash.mismatch);
  return { ...committedData(copy), archiveRevision: revision, provenRevision: hash?.revision ?? null };
}
