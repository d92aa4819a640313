import { lstat, readdir, realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { isThere, withRestoreErrors } from '../machine/local-work-directory.ts';

/** The numeric ids of the user and the group that own a file. */
export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** The place of a restore's result, as it was found before anything was written there. */
export interface OutputPlace {
  readonly kind: 'snapshot' | 'data-directory';
  /** Absolute, with links resolved. */
  readonly path: string;
  /** The empty file or directory that is already there and will be used; `null` if there is none. */
  readonly found: { readonly owner: FileOwner; readonly mode: number } | null;
  readonly parentOwner: FileOwner;
}

/**
 * Entries of a directory that still counts as empty. File systems create some in their root, as `lost+found`,
 * `.snapshot` or `aquota.user`. No data of etcd has a hidden name, but our temporary files do.
 */
const IGNORED_NAMES = /^(?:\..*|lost\+found|a?quota\.(?:user|group))$/;

/**
 * Checks that a result can be written to a path. Rejects with a {@link RestoreError} `bad-output` if data is there
 * already, or if the parent directory is missing.
 * @param wanted an absolute path.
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
  if (!isUsable) throw isThere(wanted);
  const resolved = await realpath(wanted);
  if (kind === 'data-directory') await assertEmpty(resolved);
  const mode = found.mode & 0o7777;
  return { kind, path: resolved, found: { owner: ownerOf(found), mode }, parentOwner };
}

/** Rejects with a {@link RestoreError} `bad-output` if a directory contains data. */
export async function assertEmpty(directory: string): Promise<void> {
  const names = await withRestoreErrors(directory, async () => await readdir(directory));
  const [first] = names.filter((name) => !IGNORED_NAMES.test(name));
  if (first !== undefined) throw isThere(path.join(directory, first));
}

const ownerOf = ({ uid, gid }: FileOwner): FileOwner => ({ uid, gid });
