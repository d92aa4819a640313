import { createReadStream, createWriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { ArchiveError, isDamage } from '../../backup/errors.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { describeFailedDetour, describeWay } from '../../backup/reading/backup-notes.ts';
import {
  type FailedLocation,
  LONG_SILENCE_MS,
  type LocationSource,
  lookAtLocation,
  type OpenLocation,
} from '../../backup/reading/locations.ts';
import { restoreAsRecovery } from '../../backup/restore/recovery-restore.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { checkSnapshotFile, readSnapshotFile } from '../../backup/restore/snapshot-check.ts';
import { describeError, hintOf } from '../../base/errors.ts';
import { command, joinMessages, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { runningClock } from '../../base/running-clock.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { type ArchiveLocation, openArchiveToRead } from '../archive/archive-place.ts';
import { findDetour } from '../archive/scheduler-detour.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createWorkDirectory, withRestoreErrors } from '../machine/local-work-directory.ts';
import { CopyError } from './copy-error.ts';
import { planWholeRestore } from './copy-holes.ts';
import type { Original } from './copy-original.ts';

/*
 * Only the command reads the operator's archive or snapshot. The copy gets a file, so none of its processes learns
 * where the archive is, or holds its key or credentials.
 */

/** The operator's data, which has been found but not copied yet. */
export interface CopySource {
  /** For example `the archive s3://bucket/etcd`. */
  readonly text: string;
  /** Continues `text`, if the data is not read directly. */
  readonly way?: string;
  /** Whether this is the cluster's archive, or a copy of it. */
  readonly hasOwnData: boolean;
  /** The expected size of the database. */
  readonly sizeBytes: number;
  /** The etcd version that wrote the data, or `null` if unknown. */
  readonly etcdVersion: string | null;
  /** Writes the data to a new snapshot file in the directory, and returns the file's path. */
  copyTo(directory: string, note: (line: string) => void): Promise<string>;
}

/** Fields that the operator leaves out are taken from the scheduler, if it is the scheduler's archive. */
export type SourceRequest = Partial<ArchiveLocation> & { readonly snapshot?: string | undefined };

/** Returns `null` if there is neither a snapshot nor an archive. Rejects with a {@link CopyError}. */
export async function findSource(
  request: SourceRequest,
  original: Original,
  signal: AbortSignal,
): Promise<CopySource | null> {
  const location = request.snapshot ?? request.archive ?? original.archive?.archive;
  if (location === undefined) return null;
  const place = printable(location);
  const isOwn = request.snapshot === undefined && location === original.archive?.archive;
  const unreadable = (cause: unknown, more: readonly string[] = []): never => {
    signal.throwIfAborted();
    const what = isOwn ? 'the cluster’s archive' : 'the data for the drill cluster';
    const ways = 'Name the data with --config, --archive or --snapshot, or run the drill with --empty.';
    const message = [`cannot read ${what} at ${place}: ${describeError(cause)}`, ...more].join('; ');
    throw new CopyError('source-unreadable', message, {
      cause,
      hint: joinMessages([hintOf(cause, ''), ways].filter(Boolean), ' '),
    });
  };
  const isArchive = request.snapshot === undefined;
  if (!isArchive || (!isOwn && isPath(location) && (await stat(location).catch(() => null))?.isFile())) {
    return await fromFile(location, signal).catch(unreadable);
  }

  const known = isOwn ? withoutUndefined(original.archive ?? {}) : {};
  const given = { ...known, ...withoutUndefined(request), archive: location };
  const look = await lookAtArchive(given, original, request.archive !== undefined, signal);
  if ('error' in look) return unreadable(look.error, describeFailedDetour(look));

  const { archive } = look;
  const source = await withDamageErrors(archive, () => fromArchive(archive, { ...original, isOwn }, signal));
  return { ...source, way: printable(describeWay(look)) };
}

/** @param isNamed whether the operator has named the location. Otherwise it must have the scheduler's archive. */
async function lookAtArchive(
  location: ArchiveLocation,
  { view, api }: Original,
  isNamed: boolean,
  signal: AbortSignal,
): Promise<OpenLocation | FailedLocation> {
  const clock = runningClock(createSystemClock());

  const open = async (within: AbortSignal): Promise<Archive> => {
    const archive = await openArchiveToRead(location, within);
    const expectedId = view?.archive?.id ?? archive.id;
    if (isNamed || archive.id === expectedId) return archive;
    throw new ArchiveError('other-archive', `it holds archive ${archive.id} instead of ${expectedId}`);
  };

  const source: LocationSource = {
    name: 'first',
    place: location.archive,
    silenceMs: isNamed ? null : LONG_SILENCE_MS,
    open,
    findDetour: api && (() => findDetour(api, 'first', location, clock)),
  };
  return await lookAtLocation(source, clock, signal);
}

function withoutUndefined(fields: object): Partial<ArchiveLocation> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

async function fromFile(file: string, signal: AbortSignal): Promise<CopySource> {
  if (!(await stat(file)).isFile()) throw new Error('it is not a file');
  const read = () => createReadStream(file, { highWaterMark: 1024 ** 2, signal });
  const checked = await checkSnapshotFile(read(), Number.POSITIVE_INFINITY);
  return {
    text: `the snapshot ${printable(file)}`,
    hasOwnData: false,
    sizeBytes: checked.sizeBytes,
    etcdVersion: null,
    copyTo: async (directory) => {
      const target = path.join(directory, 'snapshot.db');
      const output = createWriteStream(target, { flags: 'wx', mode: 0o600 });
      await withRestoreErrors(
        directory,
        async () => await pipeline(readSnapshotFile(read(), checked), output),
      );
      return target;
    },
  };
}

async function fromArchive(
  archive: Archive,
  { view, isOwn }: Original & { readonly isOwn: boolean },
  signal: AbortSignal,
): Promise<CopySource> {
  const plan = await planWholeRestore(archive, signal);
  const isCurrent =
    view?.archive?.id === archive.id && view.epoch?.number === plan.ancestry.epoch.document.epoch;
  const archived = isCurrent ? BigInt(view.archive?.archivedRevision ?? 0) : 0n;
  // An archive that has lost its newest objects looks intact. Only its scheduler knows how far it went.
  const missing = plan.revision < archived ? `revisions ${plan.revision + 1n} to ${archived}` : null;
  if (missing !== null && isOwn)
    throw new RestoreError('unreachable', `${missing} were archived, but are gone`);
  const newest = plan.fulls[0]?.document;
  const inUse = isCurrent ? view.members.map(({ dbSizeInUseBytes }) => dbSizeInUseBytes ?? 0) : [];
  return {
    text: `the archive ${printable(archive.store.place)}`,
    hasOwnData: view?.archive?.id === archive.id,
    sizeBytes: Math.max(newest?.sizeBytes ?? 0, ...inUse),
    etcdVersion: newest?.etcdVersion ?? null,
    copyTo: (directory, note) =>
      withDamageErrors(archive, async () => {
        if (missing !== null) note(`this copy of the cluster’s archive lacks ${missing}`);
        const work = createWorkDirectory(directory);
        const { file, report } = await restoreAsRecovery({ archive, plan, work, signal });
        await file.close();
        for (const { full, why } of report.passedOver) note(`the full backup ${full} cannot be used: ${why}`);
        return file.path;
      }),
  };
}

async function withDamageErrors<T>(archive: Archive, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const isLoss =
      cause instanceof RestoreError && (cause.code === 'unreachable' || cause.code === 'disproved');
    if (!isLoss && !isDamage(cause)) throw cause;
    const message = `the archive ${archive.store.place} does not restore to its end: ${describeError(cause)}`;
    throw new CopyError('archive-damaged', message, {
      cause,
      hint: sentences`Run ${command('backup verify')} to see the damage, and ${command('backup now')} to take a new full backup.`,
    });
  }
}
