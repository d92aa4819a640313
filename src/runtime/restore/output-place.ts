import { lstat, readdir, realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { alreadyExistsError, withRestoreErrors } from '../machine/local-work-directory.ts';

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** The destination of a restore, and its state before the restore started. */
export interface OutputPlace {
  readonly kind: 'snapshot' | 'data-directory';
  /** An absolute path with symlinks resolved. */
  readonly path: string;
  /** The owner and mode of the existing empty file or directory, or `null` if the path does not exist. */
  readonly found: { readonly owner: FileOwner; readonly mode: number } | null;
  readonly parentOwner: FileOwner;
}

/**
 * Entries to ignore when checking that a directory is empty. File systems create entries such as `lost+found`,
 * `.snapshot` or `aquota.user` in their root. Dotfiles, such as a restore's temporary files, are never etcd data.
 */
const IGNORED_NAMES = /^(?:\..*|lost\+found|a?quota\.(?:user|group))$/;

/**
 * Checks that a path is a valid restore destination. Rejects with a {@link RestoreError} (`bad-output`) if the path
 * already contains data or its parent directory is missing.
 * @param wanted an absolute path
 */
export async function findOutputPlace(kind: OutputPlace['kind'], wanted: string): Promise<OutputPlace> {
  const parent = path.dirname(wanted);
  const parentFound = await stat(parent).catch(() => null);
  if (parentFound?.isDirectory() !== true) {
    throw new RestoreError('bad-output', `there is no directory ${parent}`, { hint: 'Create it first.' });
  }
  const parentOwner = ownerOf(parentFound);
  const found = await stat(wanted).catch(() => null);
  if (found === null) {
    if ((await lstat(wanted).catch(() => null)) !== null) {
      throw new RestoreError('bad-output', `${wanted} is a link to a missing file`, {
        hint: 'Create the file first, or remove the link.',
      });
    }
    const file = path.join(await realpath(parent), path.basename(wanted));
    return { kind, path: file, found: null, parentOwner };
  }
  const isUsable = kind === 'snapshot' ? found.isFile() && found.size === 0 : found.isDirectory();
  if (!isUsable) throw alreadyExistsError(wanted);
  const resolved = await realpath(wanted);
  if (kind === 'data-directory') await assertEmpty(resolved);
  const mode = found.mode & 0o7777;
  return { kind, path: resolved, found: { owner: ownerOf(found), mode }, parentOwner };
}

/** Rejects with a {@link RestoreError} (`bad-output`) if the directory contains data. */
export async function assertEmpty(directory: string): Promise<void> {
  const names = await withRestoreErrors(directory, async () => await readdir(directory));
  const [first] = names.filter((name) => !IGNORED_NAMES.test(name));
  if (first !== undefined) throw alreadyExistsError(path.join(directory, first));
}

const ownerOf = ({ uid, gid }: FileOwner): FileOwner => ({ uid, gid });
