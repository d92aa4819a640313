import { readFile, rm, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import {
  LOG_ENTRIES_MAX,
  LOG_ENTRY_BYTES_MAX,
  LOG_KINDS,
  type LogKind,
  type StateStore,
  StateStoreError,
  type UninstallNote,
} from '../../base/ports.ts';
import { createWorkQueue, type WorkQueue } from '../../base/work-queue.ts';
import { DRAFT_SUFFIX, replaceFile, syncDirectory, writeSynced } from '../../member/durable-file.ts';
import { RECORD_BYTES_MAX } from '../../protocol/record/stored-record.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { createDiskReserve, isDiskFull } from './disk-reserve.ts';
import { checkFileSystem } from './state-file-system.ts';
import { decodeStateFile, decodeUninstallNote, encodeStateFile, type StateFile } from './state-header.ts';
import { takeStateLock } from './state-lock.ts';

/**
 * Stores the cluster record in a directory:
 *
 *     record          the record, with a version and a checksum
 *     <kind>.jsonl    a log with one entry per line
 *     lock            the lock file, which identifies the scheduler that holds it
 *     reserve         space set aside for writing the record when the disk is full
 *     uninstalled     the note that an uninstall leaves
 */
export interface FileStateStore extends StateStore {
  /** A warning if the file system may lose the cluster record or ignore the lock, otherwise `null`. */
  readonly warning: string | null;
  readonly uninstallNote: UninstallNote;
  /** Releases the lock on the state directory. */
  close(): Promise<void>;
}

/** A log may exceed {@link LOG_ENTRIES_MAX} by this many entries before its oldest entries are removed. */
const LOG_SLACK_ENTRIES = 50;
/**
 * The disk space set aside for saving the record on a full disk. The amount has a margin, because other processes may
 * take some of the freed space.
 */
const RESERVE_BYTES = 2 * RECORD_BYTES_MAX;

/**
 * Opens or creates a state directory and locks it. Rejects with a {@link StateStoreError} (`unavailable`) if the
 * directory is in use by another scheduler or is not writable.
 */
export async function openFileStateStore(directory: string): Promise<FileStateStore> {
  const reserve = createDiskReserve(join(directory, 'reserve'), RESERVE_BYTES);
  const lock = await withStateErrors(directory, async () => {
    await makeDirectory(directory, { mode: 0o700 });
    return await reserve.spend(() => takeStateLock(join(directory, 'lock')));
  });
  const recordPath = join(directory, 'record');
  const notePath = uninstallNoteIn(directory);
  /** Serializes operations, so that the version check and the save form one atomic step. */
  const queue = createWorkQueue();
  /** The logs have their own queue, so that a slow log never delays a save, and with it a decision. */
  const logQueue = createWorkQueue();
  const bothQueues: WorkQueue = (work) => logQueue(() => queue(work));
  let isClosed = false;
  const inOrder = <T>(work: () => Promise<T>, within = queue): Promise<T> =>
    within(async () => {
      if (isClosed)
        throw new StateStoreError('unavailable', `the state store in ${directory} is already closed`);
      return await withStateErrors(directory, work);
    });

  return {
    warning: await checkFileSystem(directory),
    load: () =>
      inOrder(async () => {
        const found = await readRecord(recordPath);
        return found === null ? null : { bytes: found.bytes, version: String(found.version) };
      }),
    save: (bytes, expectedVersion) =>
      inOrder(async () => {
        if (bytes.byteLength > RECORD_BYTES_MAX) throw tooLarge(bytes.byteLength);
        const found = await readRecord(recordPath);
        const version = found === null ? null : String(found.version);
        if (version !== expectedVersion) throw conflict(recordPath, expectedVersion, version);
        const next = (found?.version ?? 0) + 1;
        const content = encodeStateFile({ version: next, bytes });
        await reserve
          .spend(() => replaceFile(recordPath, content))
          .catch(async (error: unknown) => {
            await unlink(`${recordPath}${DRAFT_SUFFIX}`).catch(() => undefined);
            throw error;
          });
        return String(next);
      }),
    append: (kind, entry) => inOrder(() => appendEntry(directory, kind, entry), logQueue),
    read: (kind) => inOrder(() => readLogIn(directory, kind), logQueue),
    clear: () =>
      inOrder(async () => {
        // Remove the cluster record last, so that a crash cannot leave logs behind without their record.
        for (const kind of LOG_KINDS) await rm(join(directory, `${kind}.jsonl`), { force: true });
        await rm(recordPath, { force: true });
        await reserve.remove();
        await syncDirectory(directory);
      }, bothQueues),
    uninstallNote: {
      place: notePath,
      load: () =>
        inOrder(async () => {
          const content = await readIfExists(notePath);
          return content === null ? null : decodeUninstallNote(content, notePath);
        }),
      save: (bytes) =>
        inOrder(() => reserve.spend(() => replaceFile(notePath, encodeStateFile({ version: 1, bytes })))),
      remove: () =>
        inOrder(async () => {
          await rm(notePath, { force: true });
          await syncDirectory(directory);
        }),
    },
    close: () =>
      bothQueues(async () => {
        if (isClosed) return;
        isClosed = true;
        await lock.release();
      }),
  };
}

export const uninstallNoteIn = (directory: string): string => join(directory, 'uninstalled');

/** Reads the cluster record without the lock. This is safe because the file is only ever replaced atomically. */
export async function readRecordIn(directory: string): Promise<StateFile | null> {
  return await readRecord(join(directory, 'record'));
}

/** Reads a log without the lock. A line that is just being written is skipped. */
export async function readLogIn(directory: string, kind: LogKind): Promise<readonly string[]> {
  return (await readLines(directory, kind)).slice(-LOG_ENTRIES_MAX);
}

async function readRecord(path: string): Promise<StateFile | null> {
  const content = await readIfExists(path);
  return content === null ? null : decodeStateFile(content, path);
}

async function readIfExists(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null;
    throw new StateStoreError('unreadable', `${path} cannot be read: ${describeError(error)}`, {
      cause: error,
      hint: 'Check the file’s owner, and check the disk for errors.',
    });
  }
}

