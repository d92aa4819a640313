import { randomUUID } from 'node:crypto';
import { constants, type Dirent } from 'node:fs';
import { access, link, open, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import path from 'node:path';
import {
  type ArchiveStore,
  ArchiveStoreError,
  assertKey,
  type ListedObject,
  type ListOptions,
  type ObjectContent,
  type PutOptions,
  partsOf,
  throwIfAborted,
} from '../../backup/store/store-port.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { readHint } from '../../base/message.ts';
import { syncDirectory } from '../../member/durable-file.ts';
import { DIRECTORY_CAPABILITIES } from '../../protocol/stores/capabilities.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { unlessAbsent } from '../machine/unless-absent.ts';
import type { FileOwner } from '../restore/output-place.ts';
import { giveTo, ownerOfArchive } from './archive-owner.ts';
import { GrowingFile, readFileParts, writeNewFile } from './object-file.ts';

/** The directory for temporary files. Object keys never start with a dot, so this name cannot clash with a key. */
const DRAFTS = '.drafts';
/** A temporary file that has not been modified for this long is assumed to be left over from a crash. */
const DRAFT_AGE_MS_MAX = 24 * 60 * 60 * 1000;
const DIRECTORY_MODE = 0o700;

/**
 * Opens an archive in a directory, either on a local disk or on a mount that all schedulers share. Each object is
 * written to a temporary file, synced and moved into place, and then the directory is synced. A crash therefore never
 * leaves a partial object. A write that must not overwrite an object uses a hard link, because `link` is atomic even
 * over NFS.
 *
 * Rejects with an {@link ArchiveStoreError} if the directory cannot be created or written, or lacks hard link support.
 * @param options.readOnly if true, the directory must already exist, and only read access is needed
 * @param options.ownerModels see {@link ownerOfArchive}
 */
export async function openDirectoryArchiveStore(
  root: string,
  {
    readOnly = false,
    ownerModels = [],
  }: { readonly readOnly?: boolean; readonly ownerModels?: readonly string[] } = {},
): Promise<ArchiveStore> {
  const directory = new ObjectDirectory(root, readOnly ? null : await ownerOfArchive(root, ownerModels));
  const attempt = async <T>(failure: string, work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (error) {
      throw storeError(root, failure, error);
    }
  };
  const attemptAll = async function* <T>(failure: string, steps: AsyncIterable<T>): AsyncGenerator<T> {
    try {
      yield* steps;
    } catch (error) {
      throw storeError(root, failure, error);
    }
  };
  const put = async (key: string, content: ObjectContent, options: PutOptions): Promise<number> => {
    throwIfAborted(options.signal);
    const file = directory.pathOf(key);
    let contentError: unknown;
    const parts = async function* (): AsyncGenerator<Uint8Array> {
      try {
        yield* partsOf(content);
      } catch (error) {
        contentError = error;
        throw error;
      }
    };
    try {
      return await directory.put(file, parts(), options);
    } catch (error) {
      throw error === contentError ? error : storeError(root, `${key} could not be stored`, error);
    }
  };

  if (readOnly) await assertReadable(root);
  else await prepareToWrite(directory, root);
  return {
    place: root,
    capabilities: DIRECTORY_CAPABILITIES,
    put: async (key, content, options) => ({ key, sizeBytes: await put(key, content, options) }),
    read: (key, options) =>
      attemptAll(`${key} cannot be read`, readFileParts(directory.pathOf(key), key, options)),
    head: async (key, signal) => {
      throwIfAborted(signal);
      const file = directory.pathOf(key);
      const found = await attempt(`${key} cannot be checked`, () =>
        // The log's writer asks for an absent file after each append, and an exception is slow.
        unlessAbsent(stat(file, { throwIfNoEntry: false })),
      );
      return found?.isFile() === true ? { key, sizeBytes: found.size } : null;
    },
    list: (prefix, options) => attemptAll('the archive cannot be listed', listFiles(root, prefix, options)),
    remove: async (key, signal) => {
      throwIfAborted(signal);
      const file = directory.pathOf(key);
      await attempt(`${key} could not be removed`, async () => await unlessAbsent(directory.remove(file)));
    },
    growing: {
      create: async (key, first, signal) => {
        await put(key, first, { ifAbsent: true, signal });
        const file = await attempt(`cannot append to ${key}`, () => GrowingFile.open(directory.pathOf(key)));
        return {
          append: async (bytes) =>
            await attempt(`failed to append to ${key}`, async () => await file.append(bytes)),
          close: async () => await attempt(`${key} could not be closed`, async () => await file.close()),
        };
      },
    },
  };
}

/** Creates and removes files durably, so that the changes survive a crash. Methods reject with raw system errors. */
class ObjectDirectory {
  readonly #root: string;
  readonly #drafts: string;
  readonly #owner: FileOwner | null;
  /** Directories whose entry in the parent directory has been synced to disk. */
  readonly #synced = new Set<string>();

  constructor(root: string, owner: FileOwner | null) {
    this.#owner = owner;
    this.#root = root;
    this.#drafts = path.join(root, DRAFTS);
  }

  pathOf(key: string): string {
    assertKey(key);
    return path.join(this.#root, ...key.split('/'));
  }

  /** Creates the directory, removes stale temporary files, and checks that writing works. */
  async prepare(): Promise<void> {
    await this.#makeParentOf(path.join(this.#drafts, 'any'));
    await access(this.#drafts, constants.W_OK | constants.X_OK);
    for (const { name } of await entriesOf(this.#drafts)) {
      const draft = path.join(this.#drafts, name);
      const found = await stat(draft).catch(() => null);
      if (found !== null && Date.now() - found.mtimeMs > DRAFT_AGE_MS_MAX) await rm(draft, { force: true });
    }
    const test = path.join(this.#drafts, randomUUID());
    try {
      await this.put(test, partsOf(new Uint8Array()), {
        ifAbsent: true,
        signal: new AbortController().signal,
      });
    } finally {
      await rm(test, { force: true });
    }
  }

  /** Writes the file and returns its size in bytes. */
  async put(file: string, content: AsyncIterable<Uint8Array>, options: PutOptions): Promise<number> {
    const draft = path.join(this.#drafts, randomUUID());
    try {
      const sizeBytes = await writeNewFile(draft, content, options);
      await giveTo(this.#owner, draft);
      await this.#publishDraft(draft, file, options.ifAbsent);
      return sizeBytes;
    } finally {
      await rm(draft, { force: true }).catch(() => undefined);
    }
  }

  async remove(file: string): Promise<void> {
    await rm(file, { force: true });
    await syncDirectory(path.dirname(file));
    await this.#removeEmpty(path.dirname(file));
  }

  async #publishDraft(draft: string, file: string, ifAbsent: boolean): Promise<void> {
    const directory = path.dirname(file);
    const name = async (): Promise<void> => {
      await this.#makeParentOf(file);
      await (ifAbsent ? link(draft, file) : rename(draft, file));
    };
    try {
      await name();
    } catch (error) {
      // Make the existing file durable, because the process that wrote it may not have synced the directory.
      if (hasCode(error, 'EEXIST')) await syncDirectory(directory);
      if (!hasCode(error, 'ENOENT')) throw error;
      // Another process has removed the parent directory. Recreate the directory and retry.
      this.#synced.delete(directory);
      await name();
    }
    await syncDirectory(directory);
  }

  /** Creates the parent directories. Also syncs existing ones, because another process may not have done so. */
  async #makeParentOf(file: string): Promise<void> {
    const directory = path.dirname(file);
    if (this.#synced.has(directory)) return;
    const first = await makeDirectory(directory, { mode: DIRECTORY_MODE });
    for (
      let made = path.resolve(directory);
      made.length >= (first?.length ?? Infinity);
      made = path.dirname(made)
    )
      await giveTo(this.#owner, made);
    const shortest = Math.min(this.#root.length + 1, first?.length ?? Number.POSITIVE_INFINITY);
    for (let made = directory; made.length >= shortest; made = path.dirname(made)) {
      await syncDirectory(path.dirname(made));
    }
    this.#synced.add(directory);
  }

  /** Removes the directory and its parents if they are empty. A concurrent writer recreates them as needed. */
  async #removeEmpty(directory: string): Promise<void> {
    let folder = directory;
    while (folder.startsWith(path.join(this.#root, path.sep))) {
      this.#synced.delete(folder);
      try {
        await rmdir(folder);
      } catch {
        return;
      }
      folder = path.dirname(folder);
    }
  }
}

/** Lists files in key order. To get that order, directories are sorted as if their names ended with a slash. */
async function* listFiles(
  root: string,
  prefix: string,
  options: ListOptions,
  folder = '',
): AsyncGenerator<ListedObject, void, undefined> {
  const { after = '', marksUnreadable = false, signal } = options;
  const marked = (key: string, error: unknown): ListedObject => {
    if (!marksUnreadable || key === '') throw error;
    return { key, unreadable: storeError(root, `${key} cannot be read`, error) };
  };
  let entries: readonly Dirent[];
  try {
    entries = await entriesOf(path.join(root, folder));
  } catch (error) {
    return yield marked(folder, error);
  }
  const keys = entries
    .filter((entry) => !entry.name.startsWith('.') && (entry.isDirectory() || entry.isFile()))
    .map((entry) => folder + entry.name + (entry.isDirectory() ? '/' : ''))
    .toSorted((left, right) => (left < right ? -1 : 1));
  for (const key of keys) {
    throwIfAborted(signal);
    if (key.endsWith('/')) {
      const mayHold = key.startsWith(prefix) || prefix.startsWith(key);
      const isBefore = key < after && !after.startsWith(key);
      if (mayHold && !isBefore) yield* listFiles(root, prefix, options, key);
    } else if (key.startsWith(prefix) && key > after) {
      const checked = marksUnreadable ? unlessAbsent(tryReading(path.join(root, key))) : Promise.resolve();
      yield await checked.then(
        () => ({ key }),
        (error: unknown) => marked(key, error),
      );
    }
  }
}

/** Opens only a file that is not plainly ours, because on a network mount that costs a request. */
async function tryReading(file: string): Promise<void> {
  const { uid, mode } = await stat(file);
  if (uid !== process.geteuid?.() || (mode & constants.S_IRUSR) === 0) await (await open(file)).close();
}

const entriesOf = async (directory: string): Promise<readonly Dirent[]> =>
  (await unlessAbsent(readdir(directory, { withFileTypes: true }))) ?? [];

async function prepareToWrite(directory: ObjectDirectory, root: string): Promise<void> {
  try {
    await directory.prepare();
  } catch (cause) {
    const error = storeError(root, 'the archive cannot be used', cause);
    if (error.code !== 'denied') throw error;

    // A bare mount point usually belongs to root, and must not be given to the service.
    const entries = await entriesOf(root).catch(() => null);
    if (entries?.length !== 0) throw error;

    const message = `${error.message}. Nothing is stored there, so check first that its file system is mounted`;
    throw new ArchiveStoreError('denied', message, { cause, hint: readHint(error) });
  }
}

async function assertReadable(root: string): Promise<void> {
  try {
    await readdir(root);
  } catch (error) {
    if (!hasCode(error, 'ENOENT', 'ENOTDIR')) throw storeError(root, 'the archive cannot be used', error);
    const message = hasCode(error, 'ENOENT') ? `${root} does not exist` : `${root} is not a directory`;
    throw new ArchiveStoreError('not-found', message, {
      hint: 'Use the directory that the scheduler or follower writes to.',
    });
  }
}

function storeError(root: string, failure: string, cause: unknown): ArchiveStoreError {
  if (cause instanceof ArchiveStoreError) return cause;
  const message = `${failure} in ${root}: ${describeError(cause)}`;
  if (hasCode(cause, 'ENOENT')) return new ArchiveStoreError('not-found', message, { cause });
  if (hasCode(cause, 'EEXIST')) return new ArchiveStoreError('exists', message, { cause });
  if (hasCode(cause, 'ENOSPC', 'EDQUOT', 'EFBIG')) {
    return new ArchiveStoreError('full', message, {
      cause,
      hint: 'Free some space on the archive’s disk, or keep fewer backups.',
    });
  }
  if (hasCode(cause, 'EACCES', 'EPERM', 'EROFS')) {
    return new ArchiveStoreError('denied', message, {
      cause,
      hint: 'Check the directory’s permissions. For writing, the file system must also support hard links.',
    });
  }
  return new ArchiveStoreError('unavailable', message, { cause });
}
