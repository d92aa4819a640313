import { execFile } from 'node:child_process';
import { chown, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { withRestoreErrors } from '../machine/local-work-directory.ts';
import type { FileOwner, OutputPlace } from './output-place.ts';

/**
 * Parses `USER` or `USER:GROUP`, given as names or numeric IDs, like chown(1). The group defaults to the user's primary
 * group. Rejects with a {@link RestoreError} (`bad-output`) if the user or group is unknown on this machine.
 */
export async function findOwner(text: string): Promise<FileOwner> {
  const [, user = '', group = ''] = /^([^:\s-][^:\s]*)(?::([^:\s-][^:\s]*)?)?$/.exec(text) ?? [];
  if (user === '') throw unknownOwner(text, 'no user is specified');
  const account = await findEntry('passwd', user);
  const uid = account === null ? parseId(user) : Number(account[2]);
  if (uid === null) throw unknownOwner(text, `there is no user ${JSON.stringify(user)}`);
  if (group === '') {
    if (account === null)
      throw unknownOwner(text, `user ${user} has no account here, so a group is required`);
    return { uid, gid: Number(account[3]) };
  }
  const found = await findEntry('group', group);
  const gid = found === null ? parseId(group) : Number(found[2]);
  if (gid === null) throw unknownOwner(text, `there is no group ${JSON.stringify(group)}`);
  return { uid, gid };
}

/** The largest valid user or group ID. The next value, 2^32 - 1, means "no change" to chown(2). */
const ID_MAX = 2 ** 32 - 2;

function parseId(text: string): number | null {
  return /^\d{1,10}$/.test(text) && Number(text) <= ID_MAX ? Number(text) : null;
}

function unknownOwner(text: string, why: string): RestoreError {
  return new RestoreError('bad-output', `${JSON.stringify(text)} cannot own the restored files: ${why}`, {
    hint: 'Set --owner to USER or USER:GROUP, using names or numeric IDs, such as 1000:1000.',
  });
}

/** Looks up a user or group with `getent`, which also queries LDAP. Falls back to /etc/passwd or /etc/group. */
async function findEntry(database: 'passwd' | 'group', key: string): Promise<readonly string[] | null> {
  const text = await promisify(execFile)('getent', [database, key]).then(
    ({ stdout }) => stdout,
    async () => await readFile(`/etc/${database}`, 'utf8').catch(() => ''),
  );
  const entries = text.split('\n').map((line) => line.split(':'));
  return entries.find(([name]) => name === key) ?? entries.find((fields) => fields[2] === key) ?? null;
}

/**
 * Chooses the owner of the restored files. If `--owner` is not given, an existing output path keeps its owner. A new
 * data directory gets the owner of its parent directory, since etcd usually runs as that user. To detect missing
 * permissions early, the function first changes the owner of a test file in `scratch`.
 * @returns `owner: null` if the files remain owned by the current user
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
  const probeFile = path.join(scratch, 'owner');
  await withRestoreErrors(scratch, async () => await writeFile(probeFile, ''));
  try {
    await chown(probeFile, owner.uid, owner.gid);
  } catch (cause) {
    if (!hasCode(cause, 'EPERM', 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS')) throw cause;
    if (given === null) return { owner: null, notes: [otherOwnerNote(place, owner, uid)] };
    throw new RestoreError(
      'bad-output',
      `user ${uid} cannot chown files in ${place.path} to user ${owner.uid}, group ${owner.gid}: ${describeError(cause)}`,
      { cause, hint: 'Run the restore as root, or run it as the intended owner and omit --owner.' },
    );
  }
  const isInherited = given === null && place.found === null;
  return { owner, notes: isInherited ? [inheritedOwnerNote(place, owner)] : [] };
}

function otherOwnerNote(place: OutputPlace, owner: FileOwner, uid: number | undefined): string {
  const existingPath = place.found === null ? path.dirname(place.path) : place.path;
  return (
    `the restored files belong to user ${uid}, but ${existingPath} belongs to user ${owner.uid}; ` +
    `if etcd runs as user ${owner.uid}, run chown -R ${owner.uid}:${owner.gid} ${place.path}`
  );
}

function inheritedOwnerNote({ path: name }: OutputPlace, { uid, gid }: FileOwner): string {
  return `${name} inherits its owner (user ${uid}, group ${gid}) from the parent directory; use --owner to change this`;
}
