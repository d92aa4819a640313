import { execFile } from 'node:child_process';
import { chown, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { withRestoreErrors } from '../machine/local-work-directory.ts';
import type { FileOwner, OutputPlace } from './output-place.ts';

/**
 * Reads `USER` or `USER:GROUP`, names or numbers, like chown(1). Without a group it is the user's own group. Rejects
 * with a {@link RestoreError} `bad-output` if this machine does not know the user or the group.
 */
export async function findOwner(text: string): Promise<FileOwner> {
  const [, user = '', group = ''] = /^([^:\s-][^:\s]*)(?::([^:\s-][^:\s]*)?)?$/.exec(text) ?? [];
  if (user === '') throw unknownOwner(text, 'the user is missing');
  const account = await findEntry('passwd', user);
  const uid = account === null ? parseId(user) : Number(account[2]);
  if (uid === null) throw unknownOwner(text, `there is no user ${JSON.stringify(user)}`);
  if (group === '') {
    if (account === null) throw unknownOwner(text, `user ${user} has no group on this machine`);
    return { uid, gid: Number(account[3]) };
  }
  const found = await findEntry('group', group);
  const gid = found === null ? parseId(group) : Number(found[2]);
  if (gid === null) throw unknownOwner(text, `there is no group ${JSON.stringify(group)}`);
  return { uid, gid };
}

/** The largest id; the next number means "no change" to chown(2). */
const ID_MAX = 2 ** 32 - 2;

function parseId(text: string): number | null {
  return /^\d{1,10}$/.test(text) && Number(text) <= ID_MAX ? Number(text) : null;
}

function unknownOwner(text: string, why: string): RestoreError {
  return new RestoreError('bad-output', `${JSON.stringify(text)} cannot own the restored files: ${why}`, {
    hint: 'Set --owner to a user, to USER:GROUP, or to their numbers, such as 1000:1000.',
  });
}

/** Looks a name or a number up. `getent` also knows the users of directory services; without it the file has to do. */
async function findEntry(database: 'passwd' | 'group', key: string): Promise<readonly string[] | null> {
  const text = await promisify(execFile)('getent', [database, key]).then(
    ({ stdout }) => stdout,
    async () => await readFile(`/etc/${database}`, 'utf8').catch(() => ''),
  );
  const entries = text.split('\n').map((line) => line.split(':'));
  return entries.find(([name]) => name === key) ?? entries.find((fields) => fields[2] === key) ?? null;
}

/**
 * Chooses the owner of the result: the one given with `--owner`, else the owner of the file or directory that is
 * already there. A new data directory goes to the owner of its parent, since etcd usually runs as that user. Only root
 * can give files away, and not on every file system, so this is tried first, with a file in `scratch`.
 * @returns `owner: null` if the files stay with the user of this process.
 */
export async function chooseOwner(
  place: OutputPlace,
  given: FileOwner | null,
  scratch: string,
): Promise<{ readonly owner: FileOwner | null; readonly notes: readonly string[] }> {
  const [uid, gid] = [process.geteuid?.(), process.getegid?.()];
  const inherited = uid === 0 && place.kind === 'data-directory' ? place.parentOwner : null;
  const owner = given ?? place.found?.owner ?? inherited;
  if (owner === null || (owner.uid === uid && (given === null || owner.gid === gid))) {
    return { owner: uid === 0 ? owner : null, notes: [] };
  }
  const trial = path.join(scratch, 'owner');
  await withRestoreErrors(scratch, async () => await writeFile(trial, ''));
  try {
    await chown(trial, owner.uid, owner.gid);
  } catch (cause) {
    if (!hasCode(cause, 'EPERM', 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS')) throw cause;
    if (given === null) return { owner: null, notes: [otherOwnerNote(place, owner, uid)] };
    throw new RestoreError(
      'bad-output',
      `user ${uid} cannot give files in ${place.path} to user ${owner.uid}, group ${owner.gid}: ${describeError(cause)}`,
      { cause, hint: 'Run the restore as root, or as that user without --owner.' },
    );
  }
  const isInherited = given === null && place.found === null;
  return { owner, notes: isInherited ? [inheritedOwnerNote(place, owner)] : [] };
}

function otherOwnerNote(place: OutputPlace, owner: FileOwner, uid: number | undefined): string {
  const theirs = place.found === null ? path.dirname(place.path) : place.path;
  return `the restored files belong to user ${uid}, but ${theirs} to user ${owner.uid}: if etcd runs as that user, run chown -R ${owner.uid}:${owner.gid} ${place.path}`;
}

function inheritedOwnerNote({ path: name }: OutputPlace, { uid, gid }: FileOwner): string {
  return `${name} belongs to user ${uid}, group ${gid}, like its parent directory; use --owner to change this`;
}