async function appendEntry(directory: string, kind: LogKind, entry: string): Promise<void> {
  const line = JSON.stringify(entry);
  if (Buffer.byteLength(line) > LOG_ENTRY_BYTES_MAX) throw tooLarge(Buffer.byteLength(line));
  const lines = await readLines(directory, kind);
  const path = join(directory, `${kind}.jsonl`);
  if (lines.length + 1 > LOG_ENTRIES_MAX + LOG_SLACK_ENTRIES) {
    const kept = [...lines.slice(1 - LOG_ENTRIES_MAX).map((old) => JSON.stringify(old)), line];
    await replaceFile(path, `${kept.join('\n')}\n`);
    return;
  }
  // Terminate any partial line left by a crash. Readers skip such lines.
  const start = (await endsWithNewline(path)) ? '' : '\n';
  await writeSynced(path, 'a', `${start}${line}\n`);
  if (lines.length === 0) await syncDirectory(directory);
}

async function endsWithNewline(path: string): Promise<boolean> {
  const content = await readIfExists(path);
  return content === null || content.length === 0 || content.at(-1) === 0x0a;
}

async function readLines(directory: string, kind: LogKind): Promise<readonly string[]> {
  const content = await readIfExists(join(directory, `${kind}.jsonl`));
  if (content === null) return [];
  return content
    .toString('utf8')
    .split('\n')
    .flatMap((line) => {
      try {
        const entry: unknown = JSON.parse(line);
        return typeof entry === 'string' ? [entry] : [];
      } catch {
        return [];
      }
    });
}

/** Converts system errors to a {@link StateStoreError} that mentions the directory. */
async function withStateErrors<T>(directory: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof StateStoreError) throw error;
    throw unusable(directory, error);
  }
}

function unusable(directory: string, cause: unknown): StateStoreError {
  if (isDiskFull(cause)) {
    return new StateStoreError(
      'unavailable',
      `no space left in the state directory ${directory}: ${describeError(cause)}`,
      {
        cause,
        hint: 'Free some space on that disk, or raise the user’s quota. etcd-mesos then resumes automatically.',
      },
    );
  }
  return new StateStoreError(
    'unavailable',
    `the state directory ${directory} cannot be used: ${describeError(cause)}`,
    { cause, hint: 'The user that runs etcd-mesos must be able to write to the directory.' },
  );
}

function conflict(path: string, expected: string | null, found: string | null): StateStoreError {
  const name = (version: string | null): string => (version === null ? 'no record' : `version ${version}`);
  return new StateStoreError(
    'conflict',
    `${path} changed unexpectedly: expected ${name(expected)}, found ${name(found)}`,
  );
}

function tooLarge(sizeBytes: number): StateStoreError {
  return new StateStoreError('too-large', `${sizeBytes} bytes exceed the size limit`);
}
